package vaultcopy

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

// Hit describes a failure or a difference.
type Hit = upgrade.Hit

// Trial is the result of one copy.
type Trial struct {
	// Version is the version that the copy reports.
	Version string `json:"version"`
	Image   string `json:"image"`
	// ImageID includes the image digest. It is empty if no pod ran.
	ImageID string `json:"imageID,omitempty"`
	// Pods is the number of pods in the copy; zero if none started.
	Pods int `json:"pods,omitempty"`
	// Open is the time in seconds from empty pods until Vault was active with the snapshot. Whole is the time until all
	// pods were voters.
	Open  float64 `json:"openSeconds"`
	Whole float64 `json:"wholeSeconds"`
	// Refused lists the copy's failures and its differences from the original. For the new version, it also lists the
	// requests that worked only on the current version, and a failure of the user's test.
	Refused []Hit `json:"refused"`
	// Untried explains why the test was not completed. It is empty otherwise.
	Untried string `json:"untried,omitempty"`
	// Stopped means that a failure of the copy ended the test before its last step.
	Stopped bool `json:"-"`
	// KnownChanges has an entry for each probe in Refused and Result.Changed, by its Where: the ID of the change in Vault
	// that it indicates, or "".
	KnownChanges map[string]string `json:"-"`
}

// reached ranks the progress of a copy, from 0 (Vault did not respond) to 3 (ready for comparison).
func (t *Trial) reached() int {
	switch {
	case t.Whole > 0:
		return 3
	case t.Open > 0:
		return 2
	case t.Version != "":
		return 1
	}
	return 0
}

// Result is the result of Run.
type Result struct {
	Answer upgrade.Answer `json:"answer"`
	From   string         `json:"from"`
	To     string         `json:"to"`
	// New is the copy on the new version. Back is the copy on the current version, which tests the rollback.
	New  Trial `json:"new,omitzero"`
	Back Trial `json:"back"`
	// Drill means that only the restore of Backup was tested, and no upgrade. Back has the recovery time.
	Drill bool `json:"drill,omitempty"`
	// Backup is nil if the rehearsal took its own snapshot.
	Backup *Backup `json:"backup,omitempty"`
	// KeyService is the HOST:PORT that the copies of an auto-unsealed Vault could reach.
	KeyService string `json:"keyService,omitempty"`
	// ProxiedHosts are the key service and its token source, if the copies reached them through a proxy.
	ProxiedHosts []string `json:"proxiedHosts,omitempty"`
	// Outage is for how many seconds no write succeeded while another pod became active; zero if it was not measured.
	Outage float64 `json:"outageSeconds"`
	// Compared counts the compared entries of each part, and the requests of each area that both copies received.
	Compared map[string]int `json:"compared"`
	// Coverage is nil if no requests were compared.
	Coverage *report.UpgradeCoverage `json:"coverage,omitempty"`
	// Limited means that the copies had no root token. See LimitedNotice.
	Limited bool `json:"limited,omitempty"`
	// Changed lists the responses that differ, but break only a client that depends on them.
	Changed []Hit `json:"changed,omitempty"`
	// Unread are parts that were not compared.
	Unread []Unread `json:"unread"`
	// SnapshotBytes is the size of the snapshot, and SnapshotSeconds is the time that it took.
	SnapshotBytes   int64   `json:"snapshotBytes"`
	SnapshotSeconds float64 `json:"snapshotSeconds"`
	// Runbook is the rollback procedure for this Vault.
	Runbook []runbook.Step `json:"runbook"`

	started, ended time.Time
	accepted       []report.Acceptance
	allowLimited   bool
}

// newResult starts the result of a rehearsal on a Vault with the given version.
func newResult(version string, opts Options) *Result {
	r := &Result{From: version, Drill: opts.To == "", started: time.Now(), allowLimited: opts.AllowLimited}
	r.Accept(opts.Accepted)
	if a := opts.Archive; a != nil {
		r.Backup = &Backup{File: a.name, Taken: a.taken.UTC(), MaxAgeSeconds: opts.MaxAge.Seconds()}
		if !a.taken.IsZero() {
			r.Backup.AgeSeconds = max(0, r.started.Sub(a.taken).Seconds())
		}
	}
	return r
}

// Report converts the result to a report with a verdict.
func (r *Result) Report(of report.Target) *report.Report {
	checks := []report.Check{
		upgrade.Proof("rehearse-new", "a copy on the new version "+r.dataClaim("this Vault"), r.New.Refused, r.New.Untried),
		upgrade.Proof("rehearse-back", "a copy on the current version "+r.dataClaim("this Vault")+", so a rollback works", r.Back.Refused, r.Back.Untried),
	}
	if r.Backup != nil {
		checks[0].Assertion = "a copy on the new version " + r.dataClaim("a copy on the current version")
		checks[1].Assertion = "a copy on the current version restores " + r.Backup.describe()
	}
	if len(r.requestCounts()) > 0 {
		checks[0].Assertion += ", and responds to the probes as the current version does"
	}
	if r.Compared[userTest] > 0 {
		checks[0].Assertion += ", and passes your test"
	}
	for _, hit := range r.Changed {
		id := r.New.KnownChanges[hit.Where]
		w := report.Warning{Check: checks[0].ID, Text: hit.Where + ": " + hit.What, Advice: upgrade.AdviceFor(id, r.From, r.To)}
		checks[0].Warnings = append(checks[0].Warnings, w.Text)
		if w.Advice != nil {
			w.Cause = id
			checks[0].WarningDetails = append(checks[0].WarningDetails, w)
		}
	}
	if r.Drill {
		checks = checks[1:]
		checks[0].ID, checks[0].Area = DrillID, "restore"
		if r.Back.Open > 0 {
			checks[0].Assertion += ", and serves requests after " + seconds(r.Back.Open)
		}
		checks = append(checks, r.Backup.ageChecks()...)
	}
	for _, u := range r.Unread {
		if u.Part == partRootProbes && !r.allowLimited {
			checks = append(checks, rootProbesCheck(u))
		} else if u.Blocks {
			checks = append(checks, upgrade.Proof("rehearse-"+strings.ReplaceAll(u.Part, " ", "-"), "checked in the copies: "+u.Part, nil, u.Part+": "+u.Why))
		}
	}
	judged := upgrade.Step{
		Name: "rehearse", From: r.From, To: cmp.Or(r.To, "another version"), Started: r.started, Ended: r.ended, Image: r.New.Image, ImageID: r.New.ImageID, Checks: checks,
		Accepted: r.accepted,
	}.Report(of)
	if r.Drill {
		// A gate recognizes the evidence of an upgrade by its profile.
		judged.Profile, judged.RunID = DrillProfile, DrillRunID(r.started)
	}
	return judged
}

// dataClaim states that a copy equals a reference, as far as it was compared.
func (r *Result) dataClaim(reference string) string {
	isData := func(u Unread) bool { return u.Part == partDeniedEngines || slices.Contains(order, part(u.Part)) }
	if slices.ContainsFunc(r.Unread, isData) {
		return "matches " + reference + " in the parts that were compared"
	}
	return "has the same data as " + reference
}

// partDeniedEngines is the Unread.Part for the kv engines that the token may not read in the original.
const partDeniedEngines = "some kv secrets"

func (b *Backup) describe() string {
	if b.Taken.IsZero() {
		return "the snapshot file"
	}
	return fmt.Sprintf("the snapshot of %s (%s old)", b.Taken.Format(time.RFC3339), seconds(math.Round(b.AgeSeconds)))
}

// count records the size of the reference inventory, and the parts that it lacks.
func (r *Result) count(reference *inventory) {
	r.Compared = map[string]int{}
	for _, p := range order {
		if err := reference.unread[p]; err != nil {
			r.Unread = append(r.Unread, Unread{string(p), errortext.Why(err), !errors.Is(err, errTooMany)})
		} else {
			r.Compared[string(p)] = len(reference.has[p])
		}
	}
	if len(reference.denied) > 0 {
		r.Unread = append(r.Unread, Unread{Part: partDeniedEngines, Why: reference.denied.Error(), Blocks: true})
	}
}

// noteAutoUnseal records the key service, and what an auto-unsealed copy cannot test.
func (r *Result) noteAutoUnseal(k *keyService) {
	r.KeyService, r.ProxiedHosts = net.JoinHostPort(k.host, strconv.Itoa(int(k.port))), k.proxied
	r.Unread = append(r.Unread, Unread{Part: "standbys and the outage of a leader change", Why: "an auto-unsealed copy has only one pod"})
}

func (r *Result) finish() *Result {
	r.Answer, r.ended = r.answer(), time.Now()
	return r
}

// Unread is a part that was not compared.
type Unread struct {
	Part string `json:"part"`
	Why  string `json:"why"`
	// Blocks is true if this makes the answer inconclusive.
	Blocks bool `json:"blocks"`
}

// applyControl makes a failure of the new version inconclusive if the current version got no further. An environment
// in which neither version works proves nothing about the upgrade.
func (r *Result) applyControl() {
	isControl := r.Back.Version == "" || r.Back.Version == r.From
	if len(r.New.Refused) == 0 || len(r.Back.Refused) == 0 || !isControl || r.New.Whole > 0 || r.Back.reached() > r.New.reached() {
		return
	}
	first := func(t *Trial) string { return t.Refused[0].Where + ": " + t.Refused[0].What }
	r.New.Untried = "a copy on the current version got no further, so the failure cannot be attributed to the upgrade: " + first(&r.New)
	r.Back.Untried = first(&r.Back)
	r.New.Refused, r.Back.Refused = nil, nil
}

// answer derives the overall outcome from the findings.
func (r *Result) answer() upgrade.Answer {
	switch {
	case len(r.New.Refused) > 0, len(r.Back.Refused) > 0, r.Backup.outdated():
		return upgrade.No
	case r.New.Untried != "", r.Back.Untried != "", slices.ContainsFunc(r.Unread, func(u Unread) bool { return u.Blocks }):
		return upgrade.Unsure
	}
	return upgrade.Go
}
