package conformance

// Profile is a set of built-in profiles, for [Check].Profiles and NotIn. Combine them with |.
type Profile uint16

const (
	// ProfileSmoke is for fast checks that inject no fault and evaluate no timings. It has no check by default.
	ProfileSmoke Profile = 1 << iota
	// ProfileQuick has the checks that take seconds, the gates and three faults. It has no check by default.
	ProfileQuick
	// ProfileFailover tests whether any Vault, hardened or not, survives restarts and faults. It has no check by default.
	ProfileFailover
	// ProfileAudit only reads. By default it has every ReadOnly check without NeedBootstrap.
	ProfileAudit
	// ProfileCertify has every check by default. The profile vault is the same without the TEN checks.
	ProfileCertify
	// ProfileAny is for a Vault without the vaultproof sidecar, tenants or kind nodes. It has a new check by default.
	// The profile unprivileged is the same without the checks that use ChaosMesh or PrivilegedPods.
	ProfileAny
	// ProfileResilience has the ACT, REH and RES checks by default.
	ProfileResilience
	// ProfileCluster is for an existing cluster, where a run cannot power off nodes or break the key store. It has the
	// ACT and RES checks by default. The profile cluster-unprivileged is derived from it.
	ProfileCluster
	// ProfileTenancy has the TEN checks by default.
	ProfileTenancy
)
