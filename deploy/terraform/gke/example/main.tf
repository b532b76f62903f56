resource "google_project_service" "needed" {
  for_each = toset([
    "artifactregistry.googleapis.com",
    "cloudkms.googleapis.com",
    "cloudresourcemanager.googleapis.com",
    "compute.googleapis.com",
    "container.googleapis.com",
    "dns.googleapis.com",
    "iam.googleapis.com",
    "logging.googleapis.com",
    "secretmanager.googleapis.com",
    "storage.googleapis.com",
  ])

  project = var.project
  service = each.value
  # Other workloads may use the API too.
  disable_on_destroy = false
}

locals {
  # The project ID, available once the APIs are enabled. With depends_on, any change to the list
  # would make the module reread the project and recreate Vault's IAM bindings.
  project = one(distinct([for service in google_project_service.needed : service.project]))
}

data "google_project" "this" {
  project_id = var.project
}

data "google_compute_zones" "all" {
  project = var.project
  region  = var.region
}

# Vault's volumes stay in the zones of the first apply. A zone that Google adds later may sort
# before them, and must not move a node away from its volume.
resource "terraform_data" "zones" {
  triggers_replace = var.region
  # Some regions also have special-purpose zones, such as us-central1-ai1a.
  input = slice(sort([for zone in data.google_compute_zones.all.names : zone if can(regex("^${var.region}-[a-z]$", zone))]), 0, 3)

  lifecycle {
    ignore_changes = [input]
  }
}

module "gke" {
  source = "../"

  project = local.project
  name    = var.name
  region  = var.region
  zones   = terraform_data.zones.input # and not its output, which the first plan does not know

  network            = google_compute_network.vault.name
  subnetwork         = google_compute_subnetwork.nodes.name
  pod_range          = "pods"
  service_range      = "services"
  control_plane_cidr = "172.16.0.0/28"
  # Allow access only through the DNS endpoint.
  dns_endpoint = true

  # Depend on the IAM grant, not the key: GKE tests the key when it creates the cluster.
  etcd_key = google_kms_crypto_key_iam_member.gke.crypto_key_id

  seal                   = var.seal
  seal_key_location      = var.seal_key_location
  seal_key_rotation_days = var.seal_key_rotation_days
  secret_replica_regions = var.secret_replica_regions
  snapshot_location      = var.snapshot_location

  revoke_recovery_key_access = var.revoke_recovery_key_access

  nightly      = var.nightly
  tests        = true
  test_runners = var.test_runners
  protected    = var.protected
}

# Mirror of the images, under their original names.
resource "google_artifact_registry_repository" "images" {
  project       = local.project
  location      = var.region
  repository_id = var.name
  format        = "DOCKER"
  description   = "Images for cluster ${var.name}"
}

# A restore in another region must not need the first region's registry.
resource "google_artifact_registry_repository" "replica" {
  for_each = setsubtract(var.secret_replica_regions, [var.region])

  project       = local.project
  location      = each.value
  repository_id = var.name
  format        = "DOCKER"
  description   = "Images for a restore of cluster ${var.name}"
}
