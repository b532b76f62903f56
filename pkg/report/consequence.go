package report

import "cmp"

// Consequence classifies the possible harm of a failure or a warning. Every output lists its findings in the order of
// the constants.
type Consequence string

// The consequences, from the most serious.
const (
	DataLoss         Consequence = "data"
	Outage           Consequence = "outage"
	Exposure         Consequence = "exposure"
	MissingSafeguard Consequence = "safeguard"
	// OtherConsequence applies to a check that declares no risk.
	OtherConsequence Consequence = "other"
)

// The values of [Advice.Rank].
const (
	rankData = iota + 1
	rankOutage
	rankSafeguard
	rankUnknown // of a check that declares no risk
)

var (
	consequences      = []Consequence{DataLoss, Outage, Exposure, MissingSafeguard, OtherConsequence}
	consequenceTitles = map[Consequence]string{
		DataLoss: "Data at risk", Outage: "Outage risk", Exposure: "Secrets at risk", MissingSafeguard: "Hardening",
	}
	// dataRiskByID has the checks whose category does not show whether they protect against loss or disclosure.
	dataRiskByID = map[string]Consequence{
		"BOOT-02": DataLoss, // the unseal keys are never stored
		"BOOT-03": DataLoss, // in the reports of earlier releases
		"BOOT-05": DataLoss,
		"BOOT-06": DataLoss, // a second initialization
		"OPS-35":  Exposure, // credentials outlive their leases
		"OPS-38":  Exposure, // no audit log
	}
)

// Title returns the heading for the findings with this consequence.
func (c Consequence) Title() string { return cmp.Or(consequenceTitles[c], "Other findings") }

// consequenceOf interprets the advice of a check, which may be nil. The stored rank is the same for the loss of data and
// for its disclosure, so the check decides between them.
func consequenceOf(c Check, advice *Advice) Consequence {
	switch rank := (Finding{Advice: advice}).Rank(); {
	case rank == rankData && c.Category() == Hardening:
		return cmp.Or(dataRiskByID[c.ID], Exposure)
	case rank == rankData:
		return cmp.Or(dataRiskByID[c.ID], DataLoss)
	case rank == rankOutage:
		return Outage
	case rank == rankSafeguard:
		return MissingSafeguard
	}
	return OtherConsequence
}
