# Tests what a tenant's policies allow.
mock_provider "vault" {}

variables {
  name            = "a"
  kubernetes_host = "https://192.0.2.10:6443"
  kubernetes_ca   = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"
  audience        = "https://kubernetes.default.svc.cluster.local"
  database = {
    host      = "db.example.com"
    name      = "shop"
    username  = "vault"
    member_of = "shop"
  }
}

run "additional_policy" {
  command = plan

  variables {
    additional_policy = "path \"pki/issue/a\" { capabilities = [\"update\"] }"
  }

  assert {
    condition     = endswith(vault_policy.app.policy, "}\n${var.additional_policy}\n")
    error_message = "The workload's policy does not end with the additional rules."
  }
}

run "paths_of_the_workload" {
  command = plan

  assert {
    condition = alltrue([
      for path in regexall("path \"([^\"]+)\"", vault_policy.app.policy) :
      startswith(path[0], "tenant-a-") || startswith(path[0], "tenant-database/a/") || contains([
        "auth/token/lookup-self", "auth/token/renew-self", "auth/token/revoke-self", "sys/leases/renew", "sys/leases/revoke",
      ], path[0])
    ])
    error_message = "The workload's policy has a path outside the tenant's secrets engines."
  }
  assert {
    condition     = length(regexall("path \"tenant-a-[a-z]*\\*", vault_policy.app.policy)) == 0
    error_message = "A glob is inside a mount name: tenant-a-* also matches the mounts of other tenants."
  }
  assert {
    condition     = length(regexall("sudo|\"root\"|\"patch\"", vault_policy.app.policy)) == 0
    error_message = "The workload's policy grants sudo, or an unnecessary capability."
  }
  assert {
    condition     = length(regexall("transit/(keys|export|backup|rewrap|datakey)", vault_policy.app.policy)) == 0
    error_message = "The workload can change, export or delete its transit key."
  }
  assert {
    condition     = length(regexall("kv/(destroy|undelete|config)", vault_policy.app.policy)) == 0
    error_message = "The workload can permanently destroy secret versions."
  }
  assert {
    condition = alltrue([
      for rule in regexall("path \"sys/leases/[a-z]+\" \\{[^}]*\\}", vault_policy.app.policy) : strcontains(rule, "\"lease_id\" = [\"tenant-database/a/creds/tenant-a-app/*\"]")
    ])
    error_message = "The workload may renew or revoke leases that are not its own."
  }
}

run "paths_of_the_database_owner" {
  command = plan

  assert {
    condition = toset([for path in regexall("path \"([^\"]+)\"", vault_policy.database_owner[0].policy) : path[0]]) == toset([
      "tenant-database/a/config/tenant-a", "tenant-database/a/rotate-root/tenant-a",
      "auth/token/lookup-self", "auth/token/renew-self", "auth/token/revoke-self",
    ])
    error_message = "The database owner can do more than set and rotate the password."
  }
  assert {
    condition     = strcontains(vault_policy.database_owner[0].policy, "allowed_parameters = { \"password\" = [] }")
    error_message = "The database owner can change more than the password, and so could redirect Vault to another server."
  }
}

run "no_secret_is_an_input" {
  command = plan

  assert {
    condition     = !can(jsondecode(vault_generic_endpoint.connection[0].data_json).password) && !can(jsondecode(vault_generic_endpoint.connection[0].data_json).private_key)
    error_message = "The database password is passed to Terraform, so it would be in the state."
  }
  assert {
    condition     = strcontains(jsondecode(vault_generic_endpoint.connection[0].data_json).connection_url, "{{username}}:{{password}}@db.example.com:5432/shop")
    error_message = "The connection URL contains the credentials, so they would be in the state."
  }
  assert {
    condition     = strcontains(jsondecode(vault_generic_endpoint.connection[0].data_json).connection_url, "sslmode=verify-full")
    error_message = "The database's certificate is not fully verified, so an impostor could receive new passwords."
  }
  assert {
    condition     = try(jsondecode(vault_generic_endpoint.connection[0].data_json).tls_ca, null) == ""
    error_message = "A removed CA is not cleared, so Vault would reject the database's new certificate."
  }
}

run "accounts" {
  command = plan

  assert {
    condition     = jsondecode(vault_generic_endpoint.connection[0].data_json).allowed_roles == ["tenant-a-app"]
    error_message = "The connection allows roles other than the tenant's."
  }
  assert {
    condition     = strcontains(jsondecode(vault_generic_endpoint.accounts[0].data_json).creation_statements[0], "VALID UNTIL '{{expiration}}'")
    error_message = "An account does not expire, so it would outlive its lease if Vault is unavailable."
  }
  assert {
    condition     = anytrue([for s in jsondecode(vault_generic_endpoint.accounts[0].data_json).creation_statements : strcontains(s, "\"{{name}}\" SET ROLE \"shop\"")])
    error_message = "An account owns the tables that it creates, so PostgreSQL could not drop it."
  }
  assert {
    condition = alltrue([
      for seen in [vault_generic_endpoint.connection[0], vault_generic_endpoint.accounts[0]] : seen.disable_delete
    ])
    error_message = "The connection is deleted before its mount, so Vault could not drop the remaining accounts."
  }
  assert {
    condition     = vault_mount.database[0].max_lease_ttl_seconds == 3600
    error_message = "A lease may outlive the max_ttl of its account."
  }
}
