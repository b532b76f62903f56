# A dedicated GKE cluster for Vault, and its key store in Secret Manager. The cluster is regional,
# with private nodes, one Vault node per zone, Workload Identity, and per-secret IAM bindings.
# Deploy the stack on it with the "gke" overlay.
#
# Secrets are created without versions, so the state never contains a key: the bootstrap sidecar
# writes them. The init claim is not created here, because the sidecar creates it as a lock.
terraform {
  required_version = ">= 1.5.0" # as in module tenant

  required_providers {
    google = {
      source = "hashicorp/google"
      # Earlier versions, up to at least 7.29, plan a change of database_encryption on every apply.
      version = ">= 7.33, < 9"
    }
  }
}
