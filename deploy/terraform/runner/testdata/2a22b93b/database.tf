# Dynamic PostgreSQL credentials for the tenant: accounts are created on request and dropped when
# their lease ends. Only this file needs these two paths in the provisioner policy:
#
#   path "tenant-database/+/config/*" { capabilities = ["create", "read", "update", "delete"] }
#   path "tenant-database/+/roles/*" { capabilities = ["create", "read", "update", "delete"] }
#
# Terraform does not write the password of Vault's database account. The owner's service account
# logs in and sets it once:
#
#   vault write tenant-database/<name>/config/tenant-<name> password=-   # read from stdin
#   vault write -force tenant-database/<name>/rotate-root/tenant-<name>
#
# A later apply preserves the password, because Vault merges updates into the configuration.
resource "vault_mount" "database" {
  count       = var.database == null ? 0 : 1
  path        = local.postgres
  type        = "database"
  description = "Tenant ${var.name}: accounts in its PostgreSQL (state ${terraform_data.state.id})."
  # Caps every lease, regardless of role settings.
  max_lease_ttl_seconds     = var.database.max_ttl
  default_lease_ttl_seconds = var.database.ttl

  lifecycle {
    ignore_changes = [description] # as in secrets.tf
  }
}

resource "vault_generic_endpoint" "connection" {
  count      = var.database == null ? 0 : 1
  depends_on = [vault_mount.database]
  path       = "${local.postgres}/config/${local.prefix}"
  # Vault never returns the password and returns the connection details in a different format, so
  # drift is detected in every field except connection_url.
  ignore_absent_fields = true
  # Deleted with the mount, because Vault needs the connection to drop the remaining accounts.
  disable_delete = true

  data_json = jsonencode({
    plugin_name = "postgresql-database-plugin"
    # Vault fills in the templated fields.
    connection_url = "postgresql://{{username}}:{{password}}@${var.database.host}:${var.database.port}/${var.database.name}?sslmode=verify-full"
    username       = var.database.username
    # Send PostgreSQL a hash of each password, because it might log the plaintext.
    password_authentication = "scram-sha-256"
    allowed_roles           = [local.role]
    # An apply must not depend on the database, and Terraform does not know the password.
    verify_connection = false
    # Enough for bursts. A database that serves many tenants has a connection limit.
    max_open_connections = 4
    # Closes connections that a failover left half-open.
    max_connection_lifetime = "300s"
    # Written even if empty. Vault keeps omitted fields, and would verify a publicly trusted
    # certificate against the previous CA.
    tls_ca = var.database.ca == null ? "" : var.database.ca
  })
}

resource "vault_generic_endpoint" "accounts" {
  count                = var.database == null ? 0 : 1
  depends_on           = [vault_generic_endpoint.connection]
  path                 = "${local.postgres}/roles/${local.role}"
  ignore_absent_fields = true
  # Deleted with the mount, like the connection.
  disable_delete = true

  data_json = jsonencode({
    db_name = local.prefix
    # VALID UNTIL disables the account even if Vault is unavailable when the lease ends.
    creation_statements = coalesce(var.database.creation_statements, [
      "CREATE ROLE \"{{name}}\" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' IN ROLE \"${var.database.member_of}\" INHERIT",
      # The permanent role owns the objects that an account creates, because PostgreSQL cannot drop
      # an account that owns a table.
      "ALTER ROLE \"{{name}}\" SET ROLE \"${var.database.member_of}\"",
    ])
    revocation_statements = coalesce(var.database.revocation_statements, [
      "DROP ROLE IF EXISTS \"{{name}}\"",
    ])
    # Vault's default statements extend VALID UNTIL.
    renew_statements    = []
    rollback_statements = []
    default_ttl         = var.database.ttl
    max_ttl             = var.database.max_ttl
  })
}

resource "vault_generic_endpoint" "database_owner" {
  count                = var.database == null ? 0 : 1
  depends_on           = [vault_generic_endpoint.config]
  path                 = "auth/${local.prefix}/role/${local.prefix}-database-owner"
  ignore_absent_fields = true

  data_json = jsonencode(merge(local.login, {
    bound_service_account_names = [var.database.owner_service_account]
    token_policies              = [vault_policy.database_owner[0].name]
    # The owner logs in only once, briefly.
    token_ttl     = 60
    token_max_ttl = 300
  }))
}
