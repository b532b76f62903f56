# A Go test deploys its own Vault next to the real one, and deletes its secrets when it ends. A
# secret's IAM bindings are deleted with it, so these are on the project, limited to a name prefix.
locals {
  test_namespace = "${var.namespace}-test"
  # var.name cannot contain an underscore, so this prefix never matches the secrets of a real Vault.
  test_prefix = "${var.name}_test"
  test_vault  = "${local.pods}/${local.test_namespace}/sa/vault"
  test_only   = "resource.name.startsWith(\"projects/${data.google_project.this.number}/secrets/${local.test_prefix}-\")"

  test_roles = {
    keeper    = google_project_iam_custom_role.keeper.id
    enabler   = google_project_iam_custom_role.enabler.id
    destroyer = google_project_iam_custom_role.destroyer.id
  }
}

# Google checks this permission on the project, so a name prefix cannot limit it.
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

# A test reads its Vault's keys to search for leaks, and deletes them.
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

# The checks list the secrets, and read their IAM policies and roles (BOOT-13). None of these roles
# allows reading a secret.
resource "google_project_iam_member" "test_viewer" {
  for_each = {
    for pair in setproduct(var.test_runners, ["roles/secretmanager.viewer", "roles/browser", "roles/iam.roleViewer"]) :
    join(" ", pair) => pair
  }

  project = var.project
  role    = each.value[1]
  member  = each.value[0]
}
