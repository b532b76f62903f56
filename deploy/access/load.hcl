# For the commands that send a test load, with base.hcl. They create their own mounts, and a token that can use only
# those. Vault cannot limit the text of a policy, so the holder could grant itself more: use a short-lived token.
path "sys/mounts/vaultproof-probe*" { capabilities = ["create", "update", "delete"] }
path "sys/policies/acl/vaultproof-probe*" { capabilities = ["create", "read", "update", "delete"] }
path "auth/token/roles/vaultproof-probe*" { capabilities = ["create", "read", "update", "delete"] }
path "auth/token/create/vaultproof-probe*" { capabilities = ["update"] }

