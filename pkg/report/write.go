package report

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"

	"github.com/vaultproof/vaultproof/pkg/base/atomicfile"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// The files of a report, inside the directory of its run.
const (
	JSONFile  = "report.json"
	JUnitFile = "junit.xml"
	HTMLFile  = "report.html"
)

// Write creates dir and writes report.json, junit.xml, report.html, report.md and any [FixFiles] into it. Each file is
// written atomically, and is attempted even if another fails. Write does not change the results in r; call Judge first.
func Write(dir string, r *Report, events []timeline.Event) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating the report directory: %w", err)
	}
	r.dir = dir
	clean := tidy(r)
	type file struct {
		name   string
		render func(*bytes.Buffer) error
	}
	files := []file{
		{JSONFile, func(b *bytes.Buffer) error { return writeJSON(b, clean) }},
		{JUnitFile, func(b *bytes.Buffer) error { return writeJUnit(b, clean) }},
		{HTMLFile, func(b *bytes.Buffer) error { return writeHTML(b, clean, events) }},
		{MarkdownFile, func(b *bytes.Buffer) error { return writeMarkdown(b, clean) }},
	}
	for _, fix := range FixFiles(r.FixValues, r.FixObjects) {
		files = append(files, file{fix.Name, func(b *bytes.Buffer) error { _, err := b.WriteString(fix.Text); return err }})
	}
	var failed []error
	for _, f := range files {
		if err := writeFile(filepath.Join(dir, f.name), f.render); err != nil {
			failed = append(failed, fmt.Errorf("writing %s: %w", f.name, err))
		}
	}
	return errors.Join(failed...)
}

// writeFile atomically replaces the file at path, with tokens redacted.
func writeFile(path string, render func(*bytes.Buffer) error) error {
	var b bytes.Buffer
	if err := render(&b); err != nil {
		return err
	}
	return atomicfile.Write(path, func(w io.Writer) error { _, err := w.Write(Redact(b.Bytes())); return err })
}

// Load reads the report.json of the run in dir.
func Load(dir string) (*Report, error) { return Read(filepath.Join(dir, JSONFile)) }

// largestReport is the limit of a report.json, in bytes. A run with hundreds of faults has a
// few MiB.
const largestReport = 64 << 20

// Read reads the report.json at path.
func Read(path string) (*Report, error) {
	data, err := bounded.ReadFile(path, largestReport)
	if err != nil {
		return nil, fmt.Errorf("reading the report: %w", err)
	}
	return parse(path, data)
}

// parse reads the text of the report.json at path.
func parse(path string, data []byte) (*Report, error) {
	var r Report
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, fmt.Errorf("reading the report %s: not a valid report.json: %w", path, err)
	}
	if r.Schema != Schema {
		return nil, fmt.Errorf("reading the report %s: unsupported schema %q, expected %q", path, r.Schema, Schema)
	}
	r.dir = filepath.Dir(path)
	return &r, nil
}

// Link atomically points the symbolic link artifactsDir/latest to the run's directory.
func Link(artifactsDir, runID string) error { return link(artifactsDir, "latest", runID) }

func link(artifactsDir, name, runID string) error {
	latest := filepath.Join(artifactsDir, name)
	next := fmt.Sprintf("%s.%d", latest, os.Getpid())
	if err := os.Symlink(runID, next); err != nil {
		return fmt.Errorf("linking %s to run %s: %w", latest, runID, err)
	}
	if err := os.Rename(next, latest); err != nil {
		return errors.Join(fmt.Errorf("linking %s to run %s: %w", latest, runID, err), os.Remove(next))
	}
	return nil
}

// tidy returns a sorted copy of r that any encoder accepts: it has no nil lists, NaNs or infinities.
func tidy(r *Report) *Report {
	t := *r
	t.Schema = Schema
	t.Required = sortedIDs(r.Required)
	t.Reasons = append([]string{}, r.Reasons...)
	t.Categories = r.CategoryResults()
	t.Checks = append([]Check{}, inOrder(r.Checks)...)
	t.Faults = append([]Fault{}, inTime(r.Faults)...)
	t.Target.Nodes = append([]Node{}, r.Target.Nodes...)
	t.Target.Images = map[string]string{}
	maps.Copy(t.Target.Images, r.Target.Images)
	for i := range t.Checks {
		c := &t.Checks[i]
		c.Seconds = finite(c.Seconds)
		c.Expiries = finiteExpiries(c.Expiries)
		c.Measurements = maps.Clone(c.Measurements)
		maps.DeleteFunc(c.Measurements, func(_ string, v float64) bool { return v != finite(v) })
	}
	for i := range t.Faults {
		f := &t.Faults[i]
		f.OutageMS, f.BudgetMS = finite(f.OutageMS), finite(f.BudgetMS)
		p := &f.Phases
		for _, ms := range []**float64{&p.Detected, &p.Elected, &p.Labelled, &p.Routed, &p.FirstWrite, &p.Unsealed} {
			if *ms != nil && **ms != finite(**ms) {
				*ms = nil
			}
		}
	}
	return &t
}

// finite returns v, or 0 if v is NaN or infinite.
func finite(v float64) float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return 0
	}
	return v
}

func writeJSON(b *bytes.Buffer, r *Report) error {
	enc := json.NewEncoder(b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(r)
}

// Redact removes Vault tokens from any output about a run. A check's reason may quote a response from Vault, and no token
// may reach a report.
func Redact(data []byte) []byte { return leak.RedactTokens(data) }
