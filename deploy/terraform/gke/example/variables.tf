variable "project" {
  description = "Google Cloud project ID. Use a dedicated project, because project administrators can access its secrets."
  type        = string
}

variable "region" {
  description = "Region of all resources, such as europe-west1. It must have at least three zones."
  type        = string
}

variable "name" {
  description = "Name of the cluster, its network and its registry, and the prefix of related resource names."
  type        = string
  default     = "vault"
}

variable "nightly" {
  description = "Whether the checks run in the cluster every night. If true, their service account can read the provisioner token. See the gke module."
  type        = bool
  default     = false
}

variable "protected" {
  description = "Whether to enable deletion protection for the cluster, the unseal keys and the snapshots."
  type        = bool
  default     = true
}

variable "test_runners" {
  description = "IAM members, other than project owners, that run Go tests. See the gke module."
  type        = set(string)
  default     = []
}

variable "seal" {
  description = "Vault's seal: shamir or gcpckms. See the gke module."
  type        = string
  default     = "shamir"
}

variable "seal_key_location" {
  description = "Cloud KMS location of the seal key. It cannot change later. See the gke module."
  type        = string
  default     = null
}

variable "seal_key_rotation_days" {
  description = "Days between automatic rotations of the seal key. See the gke module."
  type        = number
  default     = null
}

variable "revoke_recovery_key_access" {
  description = "Whether to revoke the pods' access to the recovery keys, after Vault is initialized. See the gke module."
  type        = bool
  default     = false
}

variable "secret_replica_regions" {
  description = "Additional regions that store the keys, the tokens and the images. They cannot change later. See the gke module."
  type        = set(string)
  default     = []
}

variable "snapshot_location" {
  description = "Cloud Storage location of the snapshot bucket. It cannot change later. See the gke module."
  type        = string
  default     = null
}
