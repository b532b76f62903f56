# The checks that each profile requires by default, as globs over check IDs; ! excludes. A single check joins or leaves
# a profile with Check.Profiles and Check.NotIn. The constants in profiles.go describe the profiles.
smoke: []
quick: []
audit: []
failover: []
certify: ["*"]
vault: ["*", "!TEN-*"]
# The BOOT checks from 10 to 19 are reserved for the vaultproof sidecar.
any: &any ["*", "!BOOT-1?", "!TEN-*"]
unprivileged: *any
# Faults run only after their rehearsal, so a profile with faults also requires a rehearsal.
resilience: [ACT-*, REH-*, RES-*]
cluster: &cluster [ACT-*, RES-*]
cluster-unprivileged: *cluster
tenancy: [TEN-*]
