package timeline

// The kinds of events from which the fix of a violation is derived. They change no result, and older records lack them.
const (
	// Exit is the end of a Vault container in a pod that is not being deleted. Subject is the pod, Value one of the
	// causes below or empty if it is unknown, and Detail the container ID.
	Exit Kind = "exit"
	// Setting is a part of Vault's configuration at the start of the run. Subject is one of the Setting constants. A
	// setting that could not be read has no event.
	Setting Kind = "setting"
	// Selector is the part of a Service's selector that some Vault pods did not match at the start of the run, without
	// the active label. Subject is the Service, Value the labels, and Detail the pods that match, joined by commas.
	Selector Kind = "selector"
)

// The causes of an Exit.
const (
	LivenessProbe = "liveness probe"
	StartupProbe  = "startup probe"
	OOMKill       = "OOM kill"
)

// The subjects of Setting. An empty Value means that Vault does not have the setting.
const (
	// SettingRetryJoin has the hosts in Raft's retry_join blocks, or "auto_join", joined by commas.
	SettingRetryJoin = "retry-join"
	// SettingDataClaim has the name of the volume with Vault's data, if that is a PVC.
	SettingDataClaim = "data-claim"
	// SettingProbes has the readiness and liveness probes of the Vault container, joined by commas.
	SettingProbes = "probes"
	// SettingUnsealerNode is recorded if the unsealer does not survive the drain or loss of its node. It has that node,
	// or is empty if the node is unknown. Detail names the unsealer.
	SettingUnsealerNode = "unsealer-node"
)

// SettingOf returns the value of a setting, and whether the record has it.
func SettingOf(events []Event, name string) (value string, known bool) {
	for _, e := range events {
		if e.Kind == Setting && e.Subject == name {
			return e.Value, true
		}
	}
	return "", false
}
