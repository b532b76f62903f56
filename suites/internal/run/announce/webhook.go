package announce

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// Message is the webhook payload. Fields may be added to it.
type Message struct {
	// Text is the summary that Slack shows. Markdown is false, so that Slack does not format names and reasons.
	Text     string `json:"text"`
	Markdown bool   `json:"mrkdwn"`

	Schema   string         `json:"schema"`
	Verdict  report.Verdict `json:"verdict"`
	ExitCode int            `json:"exitCode"`
	RunID    string         `json:"runId"`
	Profile  string         `json:"profile"`
	Started  time.Time      `json:"started"`
	Ended    time.Time      `json:"ended"`
	// Job is drill or gate, or else the profile, such as audit or failover.
	Job string `json:"job"`
	// Drill has the backup, its age and the recovery time of a drill.
	Drill *report.Drill `json:"drill,omitempty"`
	// Cluster and Namespace of the Vault, and its version.
	Cluster      string `json:"cluster"`
	Namespace    string `json:"namespace"`
	VaultVersion string `json:"vaultVersion"`
	VaultBuild   string `json:"vaultBuild,omitempty"`
	// Categories are the separate results of resilience, hardening and operations.
	Categories []report.CategoryResult `json:"categories"`
	// Scope, Conditions and LeftOut limit what the verdict covers.
	Scope      string           `json:"scope,omitempty"`
	Conditions []string         `json:"conditions,omitempty"`
	LeftOut    []report.LeftOut `json:"leftOut,omitempty"`
	// Reasons are plain sentences, the most important first.
	Reasons []string `json:"reasons"`
	// Risks are the causes of failures and warnings, in the order of the summary. Failed and Warnings follow that order.
	Risks  []report.Risk `json:"risks,omitempty"`
	Failed []Failed      `json:"failed"`
	// Accepted are the acceptances that the verdict depends on.
	Accepted []report.Acceptance `json:"accepted,omitempty"`
	// Warnings do not affect the verdict. Samples names the checks that examined only a sample.
	Warnings []report.Warning `json:"warnings,omitempty"`
	Samples  []string         `json:"samples,omitempty"`
	// Previous is the ID of the last run with the same Vault and profile, and Changes are the differences from it.
	Previous string   `json:"previous,omitempty"`
	Changes  []Change `json:"changes,omitempty"`
	// Slowdowns are the outages that are longer than in several earlier runs.
	Slowdowns []report.Slowdown `json:"slowdowns,omitempty"`
	// Report is the path at which the run wrote the HTML report. It is empty if the job could not start.
	Report string `json:"report"`
}

// Failed is a check that failed.
type Failed struct {
	ID        string `json:"id"`
	Level     string `json:"level"`
	Assertion string `json:"assertion"`
	Reason    string `json:"reason"`
	// BlockedBy is the ID of the check that reports the cause, if this failure is only a consequence.
	BlockedBy string `json:"blockedBy,omitempty"`
}

// schema is the version of Message.
const schema = "vaultproof.outcome/v1"

func message(r *report.Report, earlier []*report.Report, page string) Message {
	m := Message{
		Schema: schema, Verdict: r.Verdict, ExitCode: report.ExitCode(r.Verdict), RunID: r.RunID, Profile: r.Profile,
		Started: r.Started, Ended: r.Ended, Cluster: r.Target.Cluster, Namespace: r.Target.Namespace, VaultVersion: r.Target.VaultVersion,
		Reasons: append([]string{}, r.Reasons...), Failed: []Failed{}, Report: page,
		VaultBuild: r.Target.VaultBuild, Categories: r.CategoryResults(), Conditions: r.Conditions, LeftOut: r.LeftOut,
		Warnings: r.Warnings(), Samples: r.Samples(), Slowdowns: r.Slowdowns(), Scope: r.Scope(),
		Accepted: r.Outcomes().Accepted, Job: jobOf(r), Drill: r.Drill,
	}
	for _, c := range r.Checks {
		if c.Status == report.Failed {
			m.Failed = append(m.Failed, Failed{ID: c.ID, Level: c.Level, Assertion: c.Assertion, Reason: c.Reason, BlockedBy: c.BlockedBy})
		}
	}
	var otherReasons []string
	m.Risks, otherReasons = r.Risks()
	if r.Drill != nil && r.Verdict == report.NotCertified { // its findings are the whole answer
		otherReasons = nil
	}
	slices.SortStableFunc(m.Failed, func(a, b Failed) int {
		return m.position(cmp.Or(a.BlockedBy, a.ID)) - m.position(cmp.Or(b.BlockedBy, b.ID))
	})
	slices.SortStableFunc(m.Warnings, func(a, b report.Warning) int { return m.position(a.Check) - m.position(b.Check) })
	previous := previousRun(r, earlier)
	if previous != nil {
		m.Previous, m.Changes = previous.RunID, changesSince(previous, r)
	}
	m.Text = chatText(m, headline(r), otherReasons)
	return m
}

// position returns the index of a check's first risk, or one after all risks.
func (m Message) position(check string) int {
	i := slices.IndexFunc(m.Risks, func(risk report.Risk) bool { return slices.Contains(risk.Checks, check) })
	if i < 0 {
		return len(m.Risks)
	}
	return i
}

// maxErrorBody is the number of bytes of an error response that are reported.
const maxErrorBody = 200

// post sends the outcome to a webhook.
func post(ctx context.Context, address string, m Message) error {
	text, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("encoding the webhook payload: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(report.Redact(text)))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "vaultproof")
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBody))
	if response.StatusCode < 200 || response.StatusCode > 299 {
		return fmt.Errorf("the webhook returned %s: %q", response.Status, body)
	}
	return nil
}
