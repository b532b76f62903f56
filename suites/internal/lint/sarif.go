package lint

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// The subset of SARIF 2.1.0 that code scanning tools read.
type (
	sarifLog struct {
		Schema  string     `json:"$schema"`
		Version string     `json:"version"`
		Runs    []sarifRun `json:"runs"`
	}
	sarifRun struct {
		Tool struct {
			Driver struct {
				Name    string      `json:"name"`
				Version string      `json:"version"`
				Rules   []sarifRule `json:"rules"`
			} `json:"driver"`
		} `json:"tool"`
		Invocations []sarifInvocation `json:"invocations"`
		Results     []sarifResult     `json:"results"`
	}
	sarifText struct {
		Text string `json:"text"`
	}
	sarifRule struct {
		ID    string    `json:"id"`
		Short sarifText `json:"shortDescription"`
		Full  sarifText `json:"fullDescription"`
		Help  sarifText `json:"help,omitzero"`
	}
	sarifInvocation struct {
		Successful    bool                `json:"executionSuccessful"`
		Notifications []sarifNotification `json:"toolExecutionNotifications,omitempty"`
	}
	sarifNotification struct {
		Level   string    `json:"level"`
		Message sarifText `json:"message"`
	}
	sarifResult struct {
		RuleID       string             `json:"ruleId"`
		RuleIndex    int                `json:"ruleIndex"`
		Level        string             `json:"level"`
		Message      sarifText          `json:"message"`
		Locations    []sarifLocation    `json:"locations"`
		Fingerprints map[string]string  `json:"partialFingerprints"`
		Baseline     string             `json:"baselineState,omitempty"`
		Suppressions []sarifSuppression `json:"suppressions,omitempty"`
	}
	sarifLocation struct {
		Physical struct {
			Artifact struct {
				URI string `json:"uri"`
			} `json:"artifactLocation"`
			Region struct {
				StartLine int `json:"startLine"`
			} `json:"region"`
		} `json:"physicalLocation"`
	}
	sarifSuppression struct {
		Kind          string `json:"kind"`
		Justification string `json:"justification"`
	}
)

// sarifEscapes keeps text from the manifests from becoming an embedded link or a placeholder.
var sarifEscapes = strings.NewReplacer("[", `\[`, "]", `\]`, "{", "{{", "}", "}}")

// WriteSARIF writes the result as SARIF 2.1.0. version is vaultproof's version.
func (r *Result) WriteSARIF(w io.Writer, version string) error {
	run := sarifRun{Results: []sarifResult{}, Invocations: []sarifInvocation{{Successful: true}}}
	driver := &run.Tool.Driver
	driver.Name, driver.Version, driver.Rules = "vaultproof", version, []sarifRule{}
	occurrences := map[string]int{}
	for _, f := range r.Findings {
		hash := r.fingerprint(f)
		occurrences[hash]++
		rule := slices.IndexFunc(driver.Rules, func(rule sarifRule) bool { return rule.ID == f.Check })
		if rule < 0 {
			rule, driver.Rules = len(driver.Rules), append(driver.Rules, r.sarifRule(f))
		}
		lines := append([]string{f.Message + " (" + f.place() + ")"}, f.consequences(true)...)
		result := sarifResult{
			RuleID: f.Check, RuleIndex: rule, Level: string(f.Severity), Message: sarifText{sarifEscapes.Replace(strings.Join(lines, "\n"))},
			Locations: make([]sarifLocation, 1), Fingerprints: map[string]string{"vaultproofFinding/v1": fmt.Sprint(hash, ":", occurrences[hash])},
		}
		if f.introduced() {
			result.Baseline = "new"
		} else if f.Introduced != nil {
			result.Baseline = "unchanged"
		}
		if rule := driver.Rules[rule]; f.Fix != "" && !strings.HasPrefix(rule.Help.Text, sarifEscapes.Replace(f.Fix)) { // the rule describes another cause
			result.Message.Text += sarifEscapes.Replace("\nFix: " + f.Fix)
		}
		if f.Severity == Accepted {
			result.Level, result.Suppressions = "note", []sarifSuppression{{Kind: "external", Justification: f.Acceptance}}
		}
		at := &result.Locations[0].Physical
		at.Artifact.URI, at.Region.StartLine = fileURI(f.File), f.Line
		run.Results = append(run.Results, result)
	}
	for _, section := range r.coverage(true) {
		run.Invocations[0].Notifications = append(run.Invocations[0].Notifications, sarifNotification{
			Level: "note", Message: sarifText{sarifEscapes.Replace(section.title + ":\n" + strings.Join(section.lines, "\n"))},
		})
	}
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	out.SetEscapeHTML(false)
	return out.Encode(sarifLog{Schema: "https://json.schemastore.org/sarif-2.1.0.json", Version: "2.1.0", Runs: []sarifRun{run}})
}

// fingerprint identifies a finding regardless of its file, line, severity and detail.
func (r *Result) fingerprint(f Finding) string {
	f.source.Detail = ""
	identity := f.source.Identity()
	if !f.named() {
		identity = strings.ReplaceAll(f.wording(), digits.ReplaceAllString(f.File, ""), "")
	}
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendln(nil, r.Vault.Object, f.Check, identity)))
}

func (r *Result) sarifRule(f Finding) sarifRule {
	assertion := "the manifests contain Vault's configuration, no duplicates, and only fields and names that Kubernetes accepts"
	if i := slices.IndexFunc(r.Checks, func(c Check) bool { return c.ID == f.Check }); i >= 0 {
		assertion = r.Checks[i].Assertion
	}
	rule := sarifRule{ID: f.Check, Short: sarifText{f.Problem}, Full: sarifText{sarifEscapes.Replace(report.Capitalized(assertion))}}
	rule.Help.Text = sarifEscapes.Replace(strings.TrimSpace(f.Fix + "\n\n" + f.Example))
	if f.Problem == "" {
		rule.Short = rule.Full
	}
	return rule
}

func fileURI(file string) string {
	if file == manifest.Stdin {
		return "stdin"
	}
	uri := url.URL{Path: relative(file)}
	if path.IsAbs(uri.Path) {
		uri.Scheme = "file"
	}
	return uri.String()
}
