variable "project" {
  description = "Google Cloud project ID. Use a dedicated project, because project administrators can access its secrets."
  type        = string

  validation {
    condition     = !strcontains(var.project, ":")
    error_message = "project must not contain a colon, as legacy domain-scoped IDs do, because the snapshot bucket is named after it."
  }
}

variable "name" {
  description = "Name of the cluster, and the prefix of related resource names."
  type        = string
  default     = "vault"

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{0,18}[a-z0-9]$", var.name))
    error_message = "The name must be 2 to 20 lowercase letters, digits and dashes, and start with a letter, because service accounts are named after it."
  }
}

variable "region" {
  description = "Region of the cluster."
  type        = string
}

variable "zones" {
  description = "Three zones of that region. Each gets one Vault node."
  type        = list(string)

  validation {
    # With two zones, losing one can cause quorum loss.
    condition     = length(distinct(var.zones)) == 3 && length(var.zones) == 3
    error_message = "zones must list three different zones, so that Vault survives the loss of one."
  }
}

variable "network" {
  description = "Network of the cluster, by name or self link."
  type        = string
}

variable "subnetwork" {
  description = "Subnetwork of the nodes. It must be in the region and have Private Google Access, for Secret Manager."
  type        = string
}

variable "private_names" {
  description = "Whether to create a private DNS zone for googleapis.com, which Vault needs to reach Secret Manager. Set to false if the network already has one."
  type        = bool
  default     = true
}

variable "pod_range" {
  description = "Name of the subnetwork's secondary range for pods."
  type        = string
}

variable "service_range" {
  description = "Name of the subnetwork's secondary range for Services."
  type        = string
}

variable "control_plane_cidr" {
  description = "Unused /28 CIDR block for the control plane."
  type        = string

  validation {
    condition     = can(cidrhost(var.control_plane_cidr, 15)) && endswith(var.control_plane_cidr, "/28")
    error_message = "control_plane_cidr must be a /28, such as 172.16.0.0/28."
  }
}

variable "authorized_networks" {
  description = "CIDR blocks that can reach the API server's IP address, keyed by display name. They do not apply to dns_endpoint."
  type        = map(string)
  default     = {}

  validation {
    condition     = alltrue([for block in values(var.authorized_networks) : can(cidrhost(block, 0)) && !endswith(block, "/0")])
    error_message = "authorized_networks must contain valid CIDR blocks, and must not allow the whole internet."
  }
}

variable "dns_endpoint" {
  description = "Whether the API server's DNS endpoint is reachable from outside the network by principals with the container.clusters.connect permission."
  type        = bool
  default     = false
}

variable "maintenance_start" {
  description = "Start of the six-hour GKE maintenance window, Monday to Thursday, as HH:MM in UTC."
  type        = string
  default     = "08:00"

  validation {
    condition     = can(regex("^([01][0-9]|2[0-3]):[0-5][0-9]$", var.maintenance_start))
    error_message = "maintenance_start must be a time of day such as 08:00."
  }
}

variable "protected" {
  description = "Whether to enable deletion protection for the cluster, the Secret Manager secrets and a non-empty snapshot bucket. To delete them, first apply with false."
  type        = bool
  default     = true
}

variable "machine_type" {
  description = "Machine type of the dedicated Vault nodes. The series must support Persistent Disk, which C4 and N4 do not."
  type        = string
  default     = "e2-standard-2"
}

variable "etcd_key" {
  description = "Cloud KMS key that encrypts Kubernetes Secrets in etcd, as projects/P/locations/REGION/keyRings/R/cryptoKeys/K. The GKE service agent needs permission to use it."
  type        = string

  validation {
    condition     = can(regex("^projects/[^/]+/locations/[^/]+/keyRings/[^/]+/cryptoKeys/[^/]+$", var.etcd_key))
    error_message = "etcd_key must be the full name of a Cloud KMS key."
  }
}

variable "shares" {
  description = "Number of unseal keys or, with the gcpckms seal, recovery keys. Must match the sidecar's setting."
  type        = number
  default     = 5

  validation {
    condition     = var.shares >= 3 && var.shares <= 20 && floor(var.shares) == var.shares
    error_message = "shares must be an integer from 3 to 20."
  }
}

variable "seal" {
  description = "Vault's seal: shamir stores unseal keys in Secret Manager; gcpckms creates a Cloud KMS key, which requires cloudkms.googleapis.com, and stores recovery keys in the same secrets. It cannot change once Vault has data."
  type        = string
  default     = "shamir"
  nullable    = false

  validation {
    condition     = contains(["shamir", "gcpckms"], var.seal)
    error_message = "seal must be \"shamir\" or \"gcpckms\". The module creates the Cloud KMS key, and returns its name in the output seal."
  }
}

variable "seal_key_location" {
  description = "Cloud KMS location of the seal key. Defaults to region. With a multi-region, such as europe, snapshots can be restored during an outage of the region. It cannot change later: the plan fails."
  type        = string
  default     = null

  validation {
    condition     = var.seal_key_location == null || can(regex("^[a-z]+[0-9]*(-[a-z]+[0-9]+)*$", var.seal_key_location))
    error_message = "seal_key_location must be a Cloud KMS location in lowercase, such as europe or europe-west4."
  }
}

variable "seal_key_rotation_days" {
  description = "Days between automatic rotations of the seal key. Earlier versions stay enabled, because older snapshots need them."
  type        = number
  default     = 90
  nullable    = false

  validation {
    condition     = var.seal_key_rotation_days >= 1 && var.seal_key_rotation_days <= 36500 && floor(var.seal_key_rotation_days) == var.seal_key_rotation_days
    error_message = "seal_key_rotation_days must be an integer from 1 to 36500."
  }
}

variable "revoke_recovery_key_access" {
  description = "Whether to revoke all permissions of Vault's pods and the restore drill on the recovery keys. Requires the gcpckms seal. Set it only after Vault is initialized, because the sidecar must store the keys first. Break-glass access then requires the keys from an operator."
  type        = bool
  default     = false
  nullable    = false
}

variable "secret_replica_regions" {
  description = "Regions that store a replica of the keys and tokens, in addition to region. Set it before the first apply: a secret's replication cannot change later, so a change fails the plan instead of deleting the secrets, even if protected is false."
  type        = set(string)
  default     = []
  nullable    = false

  validation {
    condition     = alltrue([for region in var.secret_replica_regions : can(regex("^[a-z]+-[a-z]+[0-9]+$", region))])
    error_message = "secret_replica_regions must list regions, such as europe-west4. Secret Manager does not accept zones or multi-regions."
  }
}

variable "snapshot_location" {
  description = "Cloud Storage location of the snapshot bucket: a region, a predefined dual-region such as EUR4, or a multi-region such as EU. Defaults to region. It cannot change later: the plan fails instead of deleting the snapshots."
  type        = string
  default     = null

  validation {
    condition     = var.snapshot_location == null || can(regex("^(?i)[a-z]+(-[a-z]+[0-9]+|[0-9]*)$", var.snapshot_location))
    error_message = "snapshot_location must be a Cloud Storage location, such as europe-west4, EUR4 or EU."
  }
}

variable "namespace" {
  description = "Kubernetes namespace of Vault."
  type        = string
  default     = "vault"
}

variable "service_account" {
  description = "Kubernetes service account of Vault, in that namespace."
  type        = string
  default     = "vault"
}

variable "provisioner_readers" {
  description = "IAM members that can read the provisioner token, and no other secret, to run Terraform for tenants; for example, Atlantis's service account. Trust them as you would admins: the token can write a policy that grants full access."
  type        = set(string)
  default     = []

  validation {
    condition     = alltrue([for member in var.provisioner_readers : can(regex("^(serviceAccount|principal|principalSet|user|group):", member)) && !startswith(member, "allUsers")])
    error_message = "provisioner_readers must be IAM members with a type prefix, such as serviceAccount:atlantis@PROJECT.iam.gserviceaccount.com."
  }
}

variable "admin_accounts" {
  description = "Email addresses of the Google service accounts that are Vault admins (service_accounts in the admin module). Vault can look them up but cannot impersonate them."
  type        = set(string)
  default     = []

  validation {
    condition     = alltrue([for account in var.admin_accounts : can(regex("^[a-z]([a-z0-9-]{4,28}[a-z0-9])?@[a-z0-9.:-]+[.]gserviceaccount[.]com$", account))])
    error_message = "admin_accounts must be full service account email addresses."
  }
}

variable "nightly" {
  description = "Whether the checks run in the cluster every night (deploy/nightly). If true, their service account can list the project's secrets and versions, and read the provisioner token to generate test load."
  type        = bool
  default     = false
}

variable "tests" {
  description = "Whether Go tests can deploy their own Vault in the namespace <namespace>-test. Its pods can create secrets, and use only those whose names start with <name>_test-."
  type        = bool
  default     = false
}

variable "test_runners" {
  description = "IAM members, other than project owners, that run those tests; for example, a CI pipeline's service account. They can list all secrets, and read and delete only those of the tests. They also need access to the cluster."
  type        = set(string)
  default     = []

  validation {
    condition     = alltrue([for member in var.test_runners : can(regex("^(serviceAccount|principal|principalSet|user|group):", member))])
    error_message = "test_runners must be IAM members with a type prefix, such as serviceAccount:ci@PROJECT.iam.gserviceaccount.com."
  }
}
