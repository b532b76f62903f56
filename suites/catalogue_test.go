package suites

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// catalogueFile documents every check.
const catalogueFile = "CHECKS.md"

var updateDocs = flag.Bool("update-docs", false, "write "+catalogueFile+" instead of comparing it")

// TestCatalogueIsUpToDate compares CHECKS.md with the specs, or writes it.
func TestCatalogueIsUpToDate(t *testing.T) {
	checks := conformance.Checks()
	want, err := catalogue(checks, kinds(checks))
	if err != nil {
		t.Fatal(err)
	}
	if *updateDocs {
		if err := os.WriteFile(catalogueFile, []byte(want), 0o644); err != nil {
			t.Fatalf("writing the catalogue: %v", err)
		}
		return
	}
	have, err := os.ReadFile(catalogueFile)
	if err != nil {
		t.Fatalf("suites/%s cannot be read (%v): run `make docs`", catalogueFile, err)
	}
	if line, differs := firstDifference(string(have), want); differs {
		t.Errorf("suites/%s is out of date from line %d: run `make docs`", catalogueFile, line)
	}
}

// kinds maps each check ID to the Conformance or Chaos label of its spec.
func kinds(checks []conformance.Check) map[string]string {
	known := map[string]string{}
	for _, c := range checks {
		known[c.ID] = c.Kind()
	}
	return known
}

// catalogue renders checks as Markdown, sorted by area and ID. The output is deterministic.
func catalogue(checks []conformance.Check, kinds map[string]string) (string, error) {
	areas := map[string][]conformance.Check{}
	for _, c := range checks {
		if kinds[c.ID] == "" {
			return "", fmt.Errorf("check %s has no spec with a kind label", c.ID)
		}
		areas[c.Area] = append(areas[c.Area], c)
	}
	order := slices.Sorted(maps.Keys(areas))
	var out strings.Builder
	out.WriteString("# Checks\n\n")
	out.WriteString("<!-- Generated from the checks by `make docs`. Do not edit. -->\n\n")
	out.WriteString("This page lists every check: its requirement, how it is tested, and how to fix a failure. `vaultproof explain CHECK` describes one check in the terminal.\n\n" +
		"Every check that the profile requires must pass for certification, whether its level is MUST or SHOULD. Any other SHOULD check that fails is a warning. " +
		"*Conformance* checks do not change Vault, except that some restart a standby. *Chaos* checks inject faults. " +
		"`--profile` sets the required checks, and `--run-checks 'TLS-*,ACT-01'` selects the checks to run.\n\n")
	out.WriteString("| area | checks | MUST | SHOULD | conformance | chaos |\n| --- | --: | --: | --: | --: | --: |\n")
	for _, area := range order {
		out.WriteString(summaryRow(area, areas[area], kinds))
	}
	out.WriteString(applicability(checks))
	for _, area := range order {
		fmt.Fprintf(&out, "\n## %s\n", area)
		list := areas[area]
		slices.SortFunc(list, func(a, b conformance.Check) int { return cmp.Compare(a.ID, b.ID) })
		for _, c := range list {
			out.WriteString(entry(c, kinds[c.ID]))
		}
	}
	return out.String(), nil
}

func summaryRow(area string, checks []conformance.Check, kinds map[string]string) string {
	must, chaos := 0, 0
	for _, c := range checks {
		if c.Level == conformance.Must {
			must++
		}
		if kinds[c.ID] == conformance.Chaos {
			chaos++
		}
	}
	all := len(checks)
	return fmt.Sprintf("| [%s](#%s) | %d | %d | %d | %d | %d |\n", area, area, all, must, all-must, all-chaos, chaos)
}

var risks = map[conformance.Risk]string{
	conformance.RiskData: "data at risk", conformance.RiskOutage: "outage risk", conformance.RiskSafeguard: "missing safeguard",
}

func entry(c conformance.Check, kind string) string {
	var out strings.Builder
	fmt.Fprintf(&out, "\n### %s\n\n**%s**, %s: %s.\n\n", c.ID, c.Level, kind, literal(c.Assertion))
	fmt.Fprintf(&out, "- Source: %s\n- Method: %s\n", literal(c.Source), literal(c.Observe))
	if c.Since != "" {
		fmt.Fprintf(&out, "- Applies to Vault %s and later\n", c.Since)
	}
	r := c.Remediation
	if r.Problem != "" {
		fmt.Fprintf(&out, "- Finding (%s): %s\n- Impact: %s\n- Remediation: %s\n", risks[r.Risk], literal(r.Problem), literal(r.Impact), literal(r.Fix))
	}
	if r.Example != "" {
		fmt.Fprintf(&out, "\n```text\n%s\n```\n", strings.Trim(r.Example, "\n"))
	}
	return out.String()
}

// setups lists common Vault deployments, with the traits that checks depend on.
var setups = []struct {
	name   string
	traits target.Traits
}{
	{"the hardened stack", target.Traits{Storage: "raft", Replicas: 3, Zones: 3, ActiveRoute: true, Fence: true, Entrance: true, Bootstrap: true}},
	{"HashiCorp's chart, raft", target.Traits{Storage: "raft", Replicas: 3, Zones: 3, ActiveRoute: true, Entrance: true}},
	{"the same, no ingress", target.Traits{Storage: "raft", Replicas: 3, Zones: 3, ActiveRoute: true}},
	{"the same, one zone", target.Traits{Storage: "raft", Replicas: 3, Zones: 1, ActiveRoute: true, Entrance: true}},
	{"the same, IPv6", target.Traits{Storage: "raft", Replicas: 3, Zones: 3, ActiveRoute: true, Entrance: true, NoPartition: "its pods have IPv6 addresses"}},
	{"the same, auto-unseal", target.Traits{Storage: "raft", Replicas: 3, Zones: 3, ActiveRoute: true, Entrance: true, Seal: "transit"}},
	{"HashiCorp's chart, Consul", target.Traits{Storage: "consul", Replicas: 3, Zones: 3, ActiveRoute: true, Entrance: true}},
	{"HashiCorp's chart, standalone", target.Traits{Storage: "file", Standalone: true, Replicas: 1, Zones: 3, Entrance: true}},
	{"bank-vaults defaults", target.Traits{Storage: "raft", Replicas: 3, Zones: 3, Entrance: true}},
	{"raft behind a service mesh, without TLS", target.Traits{Storage: "raft", Replicas: 3, Zones: 3, ActiveRoute: true, Entrance: true, Plaintext: true, Mesh: "istio"}},
	{"OpenBao's chart, raft", target.Traits{Product: target.ProductOpenBao, Storage: "raft", Replicas: 3, Zones: 3, ActiveRoute: true, Entrance: true}},
}

// applicability returns a table of the checks that do not apply to every Vault, or "" if there are none.
func applicability(checks []conformance.Check) string {
	var rows strings.Builder
	for _, c := range slices.SortedFunc(slices.Values(checks), func(a, b conformance.Check) int { return cmp.Compare(a.ID, b.ID) }) {
		if c.Needs == 0 {
			continue
		}
		fmt.Fprintf(&rows, "| [%s](#%s) |", c.ID, strings.ToLower(c.ID))
		for _, setup := range setups {
			cell := ""
			if c.Lacks(setup.traits) != "" {
				cell = "n/a"
				measured := c
				if measured.Needs &^= c.MeasuredWithout; measured.Lacks(setup.traits) == "" {
					cell = "measured"
				}
			}
			fmt.Fprintf(&rows, " %s |", cell)
		}
		rows.WriteString("\n")
	}
	if rows.Len() == 0 {
		return ""
	}
	head, line := "| check |", "| --- |"
	for _, setup := range setups {
		head, line = head+" "+setup.name+" |", line+" :-: |"
	}
	return "\n## Applicability\n\nThe checks in this table do not apply (n/a) to some Vault setups. There they do not affect the verdict, and the report lists them with the reason. All other checks apply to every setup. " +
		"`vaultproof describe` shows the detected configuration and the checks that do not apply to it. " +
		"*Measured* also means n/a, except with the [failover](FAILOVER.md) profile and on the kind cluster, where the fault is injected and the outage is reported without a budget.\n\n" +
		head + "\n" + line + "\n" + rows.String()
}

// literal escapes text for Markdown.
func literal(text string) string {
	return strings.NewReplacer("\\", "\\\\", "*", "\\*", "_", "\\_", "<", "&lt;", "[", "\\[").Replace(text)
}

// firstDifference is the number of the first line that differs.
func firstDifference(have, want string) (line int, differs bool) {
	if have == want {
		return 0, false
	}
	a, b := strings.Split(have, "\n"), strings.Split(want, "\n")
	for i := range a {
		if i >= len(b) || a[i] != b[i] {
			return i + 1, true
		}
	}
	return len(a) + 1, true
}

func TestCatalogueIncludesEveryField(t *testing.T) {
	checks := []conformance.Check{
		{ID: "OPS-02", Area: "ops", Level: conformance.Should, Assertion: "b *is* <so>", Source: "two", Observe: "log_raw", Since: "2.0",
			Remediation: conformance.Remediation{Risk: conformance.RiskData, Problem: "Raw logs", Impact: "Secrets leak.", Fix: "Unset log_raw.", Example: "log_raw = false\n"}},
		{ID: "ACT-01", Area: "routing", Level: conformance.Must, Assertion: "a", Source: "one", Observe: "look"},
		{ID: "OPS-01", Area: "ops", Level: conformance.Must, Assertion: "c", Source: "three", Observe: "break"},
	}
	kinds := map[string]string{"ACT-01": conformance.Conformance, "OPS-01": conformance.Chaos, "OPS-02": conformance.Conformance}
	got, err := catalogue(checks, kinds)
	if err != nil {
		t.Fatal(err)
	}
	at := 0
	for _, want := range []string{
		"| [ops](#ops) | 2 | 1 | 1 | 1 | 1 |", "## ops", "### OPS-01", "**MUST**, chaos: c.",
		"### OPS-02", `**SHOULD**, conformance: b \*is\* &lt;so>.`, "- Source: two", `- Method: log\_raw`, "Vault 2.0 and later",
		"- Finding (data at risk): Raw logs", "- Impact: Secrets leak.", `- Remediation: Unset log\_raw.`, "```text\nlog_raw = false\n```\n", "## routing", "### ACT-01",
	} {
		i := strings.Index(got[at:], want)
		if i < 0 {
			t.Fatalf("%q is missing or out of order in:\n%s", want, got)
		}
		at += i
	}
	slices.Reverse(checks)
	if again, _ := catalogue(checks, kinds); again != got {
		t.Error("the text depends on the registration order")
	}
	if _, err := catalogue(checks, nil); err == nil {
		t.Error("a check without a spec passes")
	}
}

func TestApplicabilityTable(t *testing.T) {
	checks := []conformance.Check{{ID: "RES-07", Needs: conformance.NeedRaft}, {ID: "ACT-05", Needs: conformance.NeedFence}, {ID: "ACT-01"}}
	got := applicability(checks)
	lines := strings.Split(strings.TrimSpace(got), "\n")
	if len(lines) < 2 || !strings.HasPrefix(lines[len(lines)-2], "| [ACT-05](#act-05) |  | n/a |") || !strings.HasPrefix(lines[len(lines)-1], "| [RES-07](#res-07) |  |  |") {
		t.Errorf("the table is\n%s", got)
	}
	if strings.Contains(got, "ACT-01") || strings.Count(lines[len(lines)-1], "n/a") != 2 {
		t.Errorf("want RES-07 to be n/a only for Consul and standalone, and no row for ACT-01:\n%s", got)
	}
	if got := applicability(checks[2:]); got != "" {
		t.Errorf("without needs there is a table:\n%s", got)
	}
}

func TestFirstDifference(t *testing.T) {
	for name, c := range map[string]struct {
		have, want string
		line       int
	}{
		"same": {"a\nb\n", "a\nb\n", 0}, "changed": {"a\nx\n", "a\nb\n", 2},
		"longer": {"a\nb\nc", "a\nb", 3}, "shorter": {"a", "a\nb", 2},
	} {
		if line, differs := firstDifference(c.have, c.want); line != c.line || differs != (c.line > 0) {
			t.Errorf("%s: line %d, want %d", name, line, c.line)
		}
	}
}
