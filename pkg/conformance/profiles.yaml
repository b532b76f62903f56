# Which checks a profile demands, as globs over check ids; ! leaves out. A check that is
# demanded and does not pass denies the certificate.
#
# smoke has no faults and judges no times, which a busy machine would spoil, so its checks
# are named: a new one joins when it is known to inject none and to be quick.
smoke: [
  BOOT-01, BOOT-04, BOOT-06, BOOT-07, BOOT-08, BOOT-09, BOOT-11, BOOT-12, BOOT-13,
  ACT-01, ACT-02, ACT-03,
  TLS-01, TLS-02, TLS-03, TLS-04, TLS-05, TLS-06, TLS-07, TLS-08, TLS-09, TLS-11, TLS-12,
  ISO-01, ISO-02, ISO-03, ISO-04, ISO-05, ISO-06, ISO-07, ISO-08, ISO-09, ISO-10,
  OPS-02, OPS-03, OPS-05, OPS-06, OPS-07, OPS-08,
  OPS-09, OPS-10, OPS-11, OPS-12, OPS-13, OPS-15, OPS-16, OPS-17, OPS-18, OPS-19, OPS-20, OPS-21, OPS-22,
]
# The random walk is for nightly runs: it takes as long as it is told to.
# Tenants under fire (TEN-11) need more than two cores: there a zone that is cut off keeps
# the load that is on it from recovering, so the check judges the machine. The profile tenancy has it.
certify: ["*", "!RES-13", "!TEN-11"]
# Faults come after their rehearsal (REH-*), so whoever demands the ones demands the other.
resilience: [ACT-*, REH-*, RES-*]
# resilience, for a cluster that exists: nobody turns its nodes off (RES-04, ACT-06, ACT-12), breaks
# its custody (RES-09), replaces a volume (REH-02) or need have a token for a step-down (REH-03), and a
# check that is skipped denies the certificate.
cluster: [ACT-*, REH-01, RES-*, "!RES-04", "!RES-09", "!ACT-06", "!ACT-12"]
# cluster, with the faults that the Kubernetes API alone can inject: for clusters without Chaos Mesh.
cluster-unprivileged: [ACT-*, REH-01, RES-*, "!ACT-05", "!ACT-06", "!ACT-07", "!ACT-08", "!ACT-09", "!ACT-10", "!ACT-12", "!RES-02", "!RES-04", "!RES-05", "!RES-06", "!RES-07", "!RES-09", "!RES-11", "!RES-12", "!RES-13", "!RES-16"]
# certify, for a Vault that our sidecar does not look after: without what is asked of the sidecar,
# of its custody and metrics, or of the nodes of our kind cluster, and without tenants. No volume of a
# stranger is replaced (REH-02), nor need there be a token for a step-down (REH-03), and how long other
# tokens live is up to the owner (OPS-14).
any: ["*", "!BOOT-0[2-7]", "!BOOT-1?", "!TEN-*", "!REH-02", "!REH-03", "!OPS-01", "!OPS-03", "!OPS-04", "!OPS-14", "!TLS-10", "!TLS-11", "!ISO-10", "!ACT-06", "!ACT-09", "!ACT-12", "!RES-04", "!RES-09", "!RES-12", "!RES-13"]
# What tenants are promised, without the rest of the certificate. It takes a tenant cluster
# (-tenant-kubeconfig) and Terraform.
tenancy: [TEN-*]
# certify, for a Vault whose tenants are not at hand.
vault: ["*", "!RES-13", "!TEN-*"]
# any, with the faults that the Kubernetes API alone can inject (pods deleted, nodes drained): for
# clusters that take no privileged pod, and so no Chaos Mesh.
unprivileged: ["*", "!BOOT-0[2-7]", "!BOOT-1?", "!TEN-*", "!REH-02", "!REH-03", "!OPS-01", "!OPS-03", "!OPS-04", "!OPS-14", "!TLS-10", "!TLS-11", "!ISO-10", "!ACT-05", "!ACT-06", "!ACT-07", "!ACT-08", "!ACT-09", "!ACT-10", "!ACT-12", "!RES-02", "!RES-04", "!RES-05", "!RES-06", "!RES-07", "!RES-09", "!RES-11", "!RES-12", "!RES-13", "!RES-16"]
# Does this Vault survive? For any Vault, hardened or not: restarts of standbys, faults, routing and
# acknowledged writes. Faults that the cluster lacks the means for are left out, and the verdict lists them.
failover: [
  OPS-19, OPS-21, REH-01, REH-04, REH-05, REH-06,
  ACT-01, ACT-02, ACT-03, ACT-04, ACT-05, ACT-06, ACT-07, ACT-08,
  RES-01, RES-02, RES-03, RES-04, RES-05, RES-06, RES-07, RES-08, RES-10, RES-11, RES-14, RES-15, RES-16,
]
