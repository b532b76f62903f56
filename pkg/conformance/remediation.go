package conformance

// Risk ranks the findings of a report: the lowest value comes first.
type Risk int

const (
	// RiskData means that keys or data can be lost or disclosed.
	RiskData Risk = iota + 1
	// RiskOutage means that clients can be left without Vault.
	RiskOutage
	// RiskSafeguard means that a safeguard is missing.
	RiskSafeguard
)

// Remediation explains a failed check to the operator of the Vault.
type Remediation struct {
	// Risk ranks the finding. A finding without a Risk is listed after the others.
	Risk Risk
	// Problem is the headline of the finding. If it is empty, the report shows the start of the check's error.
	Problem string
	// Impact is what can happen if the problem is not fixed.
	Impact string
	// Fix describes how to fix the problem.
	Fix string
	// Example contains the manifest lines, configuration or commands of the fix. It is optional.
	Example string
}
