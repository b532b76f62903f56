# The Vault policy for `vaultproof audit`. It reads configuration and metadata, and no secret.
# Vault requires "update" for lookups, because they are POST requests. They change nothing.
# OpenBao 2.6 matches the listing of "role/" with the rule for "role/+", so both rules have "list".

# Cluster state and server configuration
path "sys/metrics" { capabilities = ["read"] }
path "sys/ha-status" { capabilities = ["read"] }
path "sys/license/status" { capabilities = ["read"] }
path "sys/config/state/sanitized" { capabilities = ["read"] }
path "sys/storage/raft/configuration" { capabilities = ["read"] }
path "sys/storage/raft/autopilot/state" { capabilities = ["read"] }
path "sys/storage/raft/snapshot-auto/config" { capabilities = ["list", "sudo"] }
path "sys/storage/raft/snapshot-auto/status/+" { capabilities = ["read"] }
path "sys/key-status" { capabilities = ["read", "sudo"] }
path "sys/quotas/lease-count" { capabilities = ["list"] }
path "sys/quotas/lease-count/+" { capabilities = ["read", "list"] }
path "sys/audit" { capabilities = ["read", "sudo"] }
path "sys/namespaces" { capabilities = ["list"] }
path "sys/mounts" { capabilities = ["read"] }
path "sys/mounts/auth/token/tune" { capabilities = ["read", "sudo"] }
path "sys/plugins/catalog" { capabilities = ["read"] }
path "sys/plugins/catalog/*" { capabilities = ["read", "sudo"] }

# Tokens and leases
path "auth/token/lookup-self" { capabilities = ["read"] }
path "auth/token/accessors" { capabilities = ["list", "sudo"] }
path "auth/token/lookup-accessor" { capabilities = ["update"] }
path "sys/leases" { capabilities = ["read", "sudo"] }
path "sys/leases/count" { capabilities = ["read"] }
path "sys/leases/lookup" { capabilities = ["update"] }
path "sys/leases/lookup/*" { capabilities = ["list", "sudo"] }

# Auth methods, roles and policies
path "sys/auth" { capabilities = ["read"] }
path "auth/+/config" { capabilities = ["read"] }
path "auth/+/role" { capabilities = ["list"] }
path "auth/+/role/+" { capabilities = ["read", "list"] }
path "auth/+/role/+/secret-id" { capabilities = ["list"] } # accessors only
path "auth/+/role/+/secret-id-accessor/lookup" { capabilities = ["update"] }
path "auth/+/certs" { capabilities = ["list"] }
path "auth/+/certs/+" { capabilities = ["read", "list"] }
path "sys/policies/acl/*" { capabilities = ["read"] }

# The same for mounts at a path with two segments, such as auth/kubernetes/prod. "role/*" would be shorter, but would
# also expose the role ID of every AppRole.
path "auth/+/+/config" { capabilities = ["read"] }
path "auth/+/+/role" { capabilities = ["list"] }
path "auth/+/+/role/+" { capabilities = ["read", "list"] }
path "auth/+/+/role/+/secret-id" { capabilities = ["list"] }
path "auth/+/+/role/+/secret-id-accessor/lookup" { capabilities = ["update"] }
path "auth/+/+/certs" { capabilities = ["list"] }
path "auth/+/+/certs/+" { capabilities = ["read", "list"] }

# PKI roles, issuer settings and the serial numbers of stored certificates.
# Repeat these lines for each PKI mount: a wildcard would also match secrets in KV mounts.
path "pki/roles" { capabilities = ["list"] }
path "pki/roles/+" { capabilities = ["read", "list"] }
path "pki/issuer/+" { capabilities = ["read"] }
path "pki/certs" { capabilities = ["list"] }
path "pki/config/crl" { capabilities = ["read"] }
path "pki/config/auto-tidy" { capabilities = ["read"] }
