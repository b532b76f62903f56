package monitoring

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/testkit/testalerts"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// caseFiles maps each rule file to the file with its cases.
var caseFiles = map[string]string{RulesFile: "cases.yaml", NightlyRulesFile: "nightly-cases.yaml"}

// caseFile is described in cases.yaml.
type caseFile struct {
	Interval string
	Cases    []alertCase
}

type alertCase struct {
	Name, Alert, Fires string
	Series             map[string]string
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	text, err := FS.ReadFile(name)
	testutil.Must(t, err)
	return text
}

func parseCases(t *testing.T, text []byte) (file caseFile) {
	t.Helper()
	testutil.Must(t, yaml.UnmarshalStrict(text, &file))
	return file
}

func duration(t *testing.T, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(text)
	testutil.Must(t, err)
	return d
}

// covers returns an error unless every alert has a case that fires and one that does not, and every case has an alert.
func (f caseFile) covers(rules testalerts.Rules) error {
	var errs []error
	for _, r := range rules {
		for _, fires := range []bool{true, false} {
			if !slices.ContainsFunc(f.Cases, func(c alertCase) bool { return c.Alert == r.Alert && (c.Fires != "") == fires }) {
				errs = append(errs, fmt.Errorf("alert %s needs a case that fires, and one that does not", r.Alert))
			}
		}
	}
	for _, c := range f.Cases {
		if len(rules.Only(c.Alert)) == 0 {
			errs = append(errs, fmt.Errorf("case %q is for the unknown alert %s", c.Name, c.Alert))
		}
	}
	return errors.Join(errs...)
}

// test runs the cases of one rule.
func (f caseFile) test(t *testing.T, rule testalerts.Rule) error {
	every := duration(t, f.Interval)
	var scenarios []testalerts.Scenario
	for _, c := range f.Cases {
		if c.Alert != rule.Alert {
			continue
		}
		firedBy := map[time.Duration][]string{time.Duration(c.samples(t)-1) * every: nil}
		if c.Fires != "" {
			at := duration(t, c.Fires)
			firedBy = map[time.Duration][]string{at - every: nil, at: {c.Alert}}
		}
		scenarios = append(scenarios, testalerts.Scenario{Name: c.Name, Series: c.Series, Interval: every, FiredBy: firedBy})
	}
	return testalerts.Rules{rule}.Test(t, every, scenarios...)
}

// samples returns the length of the case's longest series.
func (c alertCase) samples(t *testing.T) (longest int) {
	for _, values := range c.Series {
		n := 0
		for item := range strings.FieldsSeq(values) {
			value, times, repeats := strings.Cut(item, "x")
			if repeats {
				more, err := strconv.Atoi(times)
				testutil.Must(t, err)
				n += more
			}
			if value != "_" || !repeats { // "1x4" has five samples, but "_x4" only four
				n++
			}
		}
		longest = max(longest, n)
	}
	return longest
}

func TestEveryAlertHasCases(t *testing.T) {
	for rules, cases := range caseFiles {
		NewWithT(t).Expect(parseCases(t, read(t, cases)).covers(testalerts.Parse(t, read(t, rules)))).To(Succeed(), cases)
	}
}

func TestPrometheusAcceptsTheRuleFiles(t *testing.T) {
	for name := range caseFiles {
		out, err := exec.CommandContext(t.Context(), testprogram.Promtool(t), "check", "rules", name).CombinedOutput()
		NewWithT(t).Expect(err).NotTo(HaveOccurred(), "%s", out)
	}
}

func TestEveryAlertFiresAsItsCasesExpect(t *testing.T) {
	for rules, cases := range caseFiles {
		file := parseCases(t, read(t, cases))
		for _, rule := range testalerts.Parse(t, read(t, rules)) {
			t.Run(rule.Alert, func(t *testing.T) {
				t.Parallel()
				NewWithT(t).Expect(file.test(t, rule)).To(Succeed())
			})
		}
	}
}

var down = testalerts.Rule{Alert: "Down", Expr: "x == 0", For: "30s"}

const downCases = `{interval: 15s, cases: [
  {name: goes, alert: Down, series: {x: 1x2 0x4}, fires: 1m15s},
  {name: stays, alert: Down, series: {x: 1x5 _x2 3x2}}]}`

func TestMissingCasesAreDetected(t *testing.T) {
	g, all := NewWithT(t), parseCases(t, []byte(downCases))
	g.Expect(all.covers(testalerts.Rules{down})).To(Succeed())
	for _, cases := range [][]alertCase{nil, all.Cases[:1], all.Cases[1:]} {
		g.Expect(caseFile{Cases: cases}.covers(testalerts.Rules{down})).To(MatchError(ContainSubstring("alert Down needs a case")))
	}
	g.Expect(all.covers(nil)).To(MatchError(ContainSubstring("unknown alert Down")))
}

func TestWrongRulesAreDetected(t *testing.T) {
	g, cases := NewWithT(t), parseCases(t, []byte(downCases))
	g.Expect(cases.test(t, down)).To(Succeed())
	for name, c := range map[string]struct{ expr, wait, failingCase string }{
		"fires too soon":           {"x == 0", "15s", "goes"},
		"fires too late":           {"x == 0", "45s", "goes"},
		"never fires":              {"x == 2", "30s", "goes"},
		"fires at the last sample": {"x != 1", "30s", "stays"},
	} {
		rule := testalerts.Rule{Alert: "Down", Expr: c.expr, For: c.wait}
		g.Expect(cases.test(t, rule)).To(MatchError(ContainSubstring("# "+c.failingCase)), name)
	}
}
