package shapes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// hiddenStateChecks look for outages that have not happened yet: the next start, clients, expiry and keys.
var hiddenStateChecks = strings.Fields(`BOOT-08 ISO-11 ISO-12 OPS-15 OPS-16 OPS-18 OPS-22 OPS-23 OPS-24 OPS-25 OPS-26 OPS-27
	OPS-28 OPS-29 OPS-30 OPS-31 OPS-32 OPS-33 OPS-34 OPS-35 OPS-36 OPS-37 OPS-38`)

// warnings returns a part of the only warning of each of hiddenStateChecks that must have one. None of them may fail.
func (r row) warnings() map[string]string {
	warnings := map[string]string{"OPS-36": "no backup of this Vault was found"}
	if slices.Contains([]shape.Unsealer{shape.Sidecar, shape.CronJob, shape.PostStart}, r.shape.Unsealer) {
		warnings["ISO-11"] = "vault-keys contains a value with the format of an unseal key"
	}
	if strings.HasPrefix(r.version, "1.") {
		warnings["OPS-22"] = "no longer gets security fixes"
	}
	if r.shape.InitConfig {
		warnings["OPS-18"] = "only its template"
	}
	if r.shape.ManualJoin {
		warnings["OPS-26"] = "has no retry_join"
	}
	return warnings
}

// verifyHiddenState returns an error for each false alarm, missed warning and missing result.
func (r row) verifyHiddenState(got *report.Report) error {
	var problems []error
	problem := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	warnings := r.warnings()
	for _, id := range hiddenStateChecks {
		i := slices.IndexFunc(got.Checks, func(c report.Check) bool { return c.ID == id })
		if i < 0 {
			problem("the run has no result for %s", id)
			continue
		}
		c := got.Checks[i]
		if c.Status != report.Passed && c.Outcome() != report.NotApplicable {
			problem("%s is %s: %s", id, c.Outcome(), c.Reason)
		}
		switch text, warns := warnings[id]; {
		case warns && (len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], text)):
			problem("%s has the warnings %q, want one with %q", id, c.Warnings, text)
		case !warns && len(c.Warnings) > 0:
			problem("%s has the warnings %q, want none", id, c.Warnings)
		}
	}
	return errors.Join(problems...)
}

func TestVerifyHiddenState(t *testing.T) {
	r := rows[0]
	warnings := r.warnings()
	for want, change := range map[string]func(c map[string]*report.Check){
		"":                        func(map[string]*report.Check) {},
		"OPS-25 is failed":        func(c map[string]*report.Check) { c["OPS-25"].Status = report.Failed },
		"OPS-25 is inconclusive":  func(c map[string]*report.Check) { c["OPS-25"].Status = report.Inconclusive },
		"OPS-25 has the warnings": func(c map[string]*report.Check) { c["OPS-25"].Warnings = []string{"advice"} },
		"OPS-36 has the warnings": func(c map[string]*report.Check) { c["OPS-36"].Warnings = nil },
		"no result for OPS-25":    func(c map[string]*report.Check) { c["OPS-25"].ID = "OWN-01" },
	} {
		got, byID := &report.Report{Checks: make([]report.Check, len(hiddenStateChecks))}, map[string]*report.Check{}
		for i, id := range hiddenStateChecks {
			c := &got.Checks[i]
			c.ID, c.Status, byID[id] = id, report.Passed, c
			if text, warns := warnings[id]; warns {
				c.Warnings = []string{text}
			}
		}
		change(byID)
		if err := r.verifyHiddenState(got); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
