package testalerts

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Scenario has series that start at the Unix epoch, and the alerts that they must fire.
type Scenario struct {
	Name string
	// Series maps names with labels to values in promtool's notation, which are Interval apart.
	Series   map[string]string
	Interval time.Duration
	// FiredBy maps a time to all alerts that have fired by then, even if they have resolved.
	FiredBy map[time.Duration][]string
}

// firedAlerts has the value 1 for each alert that has ever fired.
const firedAlerts = `group by (alertname) (count_over_time(ALERTS{alertstate="firing"}[30d]))`

// The format of `promtool test rules`.
type (
	testFile struct {
		RuleFiles []string    `json:"rule_files"`
		Interval  string      `json:"evaluation_interval"`
		Tests     []testGroup `json:"tests"`
	}
	testGroup struct {
		Name     string   `json:"name"`
		Interval string   `json:"interval"`
		Series   []series `json:"input_series"`
		Queries  []query  `json:"promql_expr_test"`
	}
	series struct {
		Name   string `json:"series"`
		Values string `json:"values"`
	}
	query struct {
		Expr string   `json:"expr"`
		At   string   `json:"eval_time"`
		Want []sample `json:"exp_samples"`
	}
	sample struct {
		Labels string  `json:"labels"`
		Value  float64 `json:"value"`
	}
)

// Test evaluates the rules at an interval. It returns promtool's report if they do not fire as a scenario expects.
func (rules Rules) Test(t testing.TB, every time.Duration, scenarios ...Scenario) error {
	t.Helper()
	promtool, dir := testprogram.Promtool(t), t.TempDir()
	tests := testFile{RuleFiles: []string{"rules.yaml"}, Interval: every.String()}
	for _, s := range scenarios {
		tests.Tests = append(tests.Tests, s.testGroup())
	}
	writeYAML(t, filepath.Join(dir, "rules.yaml"), ruleFile{[]ruleGroup{{Name: "rules", Rules: rules}}})
	writeYAML(t, filepath.Join(dir, "tests.yaml"), tests)
	out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", filepath.Join(dir, "tests.yaml")).CombinedOutput()
	if err != nil {
		return fmt.Errorf("promtool: %w: %s", err, out)
	}
	return nil
}

func (s Scenario) testGroup() testGroup {
	group := testGroup{Name: s.Name, Interval: s.Interval.String()}
	for name, values := range s.Series {
		group.Series = append(group.Series, series{name, values})
	}
	for at, alerts := range s.FiredBy {
		q := query{Expr: firedAlerts + " # " + s.Name, At: at.String()} // promtool 2 reports only the expression
		for _, alert := range alerts {
			q.Want = append(q.Want, sample{fmt.Sprintf("{alertname=%q}", alert), 1})
		}
		group.Queries = append(group.Queries, q)
	}
	return group
}

func writeYAML[T any](t testing.TB, path string, value T) {
	t.Helper()
	text, err := yaml.Marshal(value)
	testutil.Must(t, err)
	testutil.WriteFile(t, path, string(text))
}
