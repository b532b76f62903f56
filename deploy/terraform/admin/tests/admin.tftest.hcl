# Tests the module with a mock provider.
mock_provider "vault" {}

variables {
  service_accounts = ["vault-admin@example.iam.gserviceaccount.com"]
}

run "who_is_an_admin" {
  command = plan

  assert {
    condition     = jsondecode(vault_generic_endpoint.role.data_json).type == "iam" && !jsondecode(vault_generic_endpoint.role.data_json).allow_gce_inference
    error_message = "The role admits VMs, and so anyone with access to them."
  }
  assert {
    condition     = jsondecode(vault_generic_endpoint.role.data_json).bound_service_accounts == ["vault-admin@example.iam.gserviceaccount.com"]
    error_message = "The role admits accounts other than the listed ones."
  }
  assert {
    condition     = !can(jsondecode(vault_generic_endpoint.role.data_json).bound_projects)
    error_message = "The role admits every service account of a project."
  }
}

run "for_how_long" {
  command = plan

  assert {
    condition     = jsondecode(vault_generic_endpoint.role.data_json).max_jwt_exp <= 900
    error_message = "A signed JWT is accepted for longer than 15 minutes."
  }
  assert {
    condition     = jsondecode(vault_generic_endpoint.role.data_json).token_explicit_max_ttl == 3600 && jsondecode(vault_generic_endpoint.role.data_json).token_period == 0
    error_message = "An admin token can be renewed indefinitely."
  }
}

run "no_credentials" {
  command = plan

  assert {
    condition     = toset(keys(jsondecode(vault_generic_endpoint.config.data_json))) == toset(["custom_endpoint", "iam_alias"])
    error_message = "The configuration has fields other than the alias and the endpoints, so the state could contain credentials."
  }
  assert {
    condition     = toset(values(jsondecode(vault_generic_endpoint.config.data_json).custom_endpoint)) == toset([""])
    error_message = "An endpoint that was set outside Terraform is not detected and reverted."
  }
}

run "a_restricted_network" {
  command = plan
  variables {
    custom_endpoint = { iam = "https://restricted.googleapis.com" }
  }
  assert {
    condition     = jsondecode(vault_generic_endpoint.config.data_json).custom_endpoint.iam == "https://restricted.googleapis.com"
    error_message = "The custom endpoints differ from the configured ones."
  }
}

run "every_account" {
  command = plan
  variables {
    service_accounts = ["*"]
  }
  expect_failures = [var.service_accounts]
}

run "no_account" {
  command = plan
  variables {
    service_accounts = []
  }
  expect_failures = [var.service_accounts]
}

run "a_person" {
  command = plan
  variables {
    service_accounts = ["somebody@example.com"]
  }
  expect_failures = [var.service_accounts]
}

run "root" {
  command = plan
  variables {
    policies = ["root"]
  }
  expect_failures = [var.policies]
}

run "where_the_provisioner_may_write" {
  command = plan
  variables {
    path = "tenant-admin"
  }
  expect_failures = [var.path]
}

run "a_jwt_for_an_hour" {
  command = plan
  variables {
    max_jwt_exp = 3600
  }
  expect_failures = [var.max_jwt_exp]
}

run "google_without_tls" {
  command = plan
  variables {
    custom_endpoint = { iam = "http://198.51.100.1" }
  }
  expect_failures = [var.custom_endpoint]
}
