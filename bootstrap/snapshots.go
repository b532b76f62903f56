package main

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// snapshots holds the snapshot flags. The snapshot token exists only if snapshots are enabled.
type snapshots struct {
	url, endpoint string
	every         time.Duration
	keep          int
	keepDays      int
	drill         int
}

func (s *snapshots) flags(fs *flag.FlagSet) {
	fs.StringVar(&s.url, "snapshot-url", "", "where the active pod stores Raft snapshots: file:///path on a volume shared by all pods, or gs://bucket/prefix; empty disables snapshots")
	fs.StringVar(&s.endpoint, "snapshot-endpoint", "", "address of a Cloud Storage-compatible server, as http://host:port; defaults to Google Cloud Storage")
	fs.DurationVar(&s.every, "snapshot-every", time.Hour, "interval between snapshots; 0 disables them, and only \"bootstrap restore\" uses --snapshot-url")
	fs.IntVar(&s.keep, "snapshot-keep", 24, "number of recent snapshots to keep; older ones are deleted after a new one is verified")
	fs.IntVar(&s.keepDays, "snapshot-keep-days", 30, "number of past days whose first snapshot is also kept; 0 keeps only the recent snapshots")
	fs.IntVar(&s.drill, "snapshot-drill", 0, "number of snapshots after which \"bootstrap restore-drill\" is expected to restore one into a temporary Vault; a missed drill is reported as overdue; 0 means no drills are expected")
}

// on reports whether snapshots are taken.
func (s *snapshots) on() bool { return s.url != "" && s.every > 0 }

func (s *snapshots) check() error {
	switch {
	case s.endpoint != "" && !strings.HasPrefix(s.url, "gs://"):
		return fmt.Errorf("--snapshot-endpoint requires a bucket, but --snapshot-url is %q: set it to gs://bucket/prefix, or omit the endpoint", s.url)
	case s.url == "":
		return nil
	case s.every < 0 || (s.every > 0 && s.every < time.Second):
		return fmt.Errorf("--snapshot-every %s is too short: use 1s or more, or 0 to disable snapshots", s.every)
	case s.keep < 1:
		return errors.New("--snapshot-keep must be at least 1: the newest snapshot is never deleted")
	case s.keepDays < 0:
		return fmt.Errorf("invalid --snapshot-keep-days %d: use 1 or more, or 0 to keep no daily snapshots", s.keepDays)
	case s.drill < 0:
		return fmt.Errorf("invalid --snapshot-drill %d: use 1 or more, or 0 to disable drills", s.drill)
	}
	if _, err := s.open(); err != nil {
		return fmt.Errorf("--snapshot-url or --snapshot-endpoint: %w", err)
	}
	return nil
}

func (s *snapshots) open() (objectstore.Store, error) {
	return objectstore.Open(objectstore.Options{URL: s.url, Endpoint: s.endpoint})
}

// taker returns the snapshot Taker, or nil if snapshots are disabled.
func (s *snapshots) taker(own *vault.Client, ring *keys.Ring, holder string, board *status.Board, log *slog.Logger) (*snapshot.Taker, error) {
	if !s.on() {
		return nil, nil
	}
	store, err := s.open()
	if err != nil {
		return nil, err
	}
	return snapshot.New(snapshot.Options{
		Source: snapshot.InSeries(snapshot.Of(own), *ring, keys.DeploymentOf(holder)),
		Tokens: snapshot.CustodyToken{Ring: ring, Secret: ring.Snapshot()}, Store: store,
		Every: s.every, Keep: s.keep, KeepDays: s.keepDays, DrillEvery: s.drill, Log: log,
		Report: func(r snapshot.Report) {
			board.SetSnapshot(status.Snapshot{Name: r.Last.Name, At: r.Last.At, SizeBytes: r.Last.Size, LastError: r.Error, Next: r.Next.UTC(), Due: r.Due.UTC()})
		},
		Stored: func(s snapshot.Stored) {
			stored := status.StoredSnapshots{Future: s.Future, DrillDue: s.DrillDue.UTC()}
			if d := s.Drill; d.Snapshot != "" {
				stored.Drill = &status.Drill{Snapshot: d.Snapshot, At: d.At, Seconds: d.Seconds, Error: d.Error, Restored: d.Restored}
			}
			board.SetStoredSnapshots(stored)
		},
	}), nil
}

// worthTaking reports whether this pod's Vault has something to take a snapshot of: it is active,
// neither a restore nor a key rotation is under way, its tokens were checked once, or could not be, and the claim
// allows it.
func worthTaking(f machine.Facts) bool {
	return f.Role == machine.Active && f.Fresh == "" && !f.Rotating && (f.Provisioned || f.Provision.Kind != "") &&
		f.Standing.MayWrite()
}
