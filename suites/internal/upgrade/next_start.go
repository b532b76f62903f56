package upgrade

import (
	"context"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/standalone"
)

// NextStartID identifies the check of what a restarted pod would load.
const NextStartID = "next-start"

var nextStartCheck = Change{
	ID: NextStartID, Effect: EffectStart,
	Title: "a restarted pod gets its Secrets and ConfigMaps, valid TLS files, and the storage and seal that Vault runs with",
}

// readNextStart reads the objects that the pod template refers to, and Vault's configuration.
func (f *facts) readNextStart(ctx context.Context, t *target.Target) error {
	next, err := nextstart.Read(ctx, t)
	if err != nil {
		return err
	}
	f.podNamespace, f.objects, f.pod.Volumes = next.Namespace, next.Contents, next.Spec.Volumes
	f.config, err = standalone.ReadConfig(ctx, t, next)
	return err
}

// nextStart returns what a restarted pod would get.
func (f *facts) nextStart() *nextstart.Start {
	return &nextstart.Start{Namespace: f.podNamespace, Container: f.container, Spec: f.pod, Contents: f.objects}
}

// checkNextStart checks in place what the test pod does not get.
func (r *Result) checkNextStart(ctx context.Context, t *target.Target, found *facts) {
	if found.objects == nil {
		r.addNextStart(assess.Result{Gaps: []assess.Gap{{What: "the next restart", Why: found.unread[partConfig], Transient: true}}})
		return
	}
	r.addNextStart(found.nextStart().Check(ctx, t).Result)
}

// addNextStart adds a report to the result. A failed request may hide a defect that a retry would find, and an ambiguous
// configuration may cause one, so the answer is then not GO. Other gaps are only listed: the check must remain usable
// without access to Vault's Secrets.
func (r *Result) addNextStart(next assess.Result) {
	var reasons []string
	parts := map[string][]string{}
	for _, g := range next.Gaps {
		parts[g.Why] = append(parts[g.Why], g.What)
	}
	for _, g := range next.Gaps {
		if parts[g.Why] == nil {
			continue // it is listed with another gap of the same cause
		}
		u := Unread{Part: strings.Join(parts[g.Why], ", "), Why: g.Why, Changes: []string{NextStartID}, Blocks: g.Transient || g.Ambiguous}
		if u.Blocks {
			u.hidden = []Change{nextStartCheck}
		}
		r.Unread, reasons = append(r.Unread, u), append(reasons, u.Part+" could not be checked: "+u.Why)
		delete(parts, g.Why)
	}
	if len(next.Defects) == 0 {
		passed := nextStartCheck.check(report.Passed, strings.Join(reasons, "; "))
		r.nextStart = &passed
		return
	}
	finding := Finding{
		ID: NextStartID, Effect: EffectStart,
		Title: "a restarted pod would not come back, on any version; Vault is still using what it loaded at its last start",
		Fix:   "correct these before any pod restarts, and migrate the storage or the seal separately from an upgrade"}
	for _, d := range next.Defects {
		finding.Hits = append(finding.Hits, Hit{Where: d.Where, What: d.What, cause: d.Cause})
	}
	r.Findings = append(r.Findings, finding)
}
