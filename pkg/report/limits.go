package report

// Limits are the limits that apply in addition to a budget, in milliseconds. Each is 0 if it does not apply.
type Limits struct {
	// MedianBudgetMS limits the median outage. MedianNoiseMS is the margin above a built-in limit that counts as noise.
	MedianBudgetMS float64 `json:"medianBudgetMs,omitempty"`
	MedianNoiseMS  float64 `json:"medianNoiseMs,omitempty"`
	// InconclusiveMS is the margin above the budget in which an outage is inconclusive instead of a failure.
	InconclusiveMS float64 `json:"inconclusiveMs,omitempty"`
}

// suffix returns the text that follows the budget wherever it is printed.
func (l Limits) suffix() (text string) {
	if l.InconclusiveMS > 0 {
		text += ", inconclusive for " + span(l.InconclusiveMS) + " more"
	}
	if l.MedianBudgetMS > 0 {
		text += ", median " + span(l.MedianBudgetMS)
	}
	if l.MedianNoiseMS > 0 {
		text += " + " + span(l.MedianNoiseMS) + " noise"
	}
	return text
}

// budgetNote ends a progress line. It is empty without a budget.
func budgetNote(ms float64, l Limits) string {
	if ms <= 0 {
		return ""
	}
	return " (budget " + span(ms) + l.suffix() + ")"
}
