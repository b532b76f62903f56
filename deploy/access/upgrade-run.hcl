# For `vaultproof upgrade run`, with base.hcl, upgrade-check.hcl and load.hcl.
path "sys/storage/raft/snapshot" { capabilities = ["read"] }
path "sys/storage/raft/autopilot/configuration" { capabilities = ["read"] }
path "sys/version-history" { capabilities = ["list"] }

