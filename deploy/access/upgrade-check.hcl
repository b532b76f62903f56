# For the check of `vaultproof gate`, with base.hcl. It changes nothing and reads no secret. For Vault namespaces, repeat
# these paths, sys/auth and sys/mounts with the prefix "+/", and with "+/+/" for nested ones.
path "sys/namespaces" { capabilities = ["list"] }
path "sys/policies/acl" { capabilities = ["list"] }
path "sys/policies/acl/*" { capabilities = ["read", "list"] }
path "identity/entity/id/*" { capabilities = ["read", "list"] }
path "identity/group/id/*" { capabilities = ["read", "list"] }
path "auth/+/role" { capabilities = ["list"] }
path "auth/+/role/+" { capabilities = ["read", "list"] }
path "auth/+/config" { capabilities = ["read"] }
path "auth/+/config/client" { capabilities = ["read"] }

# The same for mounts at a path with two segments, such as auth/kubernetes/prod.
path "auth/+/+/role" { capabilities = ["list"] }
path "auth/+/+/role/+" { capabilities = ["read", "list"] }
path "auth/+/+/config" { capabilities = ["read"] }
path "auth/+/+/config/client" { capabilities = ["read"] }

# Repeat these lines for each PKI and AWS secrets engine: a wildcard would also match secrets in KV mounts.
path "pki/config/acme" { capabilities = ["read"] }
path "aws/config/root" { capabilities = ["read"] }

