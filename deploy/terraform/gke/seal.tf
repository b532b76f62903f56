# With seal = "gcpckms", Vault encrypts its root key with this Cloud KMS key and unseals itself.
locals {
  auto_unseal       = var.seal == "gcpckms"
  seal_key_location = coalesce(var.seal_key_location, var.region)
}

resource "google_kms_key_ring" "seal" {
  count = local.auto_unseal ? 1 : 0

  project = var.project
  # A key ring outlives the deployment, so each deployment gets a new name.
  name     = "${var.name}-seal-${local.made}"
  location = local.seal_key_location

  lifecycle {
    ignore_changes = [name, location]

    postcondition {
      condition     = self.location == local.seal_key_location
      error_message = "The seal key is in ${self.location} and cannot move to ${local.seal_key_location}. Set seal_key_location = \"${self.location}\"."
    }
  }
}

# Vault's data and each snapshot can be decrypted only with the key version that encrypted them.
resource "google_kms_crypto_key" "seal" {
  count = local.auto_unseal ? 1 : 0

  name            = "seal"
  key_ring        = google_kms_key_ring.seal[0].id
  purpose         = "ENCRYPT_DECRYPT"
  labels          = { managed-by = "terraform", vault = var.name }
  rotation_period = "${var.seal_key_rotation_days * 24 * 3600}s"

  # A version that an administrator destroys can be restored for 120 days, which is Google's maximum.
  destroy_scheduled_duration = "${120 * 24 * 3600}s"
  # By default, the provider destroys all versions when it deletes a key. This policy is stored in the
  # state, so unlike prevent_destroy it also applies after the module is removed from a configuration.
  deletion_policy = "ABANDON"

  lifecycle {
    # Refuses a change back to "shamir" in the plan. The deletion policy "PREVENT" would fail only
    # during the apply, after Terraform has revoked Vault's access to the key. To delete the
    # deployment, first remove the key and its key ring from the state with `terraform state rm`.
    prevent_destroy = true
  }
}

# Google's predefined role for encryption lacks the permission to get the key, which Vault needs to
# start. The sidecar lists the versions to report a disabled one.
resource "google_project_iam_custom_role" "seal" {
  count = local.auto_unseal ? 1 : 0

  project     = var.project
  role_id     = "${replace(var.name, "-", "_")}_seal_${local.made}"
  title       = "Vault's pods, on the seal key"
  description = "Encrypts, decrypts and lists versions. Cannot disable or destroy a version, or change the key."
  permissions = [
    "cloudkms.cryptoKeyVersions.list",
    "cloudkms.cryptoKeyVersions.useToDecrypt",
    "cloudkms.cryptoKeyVersions.useToEncrypt",
    "cloudkms.cryptoKeys.get",
  ]

  lifecycle {
    ignore_changes = [role_id]
  }
}

# The restore drill runs with Vault's service account, so this binding also covers it.
resource "google_kms_crypto_key_iam_member" "vault" {
  count = local.auto_unseal ? 1 : 0

  crypto_key_id = google_kms_crypto_key.seal[0].id
  role          = google_project_iam_custom_role.seal[0].id
  member        = local.vault
}
