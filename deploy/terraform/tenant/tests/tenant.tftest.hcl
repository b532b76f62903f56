# Tests the module with a mock provider: `terraform test`, or `tofu test`.
mock_provider "vault" {}

variables {
  name            = "a"
  kubernetes_host = "https://192.0.2.10:6443"
  kubernetes_ca   = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"
  audience        = "https://kubernetes.default.svc.cluster.local"
}

run "names" {
  command = plan

  assert {
    condition     = vault_auth_backend.kubernetes.type == "kubernetes" && vault_auth_backend.kubernetes.path == "tenant-a"
    error_message = "There is no Kubernetes auth mount at tenant-a."
  }
  assert {
    condition = alltrue([
      for path in [vault_mount.kv.path, vault_mount.transit.path, vault_policy.app.name] : startswith(path, "tenant-a-")
    ])
    error_message = "A mount or policy lacks the prefix tenant-a-, which the provisioner policy requires."
  }
  assert {
    condition     = vault_mount.kv.options["version"] == "2"
    error_message = "The KV engine is not version 2, which the policy's paths require."
  }
  assert {
    condition     = output.role == "tenant-a-app" && output.namespace == "tenant-a" && output.mount == "tenant-a"
    error_message = "The outputs differ from the names of the tenant's resources."
  }
  assert {
    condition     = length(vault_mount.database) == 0 && output.credentials == null && output.database_owner == null
    error_message = "A tenant without a database has a database secrets engine."
  }
}

run "login" {
  command = plan

  assert {
    condition     = jsondecode(vault_generic_endpoint.role.data_json).bound_service_account_names == ["app"]
    error_message = "The role is not bound to exactly one service account."
  }
  assert {
    condition     = jsondecode(vault_generic_endpoint.role.data_json).bound_service_account_namespaces == ["tenant-a"] && jsondecode(vault_generic_endpoint.role.data_json).bound_service_account_namespace_selector == ""
    error_message = "The role is not bound to exactly one namespace."
  }
  assert {
    condition     = jsondecode(vault_generic_endpoint.role.data_json).audience == var.audience
    error_message = "The role requires no audience, so it accepts tokens issued for other services."
  }
  assert {
    condition     = jsondecode(vault_generic_endpoint.role.data_json).token_policies == ["tenant-a-app"] && jsondecode(vault_generic_endpoint.role.data_json).token_no_default_policy
    error_message = "The role grants policies other than tenant-a-app."
  }
  assert {
    condition = (
      jsondecode(vault_generic_endpoint.role.data_json).token_ttl == 900 && jsondecode(vault_generic_endpoint.role.data_json).token_max_ttl == 3600 &&
      jsondecode(vault_generic_endpoint.role.data_json).token_period == 0 && jsondecode(vault_generic_endpoint.role.data_json).token_explicit_max_ttl == 0
    )
    error_message = "A token can outlive token_max_ttl, and so its service account."
  }
  assert {
    condition     = jsondecode(vault_generic_endpoint.role.data_json).token_type == "service"
    error_message = "The role issues batch tokens, which cannot be revoked or hold a lease."
  }
}

run "review" {
  command = plan

  assert {
    condition     = jsondecode(vault_generic_endpoint.config.data_json).disable_local_ca_jwt
    error_message = "Vault would send its own pod's token to the tenant's API server."
  }
  assert {
    condition     = !can(jsondecode(vault_generic_endpoint.config.data_json).token_reviewer_jwt) && try(jsondecode(vault_generic_endpoint.config.data_json).token_reviewer_jwt_set, null) == false
    error_message = "The configuration has a reviewer JWT, or does not detect one that was set outside Terraform."
  }
  assert {
    condition     = jsondecode(vault_generic_endpoint.config.data_json).pem_keys == []
    error_message = "Logins are validated with public keys, which accepts the tokens of deleted accounts."
  }
  assert {
    condition     = vault_generic_endpoint.config.disable_delete
    error_message = "Terraform deletes the configuration separately, which Vault rejects."
  }
  assert {
    condition = alltrue([
      for seen in [vault_generic_endpoint.config, vault_generic_endpoint.role] : seen.ignore_absent_fields && seen.disable_read != true
    ])
    error_message = "The role or the configuration is not read back, so drift is not detected."
  }
}

run "local_review" {
  command = plan

  variables {
    review        = "local"
    kubernetes_ca = ""
  }

  assert {
    condition     = !jsondecode(vault_generic_endpoint.config.data_json).disable_local_ca_jwt
    error_message = "Local review is selected, but Vault may not use its own pod's token."
  }
}

run "names_can_be_chosen" {
  command = plan

  variables {
    namespace       = "shop"
    service_account = "web"
    role            = "web"
  }

  assert {
    condition = (
      output.namespace == "shop" && output.service_account == "web" && output.role == "web" &&
      jsondecode(vault_generic_endpoint.role.data_json).bound_service_account_namespaces == ["shop"]
    )
    error_message = "A configured namespace, service account or role is not used."
  }
}
