# Tests the example with a mock provider.
mock_provider "google" {
  mock_data "google_project" {
    defaults = { number = "123456789" }
  }
  mock_data "google_compute_zones" {
    defaults = { names = ["us-central1-f", "us-central1-ai1a", "us-central1-b", "us-central1-d", "us-central1-c"] }
  }
  # The provider rejects a generated string as an IAM member.
  mock_resource "google_service_account" {
    defaults = { member = "serviceAccount:nodes@example.iam.gserviceaccount.com" }
  }
  mock_resource "google_kms_crypto_key" {
    defaults = { id = "projects/example/locations/us-central1/keyRings/vault-1/cryptoKeys/etcd" }
  }
}

variables {
  project = "example"
  region  = "us-central1"
}

run "a_second_region_has_a_registry" {
  command = plan
  variables {
    secret_replica_regions = ["us-central1", "us-east1"]
  }

  assert {
    condition     = output.replica_registries == "us-east1-docker.pkg.dev/example/vault"
    error_message = "A restore in us-east1 would need the registry in us-central1."
  }
}

run "made" {
  assert {
    condition     = !var.nightly
    error_message = "A nightly job that is not installed can read the provisioner token."
  }
  assert {
    condition     = module.gke.custody == { project = "example", prefix = "vault", region = "us-central1" }
    error_message = "The key store is in another project or region."
  }
  assert {
    condition     = google_kms_crypto_key_iam_member.gke.member == "serviceAccount:service-123456789@container-engine-robot.iam.gserviceaccount.com"
    error_message = "The GKE service agent cannot use the key, so it cannot create the cluster."
  }
  assert {
    condition     = length(google_project_service.needed) == 10 && !anytrue([for service in google_project_service.needed : service.disable_on_destroy])
    error_message = "An API is missing, or a destroy would disable it for other workloads."
  }
}

run "the_stacks_file" {
  command = plan

  assert {
    condition = yamldecode(output.stack) == {
      registry  = "us-central1-docker.pkg.dev/example/vault"
      namespace = "vault"
      zones     = 3
      custody   = { project = "example", prefix = "vault", region = "us-central1" }
      snapshots = "gs://example-vault-snapshots/vault"
      with      = ["ingress"]
    }
    error_message = "Unexpected settings for vaultproof deploy: ${output.stack}"
  }
  assert {
    condition     = keys(yamldecode(output.test_stack)) == ["custody", "namespace", "patches", "registry", "with"] && yamldecode(output.test_stack).with == ["chaos"]
    error_message = "Unexpected settings for Go tests: ${output.test_stack}"
  }
}

# A second plan that changed the name of the key ring would replace the cluster.
run "nothing_changes_the_second_time" {
  command = plan

  assert {
    condition     = google_kms_key_ring.vault.name == "vault-${terraform_data.made.output}"
    error_message = "The key ring would be renamed."
  }
}

run "a_new_zone_moves_no_node" {
  command = plan

  override_data {
    target = data.google_compute_zones.all
    values = { names = ["us-central1-a", "us-central1-b", "us-central1-c", "us-central1-d"] }
  }

  assert {
    condition     = terraform_data.zones.input == tolist(["us-central1-b", "us-central1-c", "us-central1-d"])
    error_message = "Nodes would be in ${join(", ", terraform_data.zones.input)}, away from the volumes of Vault's pods."
  }
}

run "another_region_has_its_own_zones" {
  command = plan
  variables {
    region = "europe-west1"
  }
  # The gke module refuses to move its secrets and snapshots.
  plan_options {
    target = [terraform_data.zones]
  }

  override_data {
    target = data.google_compute_zones.all
    values = { names = ["europe-west1-b", "europe-west1-c", "europe-west1-d"] }
  }

  assert {
    condition     = terraform_data.zones.input == tolist(["europe-west1-b", "europe-west1-c", "europe-west1-d"])
    error_message = "Nodes would be in ${join(", ", terraform_data.zones.input)}, which are in another region."
  }
}
