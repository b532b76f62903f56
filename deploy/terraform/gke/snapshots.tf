locals {
  snapshot_location = coalesce(var.snapshot_location, var.region)
}

# The active pod's sidecar stores a Raft snapshot here every hour. Vault encrypts it; restoring it
# in any cluster (bootstrap restore) requires the unseal keys in Secret Manager, or the seal key.
resource "google_storage_bucket" "snapshots" {
  project  = var.project
  name     = "${var.project}-${var.name}-snapshots"
  location = local.snapshot_location

  uniform_bucket_level_access = true
  public_access_prevention    = "enforced"

  # The sidecar deletes old snapshots, and so could an attacker with its identity. Deleted objects
  # can be recovered for a month.
  soft_delete_policy {
    retention_duration_seconds = 30 * 24 * 3600
  }

  # A bucket that holds a snapshot is not deleted.
  force_destroy = !var.protected

  lifecycle {
    # The provider would delete the bucket to change its location. Fail the plan instead.
    ignore_changes = [location]

    postcondition {
      # Cloud Storage reports locations in uppercase.
      condition     = upper(self.location) == upper(local.snapshot_location)
      error_message = "Bucket ${self.name} is in ${self.location}. Its location cannot change without deleting the snapshots. Set snapshot_location = \"${self.location}\"."
    }
  }
}

resource "google_storage_bucket_iam_member" "snapshots" {
  bucket = google_storage_bucket.snapshots.name
  role   = "roles/storage.objectUser"
  member = local.vault
}
