locals {
  # The secrets that the sidecar stores. It creates the <name>-init-claim secret itself.
  secrets = toset(concat(
    [for i in range(var.shares) : "${var.name}-unseal-share-${i}"],
    [for kind in ["root-token", "provisioner-token", "handover-token", "snapshot-token", "custody-proof"] : "${var.name}-${kind}"],
  ))
  claim = "projects/${data.google_project.this.number}/secrets/${var.name}-init-claim"

  secret_regions = distinct(concat([var.region], sort(var.secret_replica_regions)))

  # Workload Identity Federation identifies pods by their Kubernetes service account, so there is no
  # Google service account to impersonate.
  pods  = "principal://iam.googleapis.com/projects/${data.google_project.this.number}/locations/global/workloadIdentityPools/${google_container_cluster.vault.workload_identity_config[0].workload_pool}/subject/ns"
  vault = "${local.pods}/${var.namespace}/sa/${var.service_account}"
}

resource "google_secret_manager_secret" "custody" {
  for_each = local.secrets

  project   = var.project
  secret_id = each.value
  labels    = { managed-by = "terraform", vault = var.name }

  # Replicate only within the listed regions. With "auto", Google chooses the locations.
  replication {
    user_managed {
      dynamic "replicas" {
        for_each = local.secret_regions
        content {
          location = replicas.value
        }
      }
    }
  }

  # Vault's data cannot be recovered without its unseal keys.
  deletion_protection = var.protected
  # A destroyed unseal key can be restored for as long as a deleted snapshot. Deleting the entire
  # secret is not delayed.
  version_destroy_ttl = startswith(each.value, "${var.name}-unseal-share-") ? "${30 * 24 * 3600}s" : null

  lifecycle {
    # The provider would delete the secret to change its replication. Fail the plan instead.
    ignore_changes = [replication]

    postcondition {
      condition     = toset(self.replication[0].user_managed[0].replicas[*].location) == toset(local.secret_regions)
      error_message = "Secret ${self.secret_id} is stored in ${join(", ", self.replication[0].user_managed[0].replicas[*].location)}. Its replication cannot change without deleting it. Restore the previous values of region and secret_replica_regions."
    }
  }
}

locals {
  # Google reserves a deleted role's ID for weeks, so each new role gets a new ID.
  made = formatdate("YYYYMMDDhhmmss", timestamp())
}

# The sidecar's permissions on its secrets. Google's predefined roles that can disable a version can
# also destroy it.
resource "google_project_iam_custom_role" "keeper" {
  project     = var.project
  role_id     = "${replace(var.name, "-", "_")}_keeper_${local.made}"
  title       = "Vault's bootstrap sidecar, on each of its secrets"
  description = "Reads, adds and disables versions. Cannot destroy them, delete a secret or change its IAM policy."
  permissions = [
    "secretmanager.secrets.get",
    "secretmanager.versions.access",
    "secretmanager.versions.add",
    "secretmanager.versions.disable",
    "secretmanager.versions.get",
    "secretmanager.versions.list",
  ]

  lifecycle {
    ignore_changes = [role_id]
  }
}

resource "google_secret_manager_secret_iam_member" "vault" {
  # Shamir's unseal keys are never revoked, even if -target skips the precondition of the output seal.
  for_each = {
    for id, secret in google_secret_manager_secret.custody : id => secret
    if !(local.auto_unseal && var.revoke_recovery_key_access && startswith(id, "${var.name}-unseal-share-"))
  }

  project   = var.project
  secret_id = each.value.secret_id
  role      = google_project_iam_custom_role.keeper.id
  member    = local.vault
}

# The sidecar destroys the root token's version after revoking the token. Every container in Vault's
# pods has the sidecar's identity, so this permission must not extend to the unseal keys.
resource "google_project_iam_custom_role" "destroyer" {
  project     = var.project
  role_id     = "${replace(var.name, "-", "_")}_destroyer_${local.made}"
  title       = "Vault's bootstrap sidecar, on the root token"
  description = "Destroys versions."
  permissions = ["secretmanager.versions.destroy"]

  lifecycle {
    ignore_changes = [role_id]
  }
}

resource "google_secret_manager_secret_iam_member" "root" {
  project   = var.project
  secret_id = google_secret_manager_secret.custody["${var.name}-root-token"].secret_id
  role      = google_project_iam_custom_role.destroyer.id
  member    = local.vault
}

# A Vault that was restored from a snapshot accepts only an older handover token, which break-glass
# enables again. The sidecar cannot enable an unseal key that an operator has disabled.
resource "google_project_iam_custom_role" "enabler" {
  project     = var.project
  role_id     = "${replace(var.name, "-", "_")}_enabler_${local.made}"
  title       = "Vault's bootstrap sidecar, on its handover token"
  description = "Enables versions."
  permissions = ["secretmanager.versions.enable"]

  lifecycle {
    ignore_changes = [role_id]
  }
}

resource "google_secret_manager_secret_iam_member" "handover" {
  project   = var.project
  secret_id = google_secret_manager_secret.custody["${var.name}-handover-token"].secret_id
  role      = google_project_iam_custom_role.enabler.id
  member    = local.vault
}

# Creating secrets is a project-level permission. It does not allow reading them.
resource "google_project_iam_custom_role" "maker" {
  project     = var.project
  role_id     = "${replace(var.name, "-", "_")}_maker_${local.made}"
  title       = "Vault's bootstrap sidecar, on the project"
  description = "Creates secrets. The sidecar acquires the initialization lock by creating one."
  permissions = ["secretmanager.secrets.create"]

  lifecycle {
    ignore_changes = [role_id]
  }
}

resource "google_project_iam_member" "maker" {
  project = var.project
  role    = google_project_iam_custom_role.maker.id
  member  = local.vault
}

# The init claim contains nothing sensitive and does not exist yet, so access is granted by name.
resource "google_project_iam_member" "claim" {
  project = var.project
  role    = google_project_iam_custom_role.keeper.id
  member  = local.vault

  condition {
    title      = "${var.name}-init-claim"
    expression = "resource.name == \"${local.claim}\" || resource.name.startsWith(\"${local.claim}/versions/\")"
  }
}

resource "google_secret_manager_secret_iam_member" "provisioner" {
  for_each = var.provisioner_readers

  project   = var.project
  secret_id = google_secret_manager_secret.custody["${var.name}-provisioner-token"].secret_id
  role      = "roles/secretmanager.secretAccessor"
  member    = each.value
}

# The nightly run counts the versions of each unseal key to verify that Vault was not reinitialized
# (RES-08). This role does not allow reading the keys.
resource "google_project_iam_member" "nightly" {
  count = var.nightly ? 1 : 0

  project = var.project
  role    = "roles/secretmanager.viewer"
  member  = "${local.pods}/vaultproof-system/sa/vaultproof-runner"
}

# The provisioner token creates the secrets engine, policy and token for the test load.
resource "google_secret_manager_secret_iam_member" "nightly" {
  count = var.nightly ? 1 : 0

  project   = var.project
  secret_id = google_secret_manager_secret.custody["${var.name}-provisioner-token"].secret_id
  role      = "roles/secretmanager.secretAccessor"
  member    = "${local.pods}/vaultproof-system/sa/vaultproof-runner"
}

# Audit secret reads in Secret Manager and in the cluster, uses of the seal key, and changes to access
# policies. Reads and uses are not logged by default.
resource "google_project_iam_audit_config" "secrets" {
  for_each = toset(concat(
    ["secretmanager.googleapis.com", "container.googleapis.com"],
    local.auto_unseal ? ["cloudkms.googleapis.com"] : [],
  ))

  project = var.project
  service = each.value

  dynamic "audit_log_config" {
    for_each = ["ADMIN_READ", "DATA_READ", "DATA_WRITE"]
    content {
      log_type = audit_log_config.value
    }
  }
}
