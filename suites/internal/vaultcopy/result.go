package vaultcopy

import (
	"errors"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
)

// Hit describes a failure or a difference.
type Hit struct{ Where, What string }

// String returns both on one line.
func (h Hit) String() string { return h.Where + ": " + h.What }

// Trial is the result of one copy.
type Trial struct {
	// Version is the version that the copy reports.
	Version string
	Image   string
	// ImageID includes the image digest. It is empty if no pod ran.
	ImageID string
	// Pods is the number of pods in the copy; zero if none started.
	Pods int
	// Open is the time in seconds from empty pods until Vault was active with the snapshot. Whole is the time until all
	// pods were voters.
	Open  float64
	Whole float64
	// Refused lists the copy's failures and its differences from the original. For the new version, it also lists the
	// requests that worked only on the current version, and a failure of the user's test.
	Refused []Hit
	// Untried explains why the test was not completed. It is empty otherwise.
	Untried string
	// Stopped means that a failure of the copy ended the test before its last step.
	Stopped bool
	// KnownChanges has an entry for each probe in Refused and Result.Changed, by its Where: the ID of the change in Vault
	// that it indicates, or "".
	KnownChanges map[string]string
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

// Result is what the copies have shown. [Result.AddTo] turns it into checks.
type Result struct {
	From string
	To   string
	// New is the copy on the new version. Back is the copy on the current version, which tests the rollback.
	New  Trial
	Back Trial
	// Drill means that only the restore of Backup was tested, and no upgrade. Back has the recovery time.
	Drill bool
	// Backup is nil if the rehearsal took its own snapshot.
	Backup *Backup
	// KeyService is the HOST:PORT that the copies of an auto-unsealed Vault could reach.
	KeyService string
	// ProxiedHosts are the key service and its token source, if the copies reached them through a proxy.
	ProxiedHosts []string
	// Outage is for how many seconds no write succeeded while another pod became active; zero if it was not measured.
	Outage float64
	// Compared counts the compared entries of each part, and the requests of each area that both copies received.
	Compared map[string]int
	// Coverage is nil if no requests were compared.
	Coverage *report.UpgradeCoverage
	// Limited means that the copies had no root token. See LimitedNotice.
	Limited bool
	// Changed lists the responses that differ, but break only a client that depends on them.
	Changed []Hit
	// Unread are parts that were not compared.
	Unread []Unread
	// SnapshotBytes is the size of the snapshot.
	SnapshotBytes int64

	started  time.Time
	accepted []report.Acceptance
}

// newResult starts the result of a rehearsal on a Vault with the given version.
func newResult(version string, opts Options) *Result {
	r := &Result{From: version, Drill: opts.To == "", started: time.Now()}
	r.Accept(opts.Accepted)
	if a := opts.Archive; a != nil {
		r.Backup = &Backup{File: a.name, Taken: a.taken.UTC(), MaxAgeSeconds: opts.MaxAge.Seconds()}
		if !a.taken.IsZero() {
			r.Backup.AgeSeconds = max(0, r.started.Sub(a.taken).Seconds())
		}
	}
	return r
}

// partDeniedEngines is the Unread.Part for the kv engines that the token may not read in the original.
const partDeniedEngines = "some kv secrets"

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
	if !r.Drill {
		r.Unread = append(r.Unread, Unread{Part: "standbys and the outage of a leader change", Why: "an auto-unsealed copy has only one pod"})
	}
}

// noteUnprobed records the addresses from which the isolation was not verified, each with the reason. A drill needs
// this record too, because its copy also has live leases.
func (r *Result) noteUnprobed(reasons map[string]string) {
	for _, address := range slices.Sorted(maps.Keys(reasons)) {
		r.Unread = append(r.Unread, Unread{Part: "isolation from " + address, Why: reasons[address]})
	}
}

// Unread is a part that was not compared.
type Unread struct {
	Part string
	Why  string
	// Blocks is true if this makes the answer inconclusive.
	Blocks bool
}

// applyControl makes a failure of the new version inconclusive if the current version got no further. An environment
// in which neither version works proves nothing about the upgrade.
func (r *Result) applyControl() {
	isControl := r.Back.Version == "" || r.Back.Version == r.From
	if len(r.New.Refused) == 0 || len(r.Back.Refused) == 0 || !isControl || r.New.Whole > 0 || r.Back.reached() > r.New.reached() {
		return
	}
	r.New.Untried = "a copy on the current version got no further, so the failure cannot be attributed to the upgrade: " + r.New.Refused[0].String()
	r.Back.Untried = r.Back.Refused[0].String()
	r.New.Refused, r.Back.Refused = nil, nil
}
