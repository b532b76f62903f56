# For the rehearsal of `vaultproof gate`, with base.hcl. A snapshot contains all of Vault's data, encrypted.
path "sys/storage/raft/snapshot" { capabilities = ["read"] }

# A temporary token with this policy is part of the snapshot, so that it is valid in the copies.
path "auth/token/create-orphan" { capabilities = ["update"] }
path "auth/token/revoke-self" { capabilities = ["update"] }

# Compare the copies with the original. In a KV version 1 mount, "+/metadata/*" also matches the secrets in a folder
# named metadata; if you have one, replace "+" with each version 2 mount. Add mounts whose path has several segments.
path "sys/policies/acl" { capabilities = ["list"] }
path "sys/policies/acl/*" { capabilities = ["read", "list"] }
path "identity/entity/id" { capabilities = ["list"] }
path "identity/group/id" { capabilities = ["list"] }
path "auth/token/accessors" { capabilities = ["list", "sudo"] }
path "auth/token/lookup-accessor" { capabilities = ["update"] }
path "sys/leases/lookup" { capabilities = ["update"] }
path "sys/leases/lookup/" { capabilities = ["list", "sudo"] }
path "sys/leases/lookup/*" { capabilities = ["list", "sudo"] }
path "+/metadata/*" { capabilities = ["read", "list"] }

# Optional: compare what existing tokens may do on both versions. The rehearsal sends these requests only to copies, and
# needs these rules only with auto-unseal and without recovery keys. Otherwise, each copy generates its own root token.
path "sys/capabilities-accessor" { capabilities = ["update"] }
path "identity/entity/id/*" { capabilities = ["read", "list"] }
path "identity/group/id/*" { capabilities = ["read", "list"] }

# Measure a leader change in a copy. The rehearsal sends these requests only to copies.
path "sys/step-down" { capabilities = ["update", "sudo"] }
path "cubbyhole/vaultproof" { capabilities = ["create", "update"] }

