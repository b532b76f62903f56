# The gke module of release d94fcb97 in one file, without its outputs, comments and variable descriptions.
terraform {
  required_version = ">= 1.5.0" # as in module tenant
  required_providers {
    google = {
      source = "hashicorp/google"
      version = ">= 7.33, < 9"
    }
  }
}
variable "project" {
  type        = string
}
variable "name" {
  type        = string
  default     = "vault"
}
variable "region" {
  type        = string
}
variable "zones" {
  type        = list(string)
}
variable "network" {
  type        = string
}
variable "subnetwork" {
  type        = string
}
variable "private_names" {
  type        = bool
  default     = true
}
variable "pod_range" {
  type        = string
}
variable "service_range" {
  type        = string
}
variable "control_plane_cidr" {
  type        = string
}
variable "authorized_networks" {
  type        = map(string)
  default     = {}
}
variable "dns_endpoint" {
  type        = bool
  default     = false
}
variable "maintenance_start" {
  type        = string
  default     = "08:00"
}
variable "protected" {
  type        = bool
  default     = true
}
variable "machine_type" {
  type        = string
  default     = "e2-standard-2"
}
variable "etcd_key" {
  type        = string
}
variable "shares" {
  type        = number
  default     = 5
}
variable "namespace" {
  type        = string
  default     = "vault"
}
variable "service_account" {
  type        = string
  default     = "vault"
}
variable "provisioner_readers" {
  type        = set(string)
  default     = []
}
variable "admin_accounts" {
  type        = set(string)
  default     = []
}
variable "nightly" {
  type        = bool
  default     = false
}
variable "tests" {
  type        = bool
  default     = false
}
variable "test_runners" {
  type        = set(string)
  default     = []
}
resource "google_service_account_iam_member" "admins" {
  for_each = var.admin_accounts
  service_account_id = "projects/-/serviceAccounts/${each.value}"
  role               = "roles/iam.serviceAccountViewer"
  member             = local.vault
}
data "google_project" "this" {
  project_id = var.project
}
resource "google_service_account" "nodes" {
  project      = var.project
  account_id   = "${var.name}-nodes"
  display_name = "Nodes of GKE cluster ${var.name}: logs, metrics and images only"
}
resource "google_project_iam_member" "nodes" {
  project = var.project
  role   = "roles/container.defaultNodeServiceAccount"
  member = google_service_account.nodes.member
}
resource "google_project_iam_member" "images" {
  project = var.project
  role    = "roles/artifactregistry.reader"
  member  = google_service_account.nodes.member
}
resource "google_container_cluster" "vault" {
  project = var.project
  name    = var.name
  location       = var.region
  node_locations = var.zones
  deletion_protection = var.protected
  remove_default_node_pool = true
  initial_node_count       = 1
  node_config {
    service_account = google_service_account.nodes.email
    disk_size_gb = 20
    disk_type    = "pd-standard"
  }
  network         = var.network
  subnetwork      = var.subnetwork
  networking_mode = "VPC_NATIVE"
  ip_allocation_policy {
    cluster_secondary_range_name  = var.pod_range
    services_secondary_range_name = var.service_range
  }
  datapath_provider = "ADVANCED_DATAPATH"
  private_cluster_config {
    enable_private_nodes    = true
    enable_private_endpoint = false
    master_ipv4_cidr_block  = var.control_plane_cidr
  }
  master_authorized_networks_config {
    dynamic "cidr_blocks" {
      for_each = var.authorized_networks
      content {
        display_name = cidr_blocks.key
        cidr_block   = cidr_blocks.value
      }
    }
  }
  control_plane_endpoints_config {
    dns_endpoint_config {
      allow_external_traffic = var.dns_endpoint
    }
  }
  master_auth {
    client_certificate_config {
      issue_client_certificate = false
    }
  }
  enable_legacy_abac = false
  workload_identity_config {
    workload_pool = "${var.project}.svc.id.goog"
  }
  enable_shielded_nodes = true
  database_encryption {
    state    = "ENCRYPTED"
    key_name = var.etcd_key
  }
  node_pool_defaults {
    node_config_defaults {
      insecure_kubelet_readonly_port_enabled = "FALSE"
    }
  }
  release_channel {
    channel = "REGULAR"
  }
  maintenance_policy {
    recurring_window {
      start_time = "2026-01-05T${var.maintenance_start}:00Z"
      end_time   = timeadd("2026-01-05T${var.maintenance_start}:00Z", "6h")
      recurrence = "FREQ=WEEKLY;BYDAY=MO,TU,WE,TH"
    }
  }
  logging_config {
    enable_components = ["SYSTEM_COMPONENTS", "APISERVER", "SCHEDULER", "CONTROLLER_MANAGER", "WORKLOADS"]
  }
  monitoring_config {
    enable_components = ["SYSTEM_COMPONENTS", "APISERVER"]
    managed_prometheus {
      enabled = true
    }
  }
  addons_config {
    dns_cache_config {
      enabled = true
    }
    gce_persistent_disk_csi_driver_config {
      enabled = true
    }
  }
  lifecycle {
    ignore_changes = [node_config]
    precondition {
      condition     = !var.nightly || local.maintenance_minute >= 450 && local.maintenance_minute <= 1170
      error_message = "maintenance_start must be from 07:30 to 19:30. The nightly run starts at 01:30 UTC and takes up to six hours, during which GKE must not replace nodes."
    }
  }
}
locals {
  maintenance_minute = sum([for i, part in split(":", var.maintenance_start) : tonumber(part) * [60, 1][i]])
  pools = {
    vault = {
      machine = var.machine_type
      labels  = { dedicated = "vault" }
      taints  = ["vault"]
      disk    = { size = 40, type = "pd-balanced" }
    }
    services = {
      machine = "e2-standard-2"
      labels  = { "vaultproof.dev/role" = "services" }
      taints  = []
      disk    = { size = 50, type = "pd-standard" }
    }
  }
}
resource "google_container_node_pool" "pools" {
  for_each = local.pools
  project        = var.project
  name           = each.key
  cluster        = google_container_cluster.vault.id
  node_locations = var.zones
  node_count = 1
  node_config {
    machine_type    = each.value.machine
    image_type      = "COS_CONTAINERD"
    service_account = google_service_account.nodes.email
    oauth_scopes = ["https://www.googleapis.com/auth/cloud-platform"]
    labels       = each.value.labels
    disk_size_gb = each.value.disk.size
    disk_type    = each.value.disk.type
    dynamic "taint" {
      for_each = each.value.taints
      content {
        key    = "dedicated"
        value  = taint.value
        effect = "NO_SCHEDULE"
      }
    }
    workload_metadata_config {
      mode = "GKE_METADATA"
    }
    metadata = {
      disable-legacy-endpoints = "true"
    }
    shielded_instance_config {
      enable_secure_boot          = true
      enable_integrity_monitoring = true
    }
  }
  management {
    auto_repair  = true
    auto_upgrade = true
  }
  upgrade_settings {
    max_surge       = 1
    max_unavailable = 0
  }
}
locals {
  secrets = toset(concat(
    [for i in range(var.shares) : "${var.name}-unseal-share-${i}"],
    [for kind in ["root-token", "provisioner-token", "handover-token", "snapshot-token", "custody-proof"] : "${var.name}-${kind}"],
  ))
  claim = "projects/${data.google_project.this.number}/secrets/${var.name}-init-claim"
  pods  = "principal://iam.googleapis.com/projects/${data.google_project.this.number}/locations/global/workloadIdentityPools/${google_container_cluster.vault.workload_identity_config[0].workload_pool}/subject/ns"
  vault = "${local.pods}/${var.namespace}/sa/${var.service_account}"
}
resource "google_secret_manager_secret" "custody" {
  for_each = local.secrets
  project   = var.project
  secret_id = each.value
  labels    = { managed-by = "terraform", vault = var.name }
  replication {
    user_managed {
      replicas {
        location = var.region
      }
    }
  }
  deletion_protection = var.protected
  version_destroy_ttl = startswith(each.value, "${var.name}-unseal-share-") ? "${30 * 24 * 3600}s" : null
}
locals {
  made = formatdate("YYYYMMDDhhmmss", timestamp())
}
resource "google_project_iam_custom_role" "keeper" {
  project     = var.project
  role_id     = "${replace(var.name, "-", "_")}_keeper_${local.made}"
  title       = "Vault's bootstrap sidecar, on each of its secrets"
  description = "Reads, adds and disables versions. Cannot destroy them, delete a secret or change its IAM policy."
  permissions = [
    "secretmanager.secrets.get",
    "secretmanager.versions.access",
    "secretmanager.versions.add",
    "secretmanager.versions.disable",
    "secretmanager.versions.get",
    "secretmanager.versions.list",
  ]
  lifecycle {
    ignore_changes = [role_id]
  }
}
resource "google_secret_manager_secret_iam_member" "vault" {
  for_each = google_secret_manager_secret.custody
  project   = var.project
  secret_id = each.value.secret_id
  role      = google_project_iam_custom_role.keeper.id
  member    = local.vault
}
resource "google_project_iam_custom_role" "destroyer" {
  project     = var.project
  role_id     = "${replace(var.name, "-", "_")}_destroyer_${local.made}"
  title       = "Vault's bootstrap sidecar, on the root token"
  description = "Destroys versions."
  permissions = ["secretmanager.versions.destroy"]
  lifecycle {
    ignore_changes = [role_id]
  }
}
resource "google_secret_manager_secret_iam_member" "root" {
  project   = var.project
  secret_id = google_secret_manager_secret.custody["${var.name}-root-token"].secret_id
  role      = google_project_iam_custom_role.destroyer.id
  member    = local.vault
}
resource "google_project_iam_custom_role" "enabler" {
  project     = var.project
  role_id     = "${replace(var.name, "-", "_")}_enabler_${local.made}"
  title       = "Vault's bootstrap sidecar, on its handover token"
  description = "Enables versions."
  permissions = ["secretmanager.versions.enable"]
  lifecycle {
    ignore_changes = [role_id]
  }
}
resource "google_secret_manager_secret_iam_member" "handover" {
  project   = var.project
  secret_id = google_secret_manager_secret.custody["${var.name}-handover-token"].secret_id
  role      = google_project_iam_custom_role.enabler.id
  member    = local.vault
}
resource "google_project_iam_custom_role" "maker" {
  project     = var.project
  role_id     = "${replace(var.name, "-", "_")}_maker_${local.made}"
  title       = "Vault's bootstrap sidecar, on the project"
  description = "Creates secrets. The sidecar acquires the initialization lock by creating one."
  permissions = ["secretmanager.secrets.create"]
  lifecycle {
    ignore_changes = [role_id]
  }
}
resource "google_project_iam_member" "maker" {
  project = var.project
  role    = google_project_iam_custom_role.maker.id
  member  = local.vault
}
resource "google_project_iam_member" "claim" {
  project = var.project
  role    = google_project_iam_custom_role.keeper.id
  member  = local.vault
  condition {
    title      = "${var.name}-init-claim"
    expression = "resource.name == \"${local.claim}\" || resource.name.startsWith(\"${local.claim}/versions/\")"
  }
}
resource "google_secret_manager_secret_iam_member" "provisioner" {
  for_each = var.provisioner_readers
  project   = var.project
  secret_id = google_secret_manager_secret.custody["${var.name}-provisioner-token"].secret_id
  role      = "roles/secretmanager.secretAccessor"
  member    = each.value
}
resource "google_project_iam_member" "nightly" {
  count = var.nightly ? 1 : 0
  project = var.project
  role    = "roles/secretmanager.viewer"
  member  = "${local.pods}/vaultproof-system/sa/vaultproof-runner"
}
resource "google_secret_manager_secret_iam_member" "nightly" {
  count = var.nightly ? 1 : 0
  project   = var.project
  secret_id = google_secret_manager_secret.custody["${var.name}-provisioner-token"].secret_id
  role      = "roles/secretmanager.secretAccessor"
  member    = "${local.pods}/vaultproof-system/sa/vaultproof-runner"
}
resource "google_project_iam_audit_config" "secrets" {
  for_each = toset(["secretmanager.googleapis.com", "container.googleapis.com"])
  project = var.project
  service = each.value
  dynamic "audit_log_config" {
    for_each = ["ADMIN_READ", "DATA_READ", "DATA_WRITE"]
    content {
      log_type = audit_log_config.value
    }
  }
}
locals {
  test_namespace = "${var.namespace}-test"
  test_prefix = "${var.name}_test"
  test_vault  = "${local.pods}/${local.test_namespace}/sa/vault"
  test_only   = "resource.name.startsWith(\"projects/${data.google_project.this.number}/secrets/${local.test_prefix}-\")"
  test_roles = {
    keeper    = google_project_iam_custom_role.keeper.id
    enabler   = google_project_iam_custom_role.enabler.id
    destroyer = google_project_iam_custom_role.destroyer.id
  }
}
resource "google_project_iam_member" "test_maker" {
  count = var.tests ? 1 : 0
  project = var.project
  role    = google_project_iam_custom_role.maker.id
  member  = local.test_vault
}
resource "google_project_iam_member" "test_vault" {
  for_each = { for name, role in local.test_roles : name => role if var.tests }
  project = var.project
  role    = each.value
  member  = local.test_vault
  condition {
    title      = local.test_prefix
    expression = local.test_only
  }
}
resource "google_project_iam_member" "test_runner" {
  for_each = var.test_runners
  project = var.project
  role    = "roles/secretmanager.admin"
  member  = each.value
  condition {
    title      = local.test_prefix
    expression = local.test_only
  }
}
resource "google_project_iam_member" "test_viewer" {
  for_each = {
    for pair in setproduct(var.test_runners, ["roles/secretmanager.viewer", "roles/browser", "roles/iam.roleViewer"]) :
    join(" ", pair) => pair
  }
  project = var.project
  role    = each.value[1]
  member  = each.value[0]
}
locals {
  private_addresses = ["199.36.153.8", "199.36.153.9", "199.36.153.10", "199.36.153.11"]
  private_names = {
    "private.googleapis.com." = { type = "A", data = local.private_addresses }
    "*.googleapis.com."       = { type = "CNAME", data = ["private.googleapis.com."] }
  }
}
resource "google_dns_managed_zone" "googleapis" {
  count = var.private_names ? 1 : 0
  project     = var.project
  name        = "${var.name}-googleapis"
  dns_name    = "googleapis.com."
  description = "Resolves Google APIs to their private addresses"
  visibility  = "private"
  private_visibility_config {
    networks {
      network_url = strcontains(var.network, "/") ? var.network : "projects/${var.project}/global/networks/${var.network}"
    }
  }
}
resource "google_dns_record_set" "googleapis" {
  for_each = var.private_names ? local.private_names : {}
  project      = var.project
  managed_zone = google_dns_managed_zone.googleapis[0].name
  name         = each.key
  type         = each.value.type
  ttl          = 300
  rrdatas      = each.value.data
}
resource "google_storage_bucket" "snapshots" {
  project  = var.project
  name     = "${var.project}-${var.name}-snapshots"
  location = var.region
  uniform_bucket_level_access = true
  public_access_prevention    = "enforced"
  soft_delete_policy {
    retention_duration_seconds = 30 * 24 * 3600
  }
  force_destroy = !var.protected
}
resource "google_storage_bucket_iam_member" "snapshots" {
  bucket = google_storage_bucket.snapshots.name
  role   = "roles/storage.objectUser"
  member = local.vault
}
