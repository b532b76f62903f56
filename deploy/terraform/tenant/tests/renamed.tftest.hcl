# Tests what a later apply may change in an existing tenant.
mock_provider "vault" {}

variables {
  name            = "a"
  kubernetes_host = "https://192.0.2.10:6443"
  kubernetes_ca   = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"
  audience        = "https://kubernetes.default.svc.cluster.local"
}

run "made" {
  assert {
    condition     = alltrue([for mount in [vault_mount.kv, vault_mount.transit, vault_auth_backend.kubernetes] : strcontains(mount.description, terraform_data.state.id)])
    error_message = "A mount does not identify the state that created it, so another state could adopt it."
  }
}

run "another_name" {
  command = plan
  variables {
    name = "b"
  }
  expect_failures = [vault_auth_backend.kubernetes]
}
