# Vault refuses to create a mount twice, which also protects the roles inside it. But it overwrites
# a policy, which a destroy would then delete. This file stops the plan before that happens.
locals {
  # Each policy, and a path in the tenant's mounts that the module writes before it.
  written_before = merge(
    { "${local.prefix}-app" = "auth/${local.prefix}/config" },
    var.database == null ? {} : { "${local.prefix}-database-owner" = "${local.postgres}/config/${local.prefix}" },
  )

  foreign_policy = {
    for name, path in local.written_before : name => (
      data.vault_kubernetes_auth_backend_role.exists["sys/policies/acl/${name}"].id != null &&
      data.vault_kubernetes_auth_backend_role.exists[path].id == null
    )
  }
}

# The id is null if the path does not exist. The provider has no data source for policies, and its
# generic one fails for a missing path. This one does not, and resolves the name as a relative path.
# vault_policy's allow_overwrite can replace this file once the module requires provider 5.10.
data "vault_kubernetes_auth_backend_role" "exists" {
  for_each  = toset(flatten([for name, path in local.written_before : ["sys/policies/acl/${name}", path]]))
  backend   = local.prefix
  role_name = "../../../${each.key}"
}

# The input keeps the result of the first plan, so that a later apply can recreate a mount that was
# disabled manually.
resource "terraform_data" "policy_is_new" {
  for_each = local.written_before
  input    = local.foreign_policy[each.key]

  lifecycle {
    ignore_changes = [input]

    postcondition {
      condition     = !(self.input && local.foreign_policy[each.key])
      error_message = "The policy ${each.key} exists, and this state did not create it. Choose another name, or delete the policy if nothing uses it: vault policy delete ${each.key}"
    }
  }
}
