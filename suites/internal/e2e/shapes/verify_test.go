package shapes

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// verify compares the result of a run with what the row expects.
func (r row) verify(got *report.Report, exitCode int) error {
	var problems []error
	problem := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }

	verdict, code := report.Certified, 0
	if len(r.findings) > 0 {
		verdict, code = report.NotCertified, 1
	}
	if got.Verdict != verdict {
		problem("verdict %s, want %s: %s", got.Verdict, verdict, strings.Join(got.Reasons, "; "))
	}
	if exitCode != code {
		problem("exit code %d, want %d", exitCode, code)
	}
	if got.Target.VaultVersion != r.version {
		problem("Vault version %q, want %s", got.Target.VaultVersion, r.version)
	}
	if r.unseal && len(got.Conditions) == 0 {
		problem("the verdict has no condition, although the run unsealed the pods")
	}

	missing := maps.Clone(r.findings)
	for _, check := range got.Checks {
		if check.Outcome() != string(report.Failed) {
			continue
		}
		reason, expected := r.findings[check.ID]
		delete(missing, check.ID)
		if !expected {
			problem("unexpected finding %s: %s", check.ID, check.Reason)
		} else if !strings.Contains(check.Reason, reason) {
			problem("the reason of %s does not contain %q: %s", check.ID, reason, check.Reason)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(missing)) {
		problem("missing finding %s", id)
	}

	if !r.noOutage && !slices.ContainsFunc(got.Faults, func(f report.Fault) bool { return measured(f) && f.OutageMS > 0 }) {
		problem("no witnessed fault has a measured outage")
	}
	for _, fault := range got.Faults {
		if fault.AckedWritesLost > 0 {
			problem("%s lost %d acknowledged writes", fault.ID, fault.AckedWritesLost)
		}
	}
	return errors.Join(problems...)
}

func measured(f report.Fault) bool { return f.Witness != "" && f.Unjudged == "" }

// outages lists the longest measured outage of each check, such as "RES-01 2.1s".
func outages(r *report.Report) string {
	longest := map[string]float64{}
	for _, fault := range r.Faults {
		if measured(fault) {
			longest[fault.Check] = max(longest[fault.Check], fault.OutageMS)
		}
	}
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(longest)) {
		parts = append(parts, fmt.Sprintf("%s %.1fs", id, longest[id]/1000))
	}
	return strings.Join(parts, ", ")
}

func TestVerify(t *testing.T) {
	finding := func(r *report.Report) {
		r.Verdict, r.Checks = report.NotCertified, []report.Check{{ID: "OPS-19", Status: report.Failed, Reason: "manual unseal"}}
	}
	unchanged := func(*report.Report) {}
	for name, c := range map[string]struct {
		row      row
		change   func(*report.Report)
		exitCode int
		want     string
	}{
		"certified":        {change: unchanged},
		"expected finding": {row: row{findings: map[string]string{"OPS-19": "manual"}}, change: finding, exitCode: 1},
		"exit code":        {change: unchanged, exitCode: 2, want: "exit code 2"},
		"verdict":          {change: func(r *report.Report) { r.Verdict = report.VerdictInconclusive }, want: "verdict inconclusive"},
		"version":          {change: func(r *report.Report) { r.Target.VaultVersion = "1.21.1" }, want: "Vault version"},
		"condition":        {row: row{unseal: true}, change: unchanged, want: "no condition"},
		"false finding":    {change: finding, want: "unexpected finding OPS-19"},
		"missing finding":  {row: row{findings: map[string]string{"ACT-02": ""}}, change: finding, exitCode: 1, want: "missing finding ACT-02"},
		"wrong reason":     {row: row{findings: map[string]string{"OPS-19": "Secret"}}, change: finding, exitCode: 1, want: "does not contain"},
		"no witness":       {change: func(r *report.Report) { r.Faults[0].Witness = "" }, want: "no witnessed fault"},
		"lost write":       {change: func(r *report.Report) { r.Faults[0].AckedWritesLost = 1 }, want: "lost 1"},
	} {
		got := &report.Report{Verdict: report.Certified, Faults: []report.Fault{{Witness: "new UID", OutageMS: 900}}}
		c.change(got)
		err := c.row.verify(got, c.exitCode)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestOutages(t *testing.T) {
	got := outages(&report.Report{Faults: []report.Fault{
		{Check: "RES-02", Witness: "exit code", OutageMS: 7200},
		{Check: "RES-02", Witness: "exit code", OutageMS: 6000},
		{Check: "RES-01", Witness: "new UID"},
		{Check: "RES-03", OutageMS: 100},
	}})
	if want := "RES-01 0.0s, RES-02 7.2s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
