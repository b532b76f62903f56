locals {
  kv       = "${local.prefix}-kv"
  transit  = "${local.prefix}-transit"
  postgres = "tenant-database/${var.name}"

  # The parts of the default policy that a workload needs.
  own_token = <<-EOT
    path "auth/token/lookup-self" {
      capabilities = ["read"]
    }
    path "auth/token/renew-self" {
      capabilities = ["update"]
    }
    path "auth/token/revoke-self" {
      capabilities = ["update"]
    }
  EOT

  # An account in the database, and its lease. Whoever has the id of a lease may renew or end
  # it, so only ids of this role are taken.
  app_database = <<-EOT

    path "${local.postgres}/creds/${local.role}" {
      capabilities = ["read"]
    }
    path "sys/leases/renew" {
      capabilities       = ["update"]
      allowed_parameters = { "lease_id" = ["${local.postgres}/creds/${local.role}/*"], "increment" = [] }
    }
    path "sys/leases/revoke" {
      capabilities       = ["update"]
      allowed_parameters = { "lease_id" = ["${local.postgres}/creds/${local.role}/*"], "sync" = [] }
    }
  EOT
}

resource "vault_policy" "app" {
  # An apply with a lost state fails on these mounts. It must fail before it writes the policy, or a
  # later destroy would delete the policy of a live tenant.
  depends_on = [vault_auth_backend.kubernetes, vault_mount.kv, vault_mount.transit]
  name       = "${local.prefix}-app"

  policy = <<-EOT
    # The workload of tenant ${var.name}: what is its own, and nothing else. Made by Terraform.

    # Nobody but the tenant can put secrets here, the provisioner included. What was
    # overwritten or deleted stays to be had again: destroying is nobody's.
    path "${local.kv}/data/*" {
      capabilities = ["create", "read", "update", "delete"]
    }
    path "${local.kv}/metadata/*" {
      capabilities = ["read", "list"]
    }

    # "create" makes the key at its first use. It never leaves Vault.
    path "${local.transit}/encrypt/app" {
      capabilities = ["create", "update"]
    }
    path "${local.transit}/decrypt/app" {
      capabilities = ["update"]
    }

    # Its token looks after itself; it has no default policy.
    ${local.own_token}${var.database == null ? "" : local.app_database}${var.additional_policy}
  EOT
}

# The database owner sets the password of Vault's account once and has Vault rotate it, so that only
# Vault knows it. This policy allows nothing else, including reads.
resource "vault_policy" "database_owner" {
  count      = var.database == null ? 0 : 1
  depends_on = [vault_auth_backend.kubernetes, vault_mount.database] # as the workload's
  name       = "${local.prefix}-database-owner"

  policy = <<-EOT
    # The owner of tenant ${var.name}'s database. Made by Terraform.
    path "${local.postgres}/config/${local.prefix}" {
      capabilities       = ["update"]
      allowed_parameters = { "password" = [] }
    }
    path "${local.postgres}/rotate-root/${local.prefix}" {
      capabilities = ["update"]
    }

    ${local.own_token}
  EOT
}
