output "cluster" {
  description = "Full name of the cluster. Pass its last segment to gcloud container clusters get-credentials."
  value       = google_container_cluster.vault.id
}

output "workload_identity_pool" {
  description = "Workload Identity pool of the cluster's service accounts."
  value       = google_container_cluster.vault.workload_identity_config[0].workload_pool
}

output "vault_principal" {
  description = "IAM principal of Vault's pods."
  value       = local.vault
}

output "snapshots" {
  description = "Location of Vault's snapshots, for the stack configuration."
  value       = "gs://${google_storage_bucket.snapshots.name}/vault"
}

output "custody" {
  description = "Key store settings, for the stack configuration."
  value       = { project = var.project, prefix = var.name, region = var.region }
}

output "seal" {
  description = "Vault's seal, for the stack configuration. Null unless seal is gcpckms."
  value       = local.auto_unseal ? "gcpckms://${google_kms_crypto_key.seal[0].id}" : null

  # Vault does not start until it can use the key.
  depends_on = [google_kms_crypto_key_iam_member.vault]

  # Before Terraform 1.9, a variable's validation cannot refer to another variable.
  precondition {
    condition     = local.auto_unseal || !var.revoke_recovery_key_access
    error_message = "revoke_recovery_key_access requires seal = \"gcpckms\". With Shamir, those secrets hold the unseal keys, which Vault's pods read at every restart."
  }
  precondition {
    condition     = local.auto_unseal || var.seal_key_location == null
    error_message = "seal_key_location requires seal = \"gcpckms\". To keep Shamir's unseal keys in a second region, set secret_replica_regions."
  }
}

output "test_stack" {
  description = "Settings of a Vault for Go tests, except for host, registry and add-ons. Null unless tests is true."
  value = !var.tests ? null : {
    namespace = local.test_namespace
    custody   = { project = var.project, prefix = local.test_prefix, region = var.region }
    patches = [
      { patch = file("${path.module}/test_vault_patch.yaml") },
      # Volumes of the default size would exceed the SSD quota of a new project.
      {
        target = { kind = "StatefulSet", name = "vault" }
        patch  = "- {op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 10Gi}"
      },
    ]
  }
}
