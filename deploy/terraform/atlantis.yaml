# The tenants that Atlantis applies. Copy this file to the root of the repository that contains
# tenants/<name>.tfvars and these modules under deploy/terraform, and add one project per tenant.
#
# Atlantis reads this file from the pull request, before any review. The workflow that reads the
# provisioner token is therefore in the server's configuration, atlantis-server.yaml.
#
# The admin module has no project here: the provisioner token cannot access its path, so an admin
# applies it manually.
version: 3

# Plan tenants concurrently.
parallel_plan: true
parallel_apply: true
# Otherwise a failed apply could go unnoticed after the merge.
automerge: false

projects:
  - name: tenant-example
    dir: deploy/terraform/tenant
    # One state per tenant, so that a mistake in one cannot affect another.
    workspace: example
    autoplan:
      # A plan requires an approval. Comment `atlantis plan` once the pull request has one.
      enabled: false
      when_modified: ["*.tf", "../../../tenants/example.tfvars"]
