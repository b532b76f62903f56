package snapshot

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/fixtures/realvault"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// stalling is a store that, while on, stalls after the start of a snapshot.
type stalling struct {
	objectstore.Store
	on   atomic.Bool
	puts atomic.Int32
}

func (s *stalling) Put(ctx context.Context, name string, r io.Reader) error {
	s.puts.Add(1)
	if !s.on.Load() {
		return s.Store.Put(ctx, name, r)
	}
	if _, err := io.ReadFull(r, make([]byte, 100)); err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}

// A running snapshot blocks a handover, so it is canceled without a failure and retried soon.
func TestSnapshotIsCanceledForHandover(t *testing.T) {
	for name, tt := range map[string]struct {
		begin, over func(*Taker, *atomic.Bool) // start and end the cause of the cancellation
	}{
		"the role is lost": {func(b *Taker, _ *atomic.Bool) { b.Role(false) }, func(b *Taker, _ *atomic.Bool) { b.Role(true) }},
		"a stop has begun": {func(_ *Taker, leaving *atomic.Bool) { leaving.Store(true) }, func(_ *Taker, leaving *atomic.Bool) { leaving.Store(false) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, 1)
				old := b.add(time.Now().Add(-2*time.Hour), 7)
				store, leaving := &stalling{Store: b.store}, &atomic.Bool{}
				store.on.Store(true)
				b.taker.Store, b.taker.Leaving = store, leaving.Load
				b.taker.Role(true)
				b.run(func() {
					time.Sleep(time.Minute)
					if !b.taker.Busy() {
						t.Fatal("no snapshot is under way")
					}
					tt.begin(b.taker, leaving)
					time.Sleep(2 * leavingEvery)
					synctest.Wait()
					if b.taker.Busy() {
						t.Fatal("the snapshot continues, and Vault cannot hand over")
					}
					if names := b.names(); !slices.Equal(names, []string{old}) {
						t.Errorf("the store has %q, want only the last valid snapshot, %s", names, old)
					}
					tt.over(b.taker, leaving)
					time.Sleep(retryAfterCancel / 2)
					synctest.Wait()
					if n := store.puts.Load(); n != 1 {
						t.Errorf("%d attempts within half a minute, want one: Vault was just silent", n)
					}
					store.on.Store(false)
					time.Sleep(retryAfterCancel)
					synctest.Wait()
				})
				if r := b.last(); r.Last.Name == "" || !r.Due.After(time.Now()) {
					t.Errorf("report %+v, want another snapshot after a minute", r)
				}
				for _, r := range b.reports {
					if r.Error != "" {
						t.Errorf("it is reported as a failure: %s", r.Error)
					}
				}
				if strings.Contains(b.log.String(), "snapshot failed") {
					t.Errorf("it is logged as a failure: %s", b.log.String())
				}
			})
		})
	}
}

// Repeated cancellations are reported as a failure, even though the process re-executes itself after each attempt.
func TestRepeatedCancellationsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 1)
		store := &stalling{Store: b.store}
		store.on.Store(true)
		b.taker.Store = store
		for range 2 {
			b.taker.Role(true)
			b.run(func() {
				time.Sleep(retryAfterCancel / 2)
				synctest.Wait()
				if n := store.puts.Load(); n != 1 {
					t.Errorf("%d attempts within half a minute, want one: Vault was just silent", n)
				}
				time.Sleep(retryAfterCancel)
				b.taker.Role(false)
				synctest.Wait()
			})
			next := New(b.taker.Options)
			next.Resume(b.taker.Progress())
			b.taker = next
		}
		if r := b.last(); !strings.Contains(r.Error, "the last 2 snapshots were canceled") {
			t.Errorf("report %+v, want a failure with its reason", r)
		}
	})
}

// A real Vault steps down and responds again once the snapshot is canceled.
func TestVaultStepsDownDuringASnapshot(t *testing.T) {
	g := realvault.New(t)
	server := g.Vaults(1)[0]
	server.Start()
	v := server.Initialize()
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	root := v.Root()
	testutil.Must(t, root.Sys().Mount("kv", &api.MountInput{Type: "kv"}))
	for i := range 20 { // more than the buffers of a connection hold
		content := make([]byte, 600<<10)
		_, _ = rand.Read(content)
		_, err := root.Logical().Write(fmt.Sprintf("kv/%d", i), map[string]any{"v": base64.StdEncoding.EncodeToString(content)})
		testutil.Must(t, err)
	}
	own, err := vault.New(v.URL(), g.Path("ca.crt"), "localhost")
	testutil.Must(t, err)
	folder, err := objectstore.Open(objectstore.Options{URL: "file://" + t.TempDir()})
	testutil.Must(t, err)
	store := &stalling{Store: folder}
	store.on.Store(true)
	taker := New(Options{Source: Of(own), Tokens: fixedToken(v.Keys.RootToken), Store: store, Every: time.Hour, Log: slog.New(slog.DiscardHandler)})
	taker.Role(true)
	ended := make(chan struct{})
	running, stop := context.WithCancel(t.Context())
	go func() {
		defer close(ended)
		taker.Run(running)
	}()
	defer func() { stop(); <-ended }()
	testutil.Eventually(t, "an upload", func() bool { return store.puts.Load() > 0 })
	answers := func() error {
		_, err := own.SealStatus(ctx)
		return err
	}
	testutil.Must(t, answers())
	reported := make(chan error, 1)
	go func() { reported <- own.StepDown(ctx, []byte(v.Keys.RootToken)) }()
	testutil.Eventually(t, "a Vault that waits for the snapshot", func() bool { return answers() != nil })
	taker.Role(false)
	testutil.Must(t, <-reported)
	testutil.Retry(t, "a response", answers)
}
