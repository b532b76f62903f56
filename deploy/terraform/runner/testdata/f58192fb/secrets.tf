# Some provider versions recreate a mount when its description changes, in Terraform or in Vault.
# That would delete the tenant's secrets.
resource "vault_mount" "kv" {
  path        = local.kv
  type        = "kv"
  description = "Tenant ${var.name}: secrets that it keeps itself (state ${terraform_data.state.id})."
  # KV version 2 keeps overwritten values and supports check-and-set for concurrent writes.
  options = { version = "2" }

  lifecycle {
    ignore_changes = [description]
  }
}

resource "vault_mount" "transit" {
  path        = local.transit
  type        = "transit"
  description = "Tenant ${var.name}: encryption without ever seeing a key (state ${terraform_data.state.id})."

  lifecycle {
    ignore_changes = [description]
  }
}
