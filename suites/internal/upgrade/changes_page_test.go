package upgrade

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// pageFile documents the built-in changes.
const pageFile = "CHANGES.md"

var updateDocs = flag.Bool("update-docs", false, "write "+pageFile+" instead of comparing it")

// TestPageIsUpToDate compares CHANGES.md with changes.yaml, or writes it.
func TestPageIsUpToDate(t *testing.T) {
	changes, err := Changes("")
	if err != nil {
		t.Fatal(err)
	}
	want := page(changes)
	if *updateDocs {
		if err := os.WriteFile(pageFile, []byte(want), 0o644); err != nil {
			t.Fatalf("writing the page: %v", err)
		}
		return
	}
	have, err := os.ReadFile(pageFile)
	if err != nil {
		t.Fatalf("%s cannot be read (%v): run `make docs`", pageFile, err)
	}
	if string(have) != want {
		t.Errorf("%s does not match changes.yaml: run `make docs`", pageFile)
	}
}

// headings has the section title and introduction for each effect.
var headings = map[Effect]string{
	EffectStart:   "Vault fails to start or unseal\n\nA finding blocks the upgrade.",
	EffectClients: "Client requests fail\n\nA finding blocks the upgrade.",
	EffectPeople:  "Operator procedures and tools break\n\nA finding does not block the upgrade.",
	EffectNote:    "Informational\n\nA finding does not block the upgrade.",
}

// page renders the changes as Markdown.
func page(changes []Change) string {
	var out strings.Builder
	out.WriteString(`# Vault changes that affect upgrades

<!-- Generated from changes.yaml by ` + "`make docs`" + `. Do not edit. -->

This page lists the changes that ` + "`vaultproof gate`" + ` [looks for](../../UPGRADE.md#the-check). A change applies to an upgrade if the new version includes it and the current version does not. HashiCorp backports many changes, so the tables list the first affected release of each release line. Later release lines include the change from their first release.
`)
	for _, effect := range effects {
		fmt.Fprintf(&out, "\n## %s\n\n| ID | Change | Introduced in | Detected from | Remediation | Source |\n| --- | --- | --- | --- | --- | --- |\n", headings[effect])
		for _, c := range changes {
			if c.Effect == effect {
				out.WriteString(row(c))
			}
		}
	}
	out.WriteString(`
## Related checks in the suites

These checks do not need the new version. They test whether the next restart will succeed on any version.

| Question | Check |
| --- | --- |
| Is the current configuration valid for the next restart? | [OPS-18](../../CHECKS.md#ops-18) |
| Will Vault accept the addresses that the pods are assigned? | [OPS-17](../../CHECKS.md#ops-17) |
| Do all pods run the same version and the current revision? | [OPS-09](../../CHECKS.md#ops-09) |
| Are all Raft servers voters, and is none of them dead? | [BOOT-01](../../CHECKS.md#boot-01), [OPS-10](../../CHECKS.md#ops-10) |
| Is every node still a member of the Raft cluster? | [OPS-20](../../CHECKS.md#ops-20) |
| Does each standby recover from a restart? | [REH-01](../../CHECKS.md#reh-01) |
`)
	return out.String()
}

func row(c Change) string {
	releases := strings.Join(c.Introduced, ", ")
	if len(c.Gone) > 0 {
		releases += "; fixed in " + strings.Join(c.Gone, ", ")
	}
	where := "manual check"
	if look := searches[c.Look]; look != nil {
		var parts []string
		for _, p := range look.in {
			parts = append(parts, string(p))
		}
		where = strings.Join(parts, ", ")
		if look.manual != "" {
			where += ", then a manual check"
		}
	}
	fix := c.Fix
	if c.Keep != "" {
		fix += "; or keep the old behavior: " + c.Keep
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s | %s | [retrieved %s](%s) |\n", c.ID, literal(c.Title), releases, where, literal(fix), c.Seen, c.Source)
}

// literal escapes text for a Markdown table cell.
func literal(text string) string {
	return strings.NewReplacer("\\", "\\\\", "*", "\\*", "_", "\\_", "<", "&lt;", "[", "\\[", "|", "\\|").Replace(text)
}

func TestPageHasEveryChange(t *testing.T) {
	changes, err := Changes("")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]string{}
	for line := range strings.Lines(page(changes)) {
		if id, ok := strings.CutPrefix(line, "| `"); ok {
			id, _, _ = strings.Cut(id, "`")
			rows[id] = line
		}
	}
	for _, c := range changes {
		day, err := time.Parse(time.DateOnly, c.Seen)
		if err != nil || day.Year() < 2026 || !strings.HasPrefix(c.Source, "https://") {
			t.Errorf("%s has the source %q, read on %q", c.ID, c.Source, c.Seen)
		}
		if !strings.Contains(rows[c.ID], c.Source) || !strings.Contains(rows[c.ID], c.Seen) {
			t.Errorf("the row of %s lacks its source or its day: %q", c.ID, rows[c.ID])
		}
	}
	odd := row(Change{ID: "x", Title: "a | b*", Introduced: []string{"1.0.0"}, Gone: []string{"1.1.0"}, Keep: "k", Fix: "m"})
	for _, want := range []string{`a \| b\*`, "fixed in 1.1.0", "manual check", "m; or keep the old behavior: k"} {
		if !strings.Contains(odd, want) {
			t.Errorf("%q is not in %q", want, odd)
		}
	}
}
