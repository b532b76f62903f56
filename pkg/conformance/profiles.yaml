# The checks that each profile requires, as globs over check IDs; ! excludes. A required check that does not
# pass prevents certification.
#
# smoke injects no fault and evaluates no timings, which a busy machine would distort. Its checks are therefore
# listed by ID: add a new one only if it injects no fault and is quick.
smoke: [
  BOOT-01, BOOT-04, BOOT-06, BOOT-07, BOOT-08, BOOT-09, BOOT-11, BOOT-12, BOOT-13,
  ACT-01, ACT-02, ACT-03,
  TLS-01, TLS-02, TLS-03, TLS-04, TLS-05, TLS-06, TLS-07, TLS-08, TLS-09, TLS-11, TLS-12,
  ISO-01, ISO-02, ISO-03, ISO-04, ISO-05, ISO-06, ISO-07, ISO-08, ISO-09, ISO-10, ISO-11, ISO-12,
  OPS-02, OPS-03, OPS-05, OPS-06, OPS-07, OPS-08,
  OPS-09, OPS-10, OPS-11, OPS-12, OPS-13, OPS-15, OPS-16, OPS-17, OPS-18, OPS-19, OPS-20, OPS-21, OPS-22,
  OPS-23, OPS-24, OPS-25, OPS-26, OPS-27, OPS-28, OPS-29, OPS-30, OPS-31, OPS-32, OPS-33, OPS-34, OPS-35, OPS-36,
]
# quick is a first verdict with faults: the checks that take seconds, the restart gates and one rehearsal, and then a
# kill, a drain and a partition of the active pod, once each.
quick: [
  BOOT-01, BOOT-06, BOOT-07, BOOT-08, BOOT-09, BOOT-11, BOOT-12, BOOT-13,
  TLS-01, TLS-02, TLS-03, TLS-05, TLS-06, TLS-07, TLS-09, TLS-11, TLS-12,
  ISO-01, ISO-02, ISO-03, ISO-04, ISO-07, ISO-08, ISO-10, ISO-11, ISO-12,
  OPS-02, OPS-03, OPS-06, OPS-07, OPS-08, OPS-09, OPS-10, OPS-11, OPS-12, OPS-13, OPS-15, OPS-16, OPS-17, OPS-18, OPS-19,
  OPS-20, OPS-21, OPS-22, OPS-23, OPS-24, OPS-25, OPS-26, OPS-27, OPS-28, OPS-29, OPS-30, OPS-31, OPS-32, OPS-33, OPS-34,
  OPS-35, OPS-36,
  REH-01, ACT-01, ACT-02, ACT-03, ACT-04, ACT-11, RES-02, RES-03, RES-05, RES-10,
]
# audit only reads, and its clients refuse to write. Profiles, in profiles.go, adds every read-only check that does not
# need the key store. BOOT-08 is listed because other profiles may generate a root token for it. Like smoke, audit
# leaves the TTL of other tokens to the owner (OPS-14).
audit: [BOOT-08, "!OPS-14"]
# The random walk (RES-13) is for nightly runs, because it lasts as long as --walk specifies. Tenants under
# faults (TEN-11) need more than two cores: on two, the load in a partitioned zone does not recover, so the check
# would measure the machine. The profile tenancy includes it.
certify: ["*", "!RES-13", "!TEN-11"]
# Faults run only after their rehearsal (REH-*), so a profile with faults also requires the rehearsal.
resilience: [ACT-*, REH-*, RES-*]
# resilience for an existing cluster, where a run cannot power off nodes (RES-04, ACT-06, ACT-12), break the key
# store (RES-09) or replace a volume (REH-02), and may have no token for a step-down (REH-03). Those checks are
# excluded, because a skipped check prevents certification.
cluster: &cluster [ACT-*, REH-01, RES-*, "!RES-04", "!RES-09", "!ACT-06", "!ACT-12"]
# certify for a Vault without the vaultproof sidecar. It excludes tenants, and the checks of the sidecar, its key
# store and metrics, and the kind nodes. It replaces no volume (REH-02), needs no token for a step-down (REH-03),
# and leaves the TTL of other tokens to the owner (OPS-14).
any: &any ["*", "!BOOT-0[2-7]", "!BOOT-1?", "!TEN-*", "!REH-02", "!REH-03", "!OPS-01", "!OPS-03", "!OPS-04", "!OPS-14", "!TLS-10", "!TLS-11", "!ISO-10", "!ACT-06", "!ACT-09", "!ACT-12", "!RES-04", "!RES-09", "!RES-12", "!RES-13"]
# For clusters that admit no privileged pod, and therefore no Chaos Mesh. Profiles, in profiles.go, removes every
# check whose Uses has either, which leaves the faults that the Kubernetes API can inject: deleted pods, drained nodes.
cluster-unprivileged: *cluster
unprivileged: *any
# Only the guarantees for tenants. It requires a tenant cluster (--tenant-kubeconfig) and Terraform.
tenancy: [TEN-*]
# certify for a Vault whose tenant clusters are not available.
vault: ["*", "!RES-13", "!TEN-*"]
# Does this Vault survive? For any Vault, hardened or not: standby restarts, faults, routing and acknowledged
# writes. Faults that the cluster cannot inject are left out, and the verdict lists them.
failover: [
  OPS-19, OPS-21, REH-01, REH-04, REH-05, REH-06,
  ACT-01, ACT-02, ACT-03, ACT-04, ACT-05, ACT-06, ACT-07, ACT-08,
  RES-01, RES-02, RES-03, RES-04, RES-05, RES-06, RES-07, RES-08, RES-10, RES-11, RES-14, RES-15, RES-16,
]
