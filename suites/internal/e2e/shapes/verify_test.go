package shapes

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// verify compares the result of a run with what the row expects.
func (r row) verify(got *report.Report, exitCode int) error {
	evaluated := report.Report{Checks: slices.DeleteFunc(slices.Clone(got.Checks), func(c report.Check) bool {
		return slices.Contains(strings.Fields(r.unevaluated), c.ID)
	})}
	problems := []error{expect.VerifyOnly(&evaluated, r.results()...)}
	problem := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }

	verdict, code := report.Certified, 0
	if len(r.findings) > 0 || r.routing == report.Violated {
		verdict, code = report.NotCertified, 1
	} else if r.checks != "" {
		verdict = expect.VerdictOfSelection(got)
		code = report.ExitCode(verdict)
	} else if !r.full && slices.ContainsFunc(got.LeftOut, func(l report.LeftOut) bool { return l.Required }) {
		verdict = report.VerdictPassed // its roles omit Chaos Mesh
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
	if r.manual() && len(got.Conditions) == 0 {
		problem("the verdict has no condition, although the run unsealed the pods")
	}

	if routing := promiseOf(got, report.Routing); r.routing != "" && routing.Status != r.routing {
		problem("routing is %s, want %s", routing, r.routing)
	}

	hasFaults := r.checks == "" || strings.Contains(r.checks, "RES-")
	if hasFaults && !slices.ContainsFunc(got.Faults, func(f report.Fault) bool { return measured(f) && f.OutageMS > 0 }) {
		problem("no witnessed fault has a measured outage")
	}
	for _, fault := range got.Faults {
		if fault.AckedWritesLost > 0 {
			problem("%s lost %d acknowledged writes", fault.ID, fault.AckedWritesLost)
		}
	}
	return errors.Join(problems...)
}

func promiseOf(r *report.Report, name report.PromiseName) report.Promise {
	for _, p := range r.Promises {
		if p.Name == name {
			return p
		}
	}
	return report.Promise{}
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

func TestVerifyRejects(t *testing.T) {
	manual := row{shape: shape.Shape{Unsealer: shape.Manual}}
	certified := func() *report.Report {
		return &report.Report{
			Verdict: report.Certified, Conditions: []string{"unsealed by the run"},
			Faults: []report.Fault{{Witness: "new UID", OutageMS: 900}},
		}
	}
	if err := manual.verify(certified(), 0); err != nil {
		t.Fatal(err)
	}
	if manual.verify(certified(), 2) == nil {
		t.Error("a wrong exit code was accepted")
	}
	if (row{routing: report.Held}).verify(certified(), 0) == nil {
		t.Error("a report without the routing promise was accepted")
	}
	for name, change := range map[string]func(*report.Report){
		"another verdict": func(r *report.Report) { r.Verdict = report.VerdictPassed },
		"another version": func(r *report.Report) { r.Target.VaultVersion = "1.21.1" },
		"no condition":    func(r *report.Report) { r.Conditions = nil },
		"a false alarm":   func(r *report.Report) { r.Checks = []report.Check{{Level: report.Must, Status: report.Failed}} },
		"no witness":      func(r *report.Report) { r.Faults[0].Witness = "" },
		"a lost write":    func(r *report.Report) { r.Faults[0].AckedWritesLost = 1 },
	} {
		got := certified()
		change(got)
		if manual.verify(got, 0) == nil {
			t.Errorf("a report with %s was accepted", name)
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
