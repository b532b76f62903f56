# One Vault tenant: Kubernetes auth for its cluster, policies, secrets engines and, optionally,
# dynamic PostgreSQL credentials. The provisioner policy requires every name to start with
# "tenant-<name>".
#
# To apply it manually, read the provisioner token from Secret Manager into the environment:
#
#   export VAULT_ADDR=https://vault.example.com VAULT_CACERT=vault-ca.crt
#   export VAULT_TOKEN="$(../provisioner-token)"
#   terraform init && terraform apply -var-file=a.tfvars
#
# There is no provider block. The address and token come from the environment, so they never reach
# the state, the plan or this directory, and a caller can use the module more than once.
#
# With every provider version, the state contains no secrets:
# - Logins are reviewed with the client's own token, so there is no reviewer JWT.
# - The database owner sets the password outside Terraform (database.tf).
# - Vault creates the transit key on first use.
#
# Older providers have no write-only arguments and would store any secret in the state. Current ones
# have data_json_wo, but using it would break the older ones. All versions log their tokens with
# TF_LOG=DEBUG, so do not set it.
terraform {
  # The tests need mock providers: Terraform 1.7 or OpenTofu 1.8.
  required_version = ">= 1.5.0"

  required_providers {
    vault = {
      source = "hashicorp/vault"
      # The module uses only features common to 1.9.0 and current versions: four unchanged native
      # resources, and the generic endpoint for the rest. In 1.9.0, the native resources for
      # Kubernetes roles and configuration do not detect drift.
      version = ">= 1.9.0, < 6"
    }
  }
}
