# For `vaultproof failover`, with base.hcl and load.hcl. `--test-logins` requires an admin token.

# With `--unseal` and one pod, verify the unseal keys by generating a root token. These rules grant no token without the
# keys, and Vault before 2.0 allows the requests to everyone.
path "sys/generate-root/attempt" { capabilities = ["read", "update", "delete"] }
path "sys/generate-root/update" { capabilities = ["update"] }

# Find the Kubernetes auth mounts that Vault's clients use.
path "auth/+/config" { capabilities = ["read"] }
path "auth/+/+/config" { capabilities = ["read"] }

# Verify before any restart that a pod could start Vault's plugins.
path "sys/plugins/catalog" { capabilities = ["read"] }
path "sys/plugins/catalog/*" { capabilities = ["read", "sudo"] }

# With more than three pods, verify that autopilot would not remove a pod during a fault.
path "sys/storage/raft/autopilot/configuration" { capabilities = ["read"] }
