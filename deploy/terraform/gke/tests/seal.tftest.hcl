# Tests the Cloud KMS seal and the second region. These runs only plan, because Terraform cannot clean
# up the seal key. gke_state_test.go tests changes of an existing state.
mock_provider "google" {
  mock_data "google_project" {
    defaults = { number = "123456789" }
  }
}

variables {
  project            = "example"
  region             = "europe-west1"
  zones              = ["europe-west1-b", "europe-west1-c", "europe-west1-d"]
  network            = "vault"
  subnetwork         = "vault"
  pod_range          = "pods"
  service_range      = "services"
  control_plane_cidr = "172.16.0.0/28"
  etcd_key           = "projects/example/locations/europe-west1/keyRings/vault/cryptoKeys/etcd"
}

run "cloud_kms" {
  command = plan
  variables {
    seal = "gcpckms"
  }

  assert {
    condition     = google_kms_crypto_key.seal[0].deletion_policy == "ABANDON"
    error_message = "Terraform could destroy the seal key's versions."
  }
  assert {
    condition     = google_kms_crypto_key.seal[0].destroy_scheduled_duration == "10368000s"
    error_message = "A destroyed version cannot be restored for 120 days."
  }
  assert {
    condition     = google_kms_crypto_key.seal[0].rotation_period == "7776000s"
    error_message = "The key is not rotated every 90 days."
  }
  assert {
    condition     = google_kms_key_ring.seal[0].location == "europe-west1"
    error_message = "The key is not in the cluster's region."
  }
  assert {
    condition = google_project_iam_custom_role.seal[0].permissions == toset([
      "cloudkms.cryptoKeys.get", "cloudkms.cryptoKeyVersions.list",
      "cloudkms.cryptoKeyVersions.useToEncrypt", "cloudkms.cryptoKeyVersions.useToDecrypt",
    ])
    error_message = "Vault has too few or too many permissions on the seal key."
  }
  assert {
    condition     = endswith(google_kms_crypto_key_iam_member.vault[0].member, "/subject/ns/vault/sa/vault")
    error_message = "The key is not granted to Vault's service account."
  }
  assert {
    condition     = keys(google_secret_manager_secret_iam_member.vault) == keys(google_secret_manager_secret.custody)
    error_message = "The sidecar cannot store the recovery keys at the first start."
  }
  assert {
    condition     = contains([for log in google_project_iam_audit_config.secrets["cloudkms.googleapis.com"].audit_log_config : log.log_type], "DATA_READ")
    error_message = "Decryption with the seal key is not logged."
  }
}

run "revoking_the_unseal_keys" {
  command = plan
  variables {
    revoke_recovery_key_access = true
  }
  expect_failures = [output.seal]
}

run "second_region" {
  command = plan
  variables {
    seal                   = "gcpckms"
    seal_key_location      = "europe"
    seal_key_rotation_days = 30
    secret_replica_regions = ["europe-west4", "europe-west1"]
    snapshot_location      = "EU"
  }

  assert {
    condition = alltrue([for secret in google_secret_manager_secret.custody :
      secret.replication[0].user_managed[0].replicas[*].location == tolist(["europe-west1", "europe-west4"])
    ])
    error_message = "A secret does not have exactly one replica in each region."
  }
  assert {
    condition     = google_kms_key_ring.seal[0].location == "europe"
    error_message = "The key ring ignores seal_key_location."
  }
  assert {
    condition     = google_kms_crypto_key.seal[0].rotation_period == "2592000s"
    error_message = "The key ignores seal_key_rotation_days."
  }
  assert {
    condition     = google_storage_bucket.snapshots.location == "EU"
    error_message = "The bucket ignores snapshot_location."
  }
}

run "a_key_location_without_a_key" {
  command = plan
  variables {
    seal_key_location = "europe"
  }
  expect_failures = [output.seal]
}

run "invalid_values" {
  command = plan
  variables {
    seal                   = "awskms"
    seal_key_location      = "EU"
    seal_key_rotation_days = 0
    secret_replica_regions = ["europe"]
    snapshot_location      = "europe-west1-b"
  }
  expect_failures = [
    var.seal, var.seal_key_location, var.seal_key_rotation_days, var.secret_replica_regions, var.snapshot_location,
  ]
}
