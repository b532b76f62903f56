# The configuration of the Atlantis server that applies the tenants in atlantis.yaml:
#
#   atlantis server --repo-config=atlantis-server.yaml --repo-allowlist=github.com/EXAMPLE/tenants
#
# Even a plan runs the pull request's code with the server's identity, which can read the
# provisioner token. To keep the token from unreviewed code:
# - Run Atlantis 0.47.1 or later (GHSA-rjh2-4xgw-p2hj).
# - Use this server for no other repository, and do not add `state` to --allow-commands: that
#   command has no requirements.
# - Protect the main branch: require a review, and dismiss approvals when a commit is pushed. On
#   GitHub, `approved` accepts any reader's approval, even of an earlier commit; `mergeable`
#   enforces the branch's rules. Do not require Atlantis's own status checks, or no plan can start.
#
# No Vault token is stored in the repository or in Atlantis's configuration, disk or log:
# - Atlantis runs as a dedicated Google service account through Workload Identity. That account can
#   only read the provisioner token (provisioner_readers in the gke module) and write objects in the
#   state bucket.
# - `env` reads the token at the start of a plan or apply. Atlantis passes it to the steps of that
#   run, and does not print it or write it to a file.
# - The provider calls Vault with a ten-minute child token. The bootstrap sidecar rotates the
#   provisioner token, and the next run reads the new one.
# - Plan files contain no secrets (see the tenant module), so Atlantis can keep them on disk.
#
# Trust anyone who can approve here as you would a Vault admin. The provisioner token cannot access
# storage, seals, keys or audit devices, but it writes policies and auth roles, so it can create one
# that grants full access. Vault's audit log records such a change.
repos:
  - id: github.com/EXAMPLE/tenants
    # A pull request to an unprotected branch would be mergeable without a review.
    branch: /^main$/
    plan_requirements: [approved, mergeable]
    apply_requirements: [approved, mergeable, undiverged]
    import_requirements: [approved, mergeable, undiverged]
    workflow: tenant
    allowed_overrides: []
    allow_custom_workflows: false

workflows:
  tenant:
    plan:
      steps:
        - &address
          env:
            name: VAULT_ADDR
            value: https://vault.example.com
        - &authority
          env:
            name: VAULT_CACERT
            value: /etc/vault/ca.crt
        # Never set TF_LOG here: it makes the provider log its tokens.
        # Install the script provisioner-token in the server's image. It reads the token by version number.
        - &token
          env:
            name: VAULT_TOKEN
            command: /usr/local/bin/provisioner-token vault-provisioner-token
        - &life
          env:
            name: TERRAFORM_VAULT_MAX_TTL
            value: "600"
        # Without a backend, the state would be in the working copy, which Atlantis deletes with the
        # pull request. The modules define no backend because they are also applied from elsewhere.
        - run: printf 'terraform {\n  backend "gcs" {}\n}\n' > backend.tf
        # The bucket needs object versioning. Each workspace has its own state file.
        - init:
            extra_args: ["-backend-config=bucket=example-terraform-state", "-backend-config=prefix=vault/tenants"]
        # Atlantis substitutes the workspace name.
        - plan:
            extra_args: ["-var-file=../../../tenants/$WORKSPACE.tfvars", "-lock-timeout=60s"]
    apply:
      steps:
        - *address
        - *authority
        - *token
        - *life
        # Apply exactly the plan that was reviewed.
        - apply:
            extra_args: ["-lock-timeout=60s"]
