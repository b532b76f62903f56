package timeline

// The kinds of events that state what the promises of a run are evaluated against.
const (
	// Bound is how long a promised state may take to return. Subject is one of the Bound constants, and Value a duration.
	Bound Kind = "bound"
	// Service names a Service whose routing is evaluated. Subject is the Service, and Value ActiveOnly or AllPods.
	Service Kind = "service"
	// Process identifies the latest Vault container of a pod, on change only. Subject is the pod. Value is the container
	// ID, empty before its start, or unreachable if the pod does not exist. Detail is Exited, Terminating or empty.
	Process Kind = "process"
	// Suspended and Resumed enclose a fault that makes a promise impossible. Subject is the promise, and Value the fault.
	Suspended Kind = "suspended"
	Resumed   Kind = "resumed"
	// Unobserved is why the recorded states of the pods may be outdated. Value is empty once they are current again.
	Unobserved Kind = "unobserved"
	// Unverifiable means that the record cannot prove a promise. Subject is the promise, and Value the reason.
	Unverifiable Kind = "unverifiable"
	// End is the end of the record. Value is empty unless the run stopped early.
	End Kind = "end"
)

// The subjects of Bound.
const (
	// BoundWrongPod applies while a Service routes to a running pod that is not active.
	BoundWrongPod = "wrong-pod"
	// BoundFailedPod applies while it routes to a pod that does not respond.
	BoundFailedPod = "failed-pod"
	// BoundRecovery applies while it only lacks the active pod, and after a fault that suspended routing.
	BoundRecovery = "recovery"
	// BoundSealed applies while a pod is sealed, or its Vault fails to start.
	BoundSealed = "sealed"
)

// The values of Service.
const (
	ActiveOnly = "active-only"
	AllPods    = "all-pods"
)

// The details of Process.
const (
	Exited      = "exited"
	Terminating = "terminating"
)

// NotInitialized is the Detail of a Seal event for a pod that has no data yet, and therefore cannot be unsealed.
const NotInitialized = "not initialized"
