# Tests the module with a mock provider, which still requires the real provider's schema.
mock_provider "google" {
  mock_data "google_project" {
    defaults = { number = "123456789" }
  }
  # The provider rejects a generated string as an IAM member.
  mock_resource "google_service_account" {
    defaults = { member = "serviceAccount:nodes@example.iam.gserviceaccount.com" }
  }
}

variables {
  project             = "example"
  region              = "europe-west1"
  zones               = ["europe-west1-b", "europe-west1-c", "europe-west1-d"]
  network             = "vault"
  subnetwork          = "vault"
  pod_range           = "pods"
  service_range       = "services"
  control_plane_cidr  = "172.16.0.0/28"
  authorized_networks = { office = "198.51.100.0/24" }
  etcd_key            = "projects/example/locations/europe-west1/keyRings/vault/cryptoKeys/etcd"
}

run "vault_has_nodes_to_itself" {
  command = plan

  assert {
    condition     = google_container_node_pool.pools["vault"].node_config[0].taint[0].effect == "NO_SCHEDULE" && google_container_node_pool.pools["vault"].node_config[0].labels["dedicated"] == "vault"
    error_message = "The Vault pool has no taint: other pods share a kernel with Vault."
  }
  assert {
    condition     = google_container_node_pool.pools["vault"].node_count == 1 && length(google_container_node_pool.pools["vault"].node_locations) == 3
    error_message = "There is not one Vault node in each of three zones."
  }
  assert {
    condition     = alltrue([for pool in google_container_node_pool.pools : pool.node_config[0].workload_metadata_config[0].mode == "GKE_METADATA"])
    error_message = "Pods of a pool can take the node's identity."
  }
}

# A new project may have 250 GB of SSD in a region, and an upgrade adds a node.
run "disks_are_within_a_new_projects_quota" {
  command = plan

  assert {
    condition = 3 * 20 + sum([for pool in google_container_node_pool.pools :
      pool.node_config[0].disk_type == "pd-standard" ? 0 : pool.node_config[0].disk_size_gb * (length(pool.node_locations) * pool.node_count + pool.upgrade_settings[0].max_surge)
    ]) <= 250
    error_message = "Nodes and Vault's volumes take more than 250 GB of SSD."
  }
  assert {
    condition     = google_container_cluster.vault.node_config[0].disk_type == "pd-standard"
    error_message = "The temporary default pool uses SSD quota."
  }
}

run "the_api_server_is_private_by_default" {
  command = plan
  variables {
    authorized_networks = {}
  }

  assert {
    condition     = !google_container_cluster.vault.control_plane_endpoints_config[0].dns_endpoint_config[0].allow_external_traffic && length(google_container_cluster.vault.master_authorized_networks_config[0].cidr_blocks) == 0
    error_message = "The API server is public by default."
  }
}

run "nothing_is_deleted_by_mistake" {
  command = plan

  assert {
    condition     = google_container_cluster.vault.deletion_protection && alltrue([for secret in google_secret_manager_secret.custody : secret.deletion_protection]) && !google_storage_bucket.snapshots.force_destroy
    error_message = "Terraform would delete the cluster, its keys or its snapshots."
  }
}

run "an_evaluation_can_be_destroyed" {
  command = plan
  variables {
    protected = false
  }

  assert {
    condition     = !google_container_cluster.vault.deletion_protection && !anytrue([for secret in google_secret_manager_secret.custody : secret.deletion_protection]) && google_storage_bucket.snapshots.force_destroy
    error_message = "Terraform cannot delete all resources."
  }
}

run "upgrades_come_after_the_nightly_run" {
  command = plan
  variables {
    nightly = true
  }

  assert {
    condition     = google_container_cluster.vault.maintenance_policy[0].recurring_window[0].start_time == "2026-01-05T08:00:00Z" && google_container_cluster.vault.maintenance_policy[0].recurring_window[0].end_time == "2026-01-05T14:00:00Z"
    error_message = "The maintenance window is not 08:00 to 14:00 UTC."
  }
}

run "upgrades_during_the_nightly_run" {
  command = plan
  variables {
    nightly           = true
    maintenance_start = "01:00"
  }
  expect_failures = [google_container_cluster.vault]
}

run "upgrades_at_night_without_a_nightly_run" {
  command = plan
  variables {
    maintenance_start = "23:30"
  }

  assert {
    condition     = google_container_cluster.vault.maintenance_policy[0].recurring_window[0].end_time == "2026-01-06T05:30:00Z"
    error_message = "The window does not last for six hours."
  }
}

run "an_invalid_time" {
  command = plan
  variables {
    maintenance_start = "8am"
  }
  expect_failures = [var.maintenance_start]
}

run "nodes_take_images_from_the_project" {
  command = plan

  assert {
    condition     = google_project_iam_member.images.role == "roles/artifactregistry.reader" && google_project_iam_member.images.project == var.project
    error_message = "Nodes cannot pull from the project's registry, the only one that they can reach."
  }
}

run "google_is_reached_at_the_addresses_that_are_open" {
  command = plan

  assert {
    condition     = google_dns_record_set.googleapis["private.googleapis.com."].rrdatas == tolist([for i in range(4) : cidrhost("199.36.153.8/30", i)]) && google_dns_record_set.googleapis["*.googleapis.com."].rrdatas == tolist(["private.googleapis.com."])
    error_message = "Secret Manager does not resolve to 199.36.153.8/30, the only range that Vault's network policy allows."
  }
}

run "custody" {
  command = plan

  assert {
    condition     = length(google_secret_manager_secret.custody) == 10 && !contains(keys(google_secret_manager_secret.custody), "vault-init-claim")
    error_message = "The secrets differ from those of the sidecar, or include the init claim, which would let two Vaults initialize."
  }
  assert {
    condition     = keys(google_secret_manager_secret_iam_member.vault) == keys(google_secret_manager_secret.custody)
    error_message = "A secret lacks an IAM binding for Vault."
  }
  assert {
    condition     = google_secret_manager_secret_iam_member.handover.secret_id == "vault-handover-token" && !contains(google_project_iam_custom_role.keeper.permissions, "secretmanager.versions.enable")
    error_message = "Vault's pods must be able to enable versions of the handover token, and of no other secret."
  }
  assert {
    condition     = !contains(google_project_iam_custom_role.keeper.permissions, "secretmanager.versions.destroy") && google_secret_manager_secret_iam_member.root.secret_id == "vault-root-token"
    error_message = "Vault's pods must be able to destroy versions of the root token, and of no other secret."
  }
  assert {
    condition     = [for name, secret in google_secret_manager_secret.custody : name if secret.version_destroy_ttl == "2592000s"] == [for i in range(5) : "vault-unseal-share-${i}"]
    error_message = "Destruction must be delayed by 30 days for the unseal keys, and for no other secret."
  }
  assert {
    condition     = google_project_iam_custom_role.maker.permissions == toset(["secretmanager.secrets.create"])
    error_message = "Vault has project-level permissions other than creating secrets."
  }
  assert {
    condition     = toset([for log in google_project_iam_audit_config.secrets["secretmanager.googleapis.com"].audit_log_config : log.log_type]) == toset(["ADMIN_READ", "DATA_READ", "DATA_WRITE"])
    error_message = "Reads of unseal keys are not logged."
  }
  assert {
    condition     = contains([for log in google_project_iam_audit_config.secrets["container.googleapis.com"].audit_log_config : log.log_type], "DATA_READ")
    error_message = "Reads of the cluster's own Secrets are not logged."
  }
  assert {
    condition     = endswith(google_logging_project_exclusion.claim_polls.filter, "AccessSecretVersion\" AND protoPayload.resourceName:\"/secrets/vault-init-claim/versions/\"")
    error_message = "The log excludes more than reads of the claim."
  }
  assert {
    condition     = !anytrue([for id in keys(google_secret_manager_secret.custody) : strcontains(google_logging_project_exclusion.claim_polls.filter, id)])
    error_message = "Reads of a key or token are excluded from the log."
  }
  assert {
    condition     = endswith(google_logging_project_exclusion.pod_reads.filter, "=\"system:serviceaccount:vault:vault\" AND protoPayload.methodName=(\"io.k8s.core.v1.pods.get\" OR \"io.k8s.core.v1.pods.list\")")
    error_message = "The log excludes more than the sidecars' reads of pods."
  }
}

run "snapshots" {
  command = plan

  assert {
    condition     = google_storage_bucket.snapshots.public_access_prevention == "enforced" && google_storage_bucket.snapshots.uniform_bucket_level_access
    error_message = "Snapshots of Vault's data could be made public."
  }
  assert {
    condition     = google_storage_bucket.snapshots.soft_delete_policy[0].retention_duration_seconds >= 604800
    error_message = "An attacker with the sidecar's identity can permanently delete every snapshot."
  }
  assert {
    condition     = google_storage_bucket_iam_member.snapshots.role == "roles/storage.objectUser"
    error_message = "Vault has permissions on the bucket other than those for objects."
  }
}

run "no_optional_permissions_by_default" {
  command = plan

  assert {
    condition     = length(google_service_account_iam_member.admins) == 0 && length(google_project_iam_member.nightly) == 0 && length(google_project_iam_member.test_vault) == 0 && length(google_project_iam_member.test_maker) == 0
    error_message = "Optional permissions are granted by default."
  }
}

run "admins_and_nightly_runs" {
  command = plan
  variables {
    admin_accounts = ["alice-admin@example.iam.gserviceaccount.com"]
    nightly        = true
  }

  assert {
    condition     = google_service_account_iam_member.admins["alice-admin@example.iam.gserviceaccount.com"].role == "roles/iam.serviceAccountViewer"
    error_message = "Vault cannot verify an admin's JWT, or has additional permissions."
  }
  assert {
    condition     = google_project_iam_member.nightly[0].role == "roles/secretmanager.viewer"
    error_message = "The nightly run cannot list versions, or can read them."
  }
  assert {
    condition     = google_secret_manager_secret_iam_member.nightly[0].secret_id == google_secret_manager_secret.custody["vault-provisioner-token"].secret_id
    error_message = "The nightly run cannot read the one secret that it needs, or can read another."
  }
}

run "go_tests" {
  command = plan
  variables {
    tests        = true
    test_runners = ["serviceAccount:ci@example.iam.gserviceaccount.com"]
  }

  assert {
    condition = [
      for grant in concat(values(google_project_iam_member.test_vault), values(google_project_iam_member.test_runner)) : grant.condition[0].expression
    ] == [for i in range(4) : "resource.name.startsWith(\"projects/123456789/secrets/${output.test_stack.custody.prefix}-\")"]
    error_message = "A grant for tests is not limited to the prefix in their settings."
  }
  assert {
    condition     = output.test_stack.namespace == "vault-test" && endswith(google_project_iam_member.test_maker[0].member, "/ns/vault-test/sa/vault")
    error_message = "The settings for tests name another namespace than the grants."
  }
  assert {
    condition     = !startswith(output.test_stack.custody.prefix, "${output.custody.prefix}-")
    error_message = "The checks of the real Vault would treat a test's secrets as its own."
  }
  assert {
    condition     = yamldecode(output.test_stack.patches[0].patch).spec.template.spec.priorityClassName == null
    error_message = "A test's pod could take the place of a production pod."
  }
}

run "admins_by_address" {
  command = plan
  variables {
    admin_accounts = ["*"]
  }
  expect_failures = [var.admin_accounts]
}

run "an_old_organisations_project" {
  command = plan
  variables {
    project = "example.com:example"
  }
  expect_failures = [var.project]
}

run "two_zones" {
  command = plan
  variables {
    zones = ["europe-west1-b", "europe-west1-c"]
  }
  expect_failures = [var.zones]
}

run "open_to_the_world" {
  command = plan
  variables {
    authorized_networks = { all = "0.0.0.0/0" }
  }
  expect_failures = [var.authorized_networks]
}

# Google keeps the id of a deleted role for weeks.
run "role_ids_are_unique" {
  assert {
    condition     = can(regex("^vault_keeper_[0-9]{14}$", google_project_iam_custom_role.keeper.role_id)) && can(regex("^vault_maker_[0-9]{14}$", google_project_iam_custom_role.maker.role_id))
    error_message = "A recreated cluster would reuse a reserved role ID: ${google_project_iam_custom_role.keeper.role_id}"
  }
}

# New IDs would recreate the roles, and Vault would lose its permissions in the meantime.
run "role_ids_are_stable" {
  command = plan

  assert {
    condition     = can(regex("^vault_keeper_[0-9]{14}$", google_project_iam_custom_role.keeper.role_id)) && can(regex("^vault_maker_[0-9]{14}$", google_project_iam_custom_role.maker.role_id))
    error_message = "The roles would get other ids."
  }
}
