package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
)

// The active one of two real Vaults stores valid snapshots, and the other takes over after a step-down.
func TestSnapshots(t *testing.T) {
	parallel(t)
	r := newRig(t, 2)
	dir := r.Path("snapshots")
	must(t, os.Mkdir(dir, 0o700))
	for _, p := range r.pods {
		p.extra = []string{"-snapshot-url", "file://" + dir, "-snapshot-every", "1s", "-snapshot-keep", "2", "-snapshot-keep-days", "0"}
		p.startVault()
		p.startSidecar()
	}
	for _, p := range r.pods {
		p.await("ready", settle, ready)
	}
	// Raft refuses a snapshot while a peer joins, so only those after the join count.
	tookAfter := func(since time.Time) func(status.Status) bool {
		return func(s status.Status) bool {
			return s.Snapshot != nil && s.Snapshot.At.After(since) && s.Snapshot.LastError == ""
		}
	}
	first, joined := r.active(), time.Now()
	s := first.await("having taken a snapshot", settle, tookAfter(joined))
	// The next one is due a second after this one began, which on a busy machine is before it got its name.
	if s.Snapshot.SizeBytes == 0 || time.Until(s.Snapshot.Next).Abs() > settle || s.TokenTTLSeconds["snapshot"] <= 0 {
		t.Errorf("snapshot %+v, tokens %v", s.Snapshot, s.TokenTTLSeconds)
	}
	if got := len(r.versions()); got != 11 {
		t.Errorf("the key store has %d secrets, want one more than without snapshots", got)
	}
	must(t, first.Client(r.secret(r.Ring.Root())).Sys().StepDown())
	first.await("standby without tokens", settle, func(s status.Status) bool { return s.Role == "standby" && len(s.TokenTTLSeconds) == 0 })
	r.active().await("having taken another snapshot", settle, tookAfter(time.Now()))
	for _, p := range r.pods {
		must(t, p.stop())
	}
	kept, err := filepath.Glob(filepath.Join(dir, "vault-*.snap"))
	must(t, err)
	if len(kept) < 1 || len(kept) > 3 { // a pod may be stopped before it deletes the oldest
		t.Fatalf("snapshots %v, want about the newest 2", kept)
	}
	for _, name := range kept {
		f, err := os.Open(name)
		must(t, err)
		info, err := snapshot.Check(f)
		must(t, err)
		must(t, f.Close())
		t.Logf("%s: raft index %d, %d shares", filepath.Base(name), info.Index, info.Shares)
	}
}

// The sidecar reports a drill's result. This test is not parallel,
// because a drill ends an OS thread, which kills the processes that other tests started from that thread.
func TestRestoreDrillIsReported(t *testing.T) {
	r := newRig(t, 1)
	p := r.pods[0]
	url := "-snapshot-url=file://" + r.Path("snapshots")
	must(t, os.Mkdir(r.Path("snapshots"), 0o700))
	p.extra = []string{url, "-snapshot-drill=24"}
	p.startVault()
	p.startSidecar()
	s := p.await("having taken a snapshot", settle, func(s status.Status) bool { return s.Snapshot != nil && s.Snapshot.Name != "" })
	must(t, dispatch(t.Context(), []string{"restore-drill", url, "-drill-dir=" + r.Path("drill"), "-vault-program=" + p.Binary,
		"-custody-endpoint=" + r.Custody.Endpoint, "-custody-project=" + secretmanagertest.Project, "-custody-audience=" + secretmanagertest.Audience,
		"-custody-ca=" + r.Path("custody-ca.crt"), "-custody-token-file=" + r.Path("token")}))
	// The sidecar reads the result at startup and every few minutes.
	must(t, p.stop())
	p.startSidecar()
	got := p.await("telling of the drill", settle, func(s status.Status) bool {
		return s.Snapshot != nil && s.Snapshot.Stored != nil && s.Snapshot.Stored.Drill != nil
	}).Snapshot.Stored
	if got.Drill.Restored != s.Snapshot.Name || got.Drill.Error != "" || !got.DrillDue.After(got.Drill.At) {
		t.Errorf("the status is %+v, due %s; want %s restored, and another drill a day later", got.Drill, got.DrillDue, s.Snapshot.Name)
	}
}

func TestWorthTaking(t *testing.T) {
	good := machine.Facts{Role: machine.Active, Provisioned: true}
	for name, tt := range map[string]struct {
		change func(*machine.Facts)
		want   bool
	}{
		"active":                {func(*machine.Facts) {}, true},
		"standby":               {func(f *machine.Facts) { f.Role = machine.Standby }, false},
		"in a restore":          {func(f *machine.Facts) { f.Fresh = storage.Restore }, false},
		"tokens not looked at":  {func(f *machine.Facts) { f.Provisioned = false }, false},
		"tokens in trouble":     {func(f *machine.Facts) { f.Provisioned, f.Provision.Kind = false, "failing" }, true},
		"served with a caution": {func(f *machine.Facts) { f.Provision.Kind = "reservation" }, true},
	} {
		f := good
		tt.change(&f)
		if got := worthTaking(f); got != tt.want {
			t.Errorf("%s: %t, want %t", name, got, tt.want)
		}
	}
}
