package report

import (
	"fmt"
	"strings"
)

// Coverage states how much of a large collection a check examined.
type Coverage struct {
	// What names the collection in the plural, such as "tokens".
	What    string `json:"what"`
	Checked int    `json:"checked"`
	Total   int    `json:"total"`
}

// String returns a phrase such as "1000 of 50000 tokens".
func (c Coverage) String() string { return fmt.Sprintf("%d of %d %s", c.Checked, c.Total, c.What) }

// Warning is one warning of a check.
type Warning struct {
	Check string `json:"check"`
	Text  string `json:"text"`
}

// Warnings returns the warnings of all checks, ordered by check.
func (r *Report) Warnings() []Warning {
	var all []Warning
	for _, c := range inOrder(r.Checks) {
		for _, text := range c.Warnings {
			all = append(all, Warning{c.ID, text})
		}
	}
	return all
}

// Sampled returns a phrase such as "sampled 1000 of 50000 tokens", or "" if the check examined everything.
func (c Check) Sampled() string {
	if len(c.Coverage) == 0 {
		return ""
	}
	return "sampled " + strings.Join(textsOf(c.Coverage, Coverage.String), ", ")
}

// Samples returns one phrase for each check that examined only a sample, such as "BOOT-08 sampled 1000 of 50000
// tokens".
func (r *Report) Samples() []string {
	var all []string
	for _, c := range inOrder(r.Checks) {
		if sampled := c.Sampled(); sampled != "" {
			all = append(all, c.ID+" "+sampled)
		}
	}
	return all
}
