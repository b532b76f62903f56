package conformance

// Capabilities is a set of cluster capabilities that a check requires in addition to the Kubernetes API. Combine them
// with |.
type Capabilities uint8

const (
	// ChaosMesh partitions networks and stops processes.
	ChaosMesh Capabilities = 1 << iota
	// KindCluster is vaultproof's own kind cluster, where nodes can be powered off and no other client is affected.
	KindCluster
	// PrivilegedPods marks a check that uses Chaos Mesh or the host network for only a part, or has a weaker fallback.
	// The unprivileged profiles exclude it, and the failover profile still runs it.
	PrivilegedPods
	// LabImage is the image that runs disposable Vault servers in a pod.
	LabImage
	// CrashProofs are the crash test results of the sidecar's build; see Options.Proofs.
	CrashProofs
)
