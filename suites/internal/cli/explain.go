package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

func (c *Call) explainCommand() *cobra.Command {
	return c.use(&cobra.Command{
		Use:   "explain CHECK",
		Short: "Show what a check requires, why it matters and how to fix a failure",
		Long: `Show what a check requires, why it matters, how to fix a failure, and its outage budget.
Check IDs match in any case. No cluster is required.`,
		Example: `  # Explain a finding of the report
  vaultproof explain TLS-01

  # List all check IDs
  vaultproof certify --list`,
		Args:              oneArg("check ID", "TLS-01"),
		ValidArgsFunction: completeCheck,
		PreRunE:           c.readFlags,
		RunE: func(_ *cobra.Command, args []string) error {
			e, err := explain(args[0])
			if err != nil {
				return err
			}
			if c.JSON {
				return printJSON(c.Out, e)
			}
			return e.print(c.Out)
		},
	}, "output")
}

func completeCheck(_ *cobra.Command, args []string, prefix string) (ids []cobra.Completion, _ cobra.ShellCompDirective) {
	for _, check := range conformance.Checks() {
		if len(args) == 0 && strings.HasPrefix(check.ID, strings.ToUpper(prefix)) {
			ids = append(ids, cobra.CompletionWithDesc(check.ID, check.Assertion))
		}
	}
	return ids, cobra.ShellCompDirectiveNoFileComp
}

// checkSummary is a row of `certify --list`.
type checkSummary struct {
	ID        string             `json:"id"`
	Level     conformance.Level  `json:"level"`
	Area      string             `json:"area"`
	Effect    conformance.Effect `json:"effect"`
	Assertion string             `json:"assertion"`
}

func summarize(c conformance.Check) checkSummary {
	return checkSummary{c.ID, c.Level, c.Area, c.Effect(), c.Assertion}
}

// explanation is the output of explain.
type explanation struct {
	checkSummary
	Disruption string   `json:"disruption,omitempty"`
	Method     string   `json:"method"`
	Source     string   `json:"source"`
	Since      string   `json:"since,omitempty"`
	Profiles   []string `json:"profiles"`
	Problem    string   `json:"problem,omitempty"`
	Impact     string   `json:"impact,omitempty"`
	Fix        string   `json:"fix,omitempty"`
	Example    string   `json:"example,omitempty"`
	// OtherProblems are the findings that have another title than Problem.
	OtherProblems []otherProblem `json:"otherProblems,omitempty"`
	// The budgets are in seconds; 0 means none.
	Budget       float64 `json:"budgetP95Seconds,omitempty"`
	MedianBudget float64 `json:"budgetMedianSeconds,omitempty"`
	Election     float64 `json:"budgetElectionSeconds,omitempty"`
	Duration     float64 `json:"durationSeconds,omitempty"`
}

type otherProblem struct {
	Cause   string `json:"cause"`
	Problem string `json:"problem"`
	// Fix is empty if that of the check applies, or if it depends on the run.
	Fix string `json:"fix,omitempty"`
}

func otherProblemsOf(c conformance.Check) (all []otherProblem) {
	for _, cause := range c.OtherProblems() {
		all = append(all, otherProblem{cause.ID, cause.Problem, cause.Fix})
	}
	for _, f := range promisecheck.TitledFindings(c.ID) {
		all = append(all, otherProblem{f.Cause, f.Advice.Problem, f.Advice.Fix})
	}
	return all
}

func explain(id string) (explanation, error) {
	var ids []string
	for _, c := range conformance.Checks() {
		ids = append(ids, c.ID)
		if !strings.EqualFold(c.ID, id) {
			continue
		}
		profiles, err := profilesOf(c.ID)
		r := c.Remediation
		return explanation{
			checkSummary: summarize(c), Disruption: cmp.Or(c.Breaks, c.Restarts), Method: c.Observe, Source: c.Source, Since: c.Since, Profiles: profiles,
			Problem: r.Problem, Impact: r.Impact, Fix: r.Fix, Example: r.Example, OtherProblems: otherProblemsOf(c),
			Budget: c.Budget.P95.Seconds(), MedianBudget: c.Budget.Median.Seconds(), Election: c.Budget.Election.Seconds(), Duration: c.Duration.Seconds(),
		}, err
	}
	if removal := report.Removal(id); removal != "" {
		return explanation{}, usageErrorf("%s", removal)
	}
	changes, err := upgrade.Changes("")
	if err != nil {
		return explanation{}, err
	}
	if id == conformance.ManifestsID || slices.Contains(upgrade.ManifestIDs(changes), id) {
		return explanation{}, usageErrorf("%q is a finding of `lint` or `upgrade`, which explain does not cover: "+
			"see suites/docs/lint.md and suites/UPGRADE.md", id)
	}
	if area, number, _ := strings.Cut(strings.ToUpper(id), "-"); slices.Contains(ids, area+"-0"+number) {
		return explanation{}, usageErrorf("unknown check %q: did you mean %s-0%s?", id, area, number)
	}
	if matches := similar(id, ids, 1); len(matches) > 0 && len(matches) <= 3 {
		return explanation{}, usageErrorf("unknown check %q: did you mean %s?", id, strings.Join(matches, " or "))
	}
	return explanation{}, usageErrorf("unknown check %q: run `vaultproof certify --list` to see all checks", id)
}

// profilesOf returns the built-in profiles that require a check.
func profilesOf(id string) ([]string, error) {
	profiles, err := run.Profiles()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(profiles)), func(name string) bool {
		ids, _ := run.Selected(conformance.Options{Profile: name}) // fails if the program has no check of the profile
		return !slices.Contains(ids, id)
	}), err
}

func (e explanation) print(w io.Writer) error {
	var text strings.Builder
	section := func(title string, paragraphs ...string) {
		paragraphs = slices.DeleteFunc(paragraphs, func(p string) bool { return p == "" })
		if len(paragraphs) > 0 {
			fmt.Fprintf(&text, "\n%s:\n  %s\n", title, strings.ReplaceAll(strings.TrimSpace(strings.Join(paragraphs, "\n")), "\n", "\n  "))
		}
	}
	fmt.Fprintf(&text, "%s (%s, %s)\n", e.ID, e.Level, e.Area)
	section("Requirement", wrap(e.Assertion))
	section("Reported as", wrap(e.Problem))
	section("Why it matters", wrap(e.Impact))
	section("How to fix", wrap(e.Fix))
	section("Example", e.Example)
	for _, other := range e.OtherProblems {
		section("Also reported as", wrap(other.Problem+" (cause "+other.Cause+")"), wrap(other.fix()))
	}
	section("Outage budget", wrap(e.budget()))
	section("How it is checked", wrap(e.Method))
	section("Effect on Vault", wrap(strings.TrimSuffix(string(e.Effect)+": "+e.Disruption, ": ")))
	if e.Since != "" {
		section("Applies to", "Vault "+e.Since+" and later")
	}
	section("Source", wrap(e.Source))
	section("Profiles", wrap(strings.Join(e.Profiles, ", ")))
	_, err := io.WriteString(w, text.String())
	return err
}

func (p otherProblem) fix() string {
	if p.Fix == "" {
		return ""
	}
	return "Fix: " + p.Fix
}

func (e explanation) budget() string {
	if e.Budget == 0 {
		return ""
	}
	text := fmt.Sprintf("%g s at the 95th percentile", e.Budget)
	if e.MedianBudget > 0 {
		text += fmt.Sprintf(", %g s at the median plus %g s of noise", e.MedianBudget, conformance.MedianNoise.Seconds())
	}
	if e.Election > 0 {
		text += fmt.Sprintf(". Of the 95th percentile, %g s is for the Raft election and scales with performance_multiplier"+
			"; if that value is unknown, an outage within the budget for its default, 5, is inconclusive", e.Election)
	}
	return text + ". Override the budget with `certify --budgets`."
}
