locals {
  prefix    = "tenant-${var.name}"
  namespace = coalesce(var.namespace, local.prefix)
  role      = coalesce(var.role, "${local.prefix}-app")

  # Settings shared by all of the tenant's roles.
  login = {
    bound_service_account_namespaces = [local.namespace]
    # No selector, so that labeling a namespace cannot grant access.
    bound_service_account_namespace_selector = ""
    audience                                 = var.audience
    # Identify the account by UID, so that a recreated account does not inherit the old identity.
    alias_name_source = "serviceaccount_uid"
    token_ttl         = var.token_ttl
    token_max_ttl     = var.token_max_ttl
    # A period or an explicit maximum would let a token outlive token_max_ttl, or cut it short.
    token_period           = 0
    token_explicit_max_ttl = 0
    # The default policy grants paths that a workload does not need, and others can modify it.
    token_no_default_policy = true
    # No use limit: the token renews itself.
    token_num_uses = 0
    # A batch token could neither be revoked nor hold a lease.
    token_type        = "service"
    token_bound_cidrs = var.token_bound_cidrs
  }
}

# The ID appears in each mount's description, to distinguish this state's mounts from those that
# another state created for the same tenant.
resource "terraform_data" "state" {}

# One mount per tenant: logins never go to another tenant's cluster, and an API server outage
# affects only its own tenant.
resource "vault_auth_backend" "kubernetes" {
  depends_on  = [terraform_data.policy_is_new]
  type        = "kubernetes"
  path        = local.prefix
  description = "Tenant ${var.name}: logins with service-account tokens of its own cluster (state ${terraform_data.state.id})."

  lifecycle {
    # The path and type never change. For any other change the provider would recreate the mount,
    # which revokes all tokens and deletes the roles.
    ignore_changes = all

    # Changing the name would delete the tenant's resources and recreate them empty. This usually
    # means that one tenant's variables were applied to another tenant's state.
    postcondition {
      condition     = trim(self.path, "/") == local.prefix
      error_message = "This state belongs to ${trim(self.path, "/")}, but name is \"${var.name}\". Applying it would delete that tenant's logins and secrets. Use a separate state for each tenant (terraform workspace select -or-create ${var.name}), or restore the previous name."
    }
  }
}

resource "vault_generic_endpoint" "config" {
  depends_on = [vault_auth_backend.kubernetes]
  path       = "auth/${local.prefix}/config"
  # Vault returns more fields than were written.
  ignore_absent_fields = true
  # The configuration has no delete endpoint; it is deleted with the mount.
  disable_delete = true

  data_json = jsonencode({
    kubernetes_host    = var.kubernetes_host
    kubernetes_ca_cert = var.kubernetes_ca
    # Otherwise Vault would send its own pod's token, instead of the client's, to the tenant's API
    # server. Another cluster rejects that token and might log it.
    disable_local_ca_jwt = var.review == "client"
    # This field is read-only and ignored on write. A reviewer JWT set outside Terraform therefore
    # appears as drift, and the next apply removes it.
    token_reviewer_jwt_set = false
    # The API server validates the issuer, which can change.
    disable_iss_validation = true
    issuer                 = ""
    # Validating with public keys would accept tokens of deleted accounts until they expire. Only a
    # TokenReview detects the deletion.
    pem_keys = []
    # The account's owner controls its annotations, so they must not become Vault metadata.
    use_annotations_as_alias_metadata = false
  })

  lifecycle {
    precondition {
      condition     = var.review == "local" || var.kubernetes_ca != ""
      error_message = "kubernetes_ca is required with review = \"client\", so that Vault can verify the tenant's API server."
    }
    precondition {
      condition     = var.token_ttl <= var.token_max_ttl
      error_message = "token_ttl must not be greater than token_max_ttl."
    }
  }
}

resource "vault_generic_endpoint" "role" {
  depends_on           = [vault_generic_endpoint.config]
  path                 = "auth/${local.prefix}/role/${local.role}"
  ignore_absent_fields = true

  # Set every field that could widen the role, so that Terraform detects drift in it.
  data_json = jsonencode(merge(local.login, {
    bound_service_account_names = [var.service_account]
    token_policies              = [vault_policy.app.name]
  }))

  lifecycle {
    precondition {
      condition     = var.database == null || local.role != "${local.prefix}-database-owner"
      error_message = "role must not be ${local.prefix}-database-owner, which is reserved for the database owner. Choose another name, or omit role."
    }
  }
}
