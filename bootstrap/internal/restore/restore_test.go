package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// fixed is a token that a test made.
type fixed string

func (f fixed) Token(context.Context) ([]byte, error) { return []byte(f), nil }

// disaster runs a cluster of n pods, stores data, takes a snapshot, and deletes all data. It returns with all pods
// running and empty.
func disaster(t *testing.T, n int) (r *rig, store objectstore.Store, taken snapshot.Taken) {
	t.Helper()
	r = newRig(t, n)
	store, taken = r.loseData(t)
	return r, store, taken
}

// loseData is disaster for a rig that has not started.
func (r *rig) loseData(t *testing.T) (store objectstore.Store, taken snapshot.Taken) {
	t.Helper()
	for _, p := range r.pods {
		p.startVault()
		p.startSidecar()
	}
	first := r.active()
	first.await("open-active")
	for _, p := range r.pods {
		p.await("open-active", "open-standby")
	}
	root := first.Client(r.secret(r.Ring.Root()))
	must(t, root.Sys().Mount("kv", &api.MountInput{Type: "kv"}))
	for i := range 50 {
		_, err := root.Logical().Write(fmt.Sprintf("kv/%d", i), map[string]any{"v": i})
		must(t, err)
	}
	store, err := objectstore.Open(objectstore.Options{URL: "file://" + t.TempDir()})
	must(t, err)
	taken = take(t, r, first, store)
	for _, p := range r.pods {
		p.stopSidecar()
		p.Kill()
		p.empty()
	}
	for _, p := range r.pods {
		p.startVault()
		p.startSidecar()
	}
	r.pods[0].await("empty-keys-exist")
	return store, taken
}

// take takes a snapshot with a token that may do nothing else.
func take(t *testing.T, r *rig, p *pod, store objectstore.Store) snapshot.Taken {
	t.Helper()
	root := p.Client(r.secret(r.Ring.Root()))
	hcl, err := os.ReadFile("../../policies/snapshot.hcl")
	must(t, err)
	must(t, root.Sys().PutPolicy("snapshot", string(hcl)))
	s, err := root.Auth().Token().CreateOrphan(&api.TokenCreateRequest{Policies: []string{"snapshot"}, NoDefaultPolicy: true, Period: "1h"})
	must(t, err)
	for _, path := range []string{"kv/1", "sys/mounts", "sys/storage/raft/configuration"} {
		if _, err := p.Client(s.Auth.ClientToken).Logical().Read(path); err == nil {
			t.Errorf("the token for snapshots reads %s", path)
		}
	}
	taker := snapshot.New(snapshot.Options{Source: snapshot.Of(p.own(t)), Tokens: fixed(s.Auth.ClientToken), Store: store, Every: time.Hour, Keep: 3, Log: slog.New(slog.DiscardHandler)})
	taken, err := taker.Take(t.Context())
	must(t, err)
	t.Logf("%+v", taken)
	return taken
}

// attempt is a restore on pod 0.
func attempt(r *rig, store objectstore.Store, name string) *restore {
	p := r.pods[0]
	dir, err := storage.Open(p.markers())
	must(r.T, err)
	return &restore{vault: p.own(r.T), peers: p.peers(), peerWait: peerWait, ring: r.Ring, key: r.key, threshold: 3, dir: dir, store: store, name: name,
		log: slog.New(slog.NewJSONHandler(&p.log, nil)), hit: func(string) {},
		restart: func(ctx context.Context, name string) error {
			return r.pods[name[len(name)-1]-'0'].Delete(ctx)
		}}
}

// holds verifies that the data is intact.
func holds(t *testing.T, p *pod, token string) {
	t.Helper()
	for i := range 50 {
		var s *api.Secret
		// A leader that gets no CPU for half a second loses its lease, and fails requests until the next election.
		testutil.Retry(t, "response", func() (err error) {
			s, err = p.Client(token).Logical().Read(fmt.Sprintf("kv/%d", i))
			return err
		})
		if s == nil || fmt.Sprint(s.Data["v"]) != fmt.Sprint(i) {
			t.Fatalf("kv/%d holds %+v", i, s)
		}
	}
}

func clean(t *testing.T, r *rig) {
	t.Helper()
	for _, name := range []string{"fresh", "rebuild", "restoring.snap"} {
		if exists(filepath.Join(r.pods[0].markers(), name)) {
			t.Errorf("%s is left behind", name)
		}
	}
}

// TestRestore restores a three-pod cluster while the other pods try to join at the worst moment.
func TestRestore(t *testing.T) {
	t.Parallel()
	r, store, taken := disaster(t, 3)
	a := attempt(r, store, taken.Name)
	requests := 0
	a.hit = func(moment string) {
		loading := moment == "restore-before-load" || moment == "restore-after-upload"
		if turn, _ := r.pods[0].state(); loading && turn.Facts.Initialised && turn.Facts.Fresh == "" {
			t.Errorf("%s: the sidecar takes Vault for one with data, and the kubelet may end it while it loads", moment)
		}
		if moment == "restore-before-unseal" {
			r.pods[0].CloseClusterPortLate() // without a cluster listener, it would remain the only voter
		}
		if moment != "restore-before-load" {
			return
		}
		// The other pods hold join challenges of the temporary Vault, which their sidecars' keys do not match.
		testutil.Retry(t, "peer that asks to join", func() error {
			requests = 0
			for _, p := range r.pods[1:] {
				if turn, _ := p.state(); turn.Facts.Initialised {
					requests++
					if has, _ := p.own(t).HasData(t.Context()); has { // one that was given shares is silent
						t.Errorf("%s only tried to join, but is reported to have data", p.Name)
					}
				}
			}
			if requests == 0 {
				return errors.New("none does")
			}
			return nil
		})
	}
	begin := time.Now()
	must(t, a.run(t.Context()))
	t.Logf("restored in %s, %d peers had asked to join", time.Since(begin).Round(time.Millisecond), requests)
	clean(t, r)
	holds(t, r.pods[0], r.secret(r.Ring.Root()))
	r.pods[0].await("open-active")
	names := r.voters(3)
	slices.Sort(names)
	if !slices.Equal(names, []string{"vault-0", "vault-1", "vault-2"}) {
		t.Errorf("raft's servers are %v", names)
	}
	t.Logf("three voters after %s", time.Since(begin).Round(time.Millisecond))
	if strings.Contains(r.pods[0].log.String(), "restarted a pod") {
		t.Error("a pod was restarted, which can interrupt its join")
	}
	ids := map[string]bool{}
	for _, p := range r.pods {
		if has, err := p.own(t).HasData(t.Context()); !has || err != nil {
			t.Errorf("%s has joined, and has data: %t, error %v", p.Name, has, err)
		}
		h, err := p.Client("").Sys().Health()
		must(t, err)
		ids[h.ClusterID] = true
	}
	if len(ids) != 1 {
		t.Errorf("the pods belong to %d clusters", len(ids))
	}
	t.Run("another one leads", func(t *testing.T) {
		r.pods[0].stopSidecar()
		r.pods[0].Kill()
		next := r.active()
		holds(t, next, r.secret(r.Ring.Root()))
		if next == r.pods[0] {
			t.Error("the dead Vault leads")
		}
	})
	t.Run("no second restore over data", func(t *testing.T) {
		r.pods[0].empty()
		r.pods[0].startVault()
		testutil.Retry(t, "answer", func() error { _, err := r.pods[0].own(t).SealStatus(t.Context()); return err })
		err := attempt(r, store, taken.Name).run(t.Context())
		if !errors.Is(err, ErrHasData) || !strings.Contains(err.Error(), "PVC") {
			t.Errorf("error %v; want a refusal because other pods have data", err)
		}
	})
	if log := r.pods[0].log.String(); strings.Contains(log, "cannot verify that the unseal keys") || strings.Contains(log, "does not specify its number of unseal keys") {
		t.Error("the snapshot of this Vault was not understood")
	}
	for _, p := range r.pods {
		for id := range 5 {
			if strings.Contains(p.log.String(), r.secret(r.Ring.Share(id))) {
				t.Errorf("the log of %s holds a share", p.Name)
			}
		}
	}
}

// This test uses the command line. One key is wrong, one is denied, and another cluster has a newer snapshot in the
// same location.
func TestMainRestoresTheLatest(t *testing.T) {
	t.Parallel()
	r, store, taken := disaster(t, 1)
	p := r.pods[0]
	theirs := snapshot.Name(taken.At.Add(time.Minute), taken.Index, "ffffffff-0000-4000-8000-000000000000")
	must(t, store.Put(t.Context(), theirs, bytes.NewReader(resealed(t, contents(t, store, taken.Name), func(sealed []byte) []byte {
		sealed[len(sealed)/2] ^= 1 // as with another key
		return sealed
	}))))
	must(t, r.Ring.Put(t.Context(), r.Ring.Share(0), wrongKey([]byte(r.secret(r.Ring.Share(0))))))
	r.Custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Secret: r.Ring.Share(1)})
	place := strings.TrimSuffix(store.URL(""), "/")
	args := []string{"-vault-addr", p.URL(), "-vault-ca", r.Path("ca.crt"), "-custody-endpoint", r.Custody.Endpoint, "-custody-project", "vaultproof-test",
		"-custody-audience", "https://custody.vaultproof.test", "-custody-ca", r.Path("custody-ca.crt"), "-custody-token-file", r.Path("token"),
		"-from", "latest", "-threshold", "2"} // the snapshot's threshold takes precedence
	env := map[string]string{"POD_NAME": p.Name, "STORAGE_DIR": p.markers(), "SNAPSHOT_URL": place}
	log := slog.New(slog.NewJSONHandler(&p.log, nil))
	lookup := func(name string) (string, bool) { v, ok := env[name]; return v, ok }
	if err := Main(t.Context(), append(slices.Clone(args), "-timeout", "1ns"), lookup, log); err == nil || !strings.Contains(err.Error(), "increase --timeout") {
		t.Errorf("a restore that takes too long: error %v; want one that names the flag", err)
	}
	must(t, Main(t.Context(), args, lookup, log))
	p.await("open-active")
	holds(t, p, r.secret(r.Ring.Root()))
	if !strings.Contains(p.log.String(), "accepts the provisioner token") {
		t.Error("the log does not report that the provisioner token is valid")
	}
}
