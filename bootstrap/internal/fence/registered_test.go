package fence

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/registrar"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// newlyElected sets up vault-1 as elected, announced and still holding its state lock. Its peers know that it leads.
func newlyElected(w *world) *Fence {
	w.register()
	for _, pod := range []string{"vault-0", "vault-1", "vault-2"} {
		w.set(pod, func(v *fakeVault) { v.names = "vault-1" })
	}
	f := w.fence("vault-1")
	w.run(f)
	time.Sleep(longEnough)
	w.set("vault-1", func(v *fakeVault) { v.hung = true })
	w.announce("vault-1", "true")
	return f
}

// The label is set when Vault starts serving.
func TestTrueWhenVaultServes(t *testing.T) {
	for _, takes := range []time.Duration{0, 20 * time.Millisecond, 700 * time.Millisecond, 1100 * time.Millisecond, 5 * time.Second, 40 * time.Second} {
		in(t, func(t *testing.T, w *world) {
			newlyElected(w)
			time.Sleep(takes)
			if got := w.labels(); got != "" {
				t.Errorf("takes %s: labeled %q before it serves", takes, got)
			}
			w.set("vault-1", func(v *fakeVault) { v.hung, v.active = false, true })
			within := 100 * time.Millisecond
			if takes > activationTimeout {
				within = every + 100*time.Millisecond
			}
			time.Sleep(within)
			if got := w.labels(); got != "vault-1" {
				t.Errorf("takes %s: labeled %q %s after it serves; want vault-1", takes, got, within)
			}
		})
	}
}

// After a restart of all pods, the kubelet updates the pod's status while the fence gathers evidence.
func TestStatusUpdatesDoNotDelayTheLabel(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.before = func(_, pod, value string) {
			if value == "true" {
				w.label(pod, "updated", time.Now().String())
			}
		}
		newlyElected(w)
		w.set("vault-1", func(v *fakeVault) { v.hung, v.active = false, true })
		time.Sleep(100 * time.Millisecond)
		if got := w.labels(); got != "vault-1" {
			t.Errorf("labeled %q; want vault-1 within 100 ms", got)
		}
	})
}

// An unresponsive former leader must not delay the label beyond 100 ms.
func TestTrueWithoutOnePeer(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.put("vault-0", "true")
		newlyElected(w)
		w.set("vault-0", func(v *fakeVault) { v.hung = true })
		time.Sleep(200 * time.Millisecond)
		w.set("vault-1", func(v *fakeVault) { v.hung, v.active = false, true })
		time.Sleep(100 * time.Millisecond)
		if got := w.labels(); got != "vault-0 vault-1" {
			t.Errorf("labeled %q; want vault-1 too within 100 ms", got)
		}
		time.Sleep(peerDelay + settle)
		if got := w.labels(); got != "vault-1" {
			t.Errorf("labeled %q; want only vault-1 soon after", got)
		}
		// Kubernetes delays a Service that changes twice in quick succession.
		if when := w.wroteWhen(); len(when) != 2 || when[1].Sub(when[0]) < peerDelay {
			t.Errorf("wrote %q at %v; want two writes at least %s apart", w.wrote(), when, peerDelay)
		}
	})
}

// If the former leader's label went first, the Service would have no endpoint for a second.
func TestLateMajorityKeepsTheOrderOfTheLabels(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.put("vault-0", "true")
		newlyElected(w)
		peersName := func(leader string) {
			w.set("vault-0", func(v *fakeVault) { v.names = leader })
			w.set("vault-2", func(v *fakeVault) { v.names = leader })
		}
		peersName("")
		w.set("vault-1", func(v *fakeVault) { v.hung, v.active = false, true })
		time.Sleep(3 * peerDelay)
		peersName("vault-1")
		time.Sleep(longEnough)
		if got, want := w.wrote(), []string{"vault-1: vault-1=true", "vault-1: vault-0=false"}; !slices.Equal(got, want) {
			t.Fatalf("wrote %q; want %q", got, want)
		}
		if when := w.wroteWhen(); when[1].Sub(when[0]) < peerDelay {
			t.Errorf("wrote the labels %s apart; want at least %s", when[1].Sub(when[0]), peerDelay)
		}
	})
}

// With peers, the local Vault's claim is not enough.
func TestTrueRequiresMajority(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		newlyElected(w)
		for _, pod := range []string{"vault-0", "vault-2"} {
			w.set(pod, func(v *fakeVault) { v.names = "vault-0" })
		}
		w.set("vault-1", func(v *fakeVault) { v.hung, v.active = false, true })
		time.Sleep(longEnough)
		if got := w.labels(); got != "" {
			t.Errorf("labeled %q without a majority", got)
		}
	})
}

// An announced step-down is trusted even if Vault does not respond. Only an unsealed Vault waits for a successor.
func TestFalseWithoutSuccessor(t *testing.T) {
	for sealed, wait := range map[string]time.Duration{"true": 0, "false": successorWait} {
		in(t, func(t *testing.T, w *world) {
			w.register()
			w.elect("vault-1", "vault-0", "vault-2")
			w.run(w.fence("vault-1"))
			time.Sleep(longEnough)
			if got := w.labels(); got != "vault-1" {
				t.Fatalf("labeled %q; want vault-1", got)
			}
			w.set("vault-1", func(v *fakeVault) { v.hung = true })
			w.announce("vault-1", "false")
			w.announced["vault-1"].Announce(map[string]string{registrar.Sealed: sealed})
			time.Sleep(wait + 20*time.Millisecond)
			if got := w.labels(); got != "" {
				t.Errorf("sealed %s: labeled %q more than %s after Vault announced false", sealed, got, wait)
			}
		})
	}
}

// Announcements made during an API server outage are not lost, and outdated ones are not written.
func TestAnnouncedWithoutAPIServer(t *testing.T) {
	for _, last := range []string{"true", "false"} {
		in(t, func(t *testing.T, w *world) {
			newlyElected(w)
			w.mu.Lock()
			w.cut[[2]string{"vault-1", "api"}] = true
			w.mu.Unlock()
			for i := range 5 { // true at first and in the end
				active := i%2 == 0
				w.set("vault-1", func(v *fakeVault) { v.hung, v.active, v.version = false, active, "1.21.2" })
				w.announce("vault-1", word(active))
				time.Sleep(11 * time.Second)
			}
			if last == "false" {
				w.set("vault-1", func(v *fakeVault) { v.hung = true })
				w.announce("vault-1", "false")
			}
			time.Sleep(11 * time.Second)
			s := w.status("vault-1")
			if s.Labels.Pending[registrar.Version] != "1.21.2" || time.Since(s.Labels.PendingSince) < 50*time.Second || s.Labels.LastError == "" {
				t.Errorf("pending %v since %s, error %q; want the labels, for about a minute", s.Labels.Pending, time.Since(s.Labels.PendingSince), s.Labels.LastError)
			}
			if m := w.metrics("vault-1"); strings.Contains(m, "vaultproof_labels_pending 0") || strings.Contains(m, "vaultproof_labels_pending_seconds 0\n") {
				t.Errorf("metrics:\n%s", m)
			}
			w.mu.Lock()
			clear(w.cut)
			w.mu.Unlock()
			// Allow for a call that times out, the backoff, and repeated queries, which time out if Vault hangs.
			time.Sleep(5 * time.Second)
			if last == "false" {
				time.Sleep(2 * requestTimeout)
			}
			want := map[string]string{"true": "vault-1", "false": ""}[last]
			if got := w.labels(); got != want {
				t.Errorf("labeled %q after the API server is back; want %q", got, want)
			}
			if p := w.of("vault-1"); p[registrar.Sealed] != "false" || p[registrar.Version] != "1.21.2" {
				t.Errorf("labels %v", p)
			}
			if last == "false" && slices.Contains(w.wrote(), "vault-1: vault-1=true") {
				t.Errorf("wrote %v; the value true was stale", w.wrote())
			}
			if s := w.status("vault-1"); len(s.Labels.Pending) != 0 || !s.Labels.PendingSince.IsZero() {
				t.Errorf("still pending: %v", s.Labels.Pending)
			}
		})
	}
}

// Informational labels do not delay vault-active.
func TestOthersAreRefused(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.refuseOthers = true
		newlyElected(w)
		w.set("vault-1", func(v *fakeVault) { v.hung, v.active = false, true })
		time.Sleep(100 * time.Millisecond)
		if got := w.labels(); got != "vault-1" {
			t.Errorf("labeled %q; want vault-1", got)
		}
		w.announce("vault-1", "false")
		time.Sleep(successorWait + 20*time.Millisecond)
		if got := w.labels(); got != "" {
			t.Errorf("labeled %q; want none", got)
		}
		if m := w.metrics("vault-1"); !strings.Contains(m, `vaultproof_label_errors_total{kind="invalid"}`) {
			t.Errorf("metrics:\n%s", m)
		}
	})
}

// Vault does not repeat announcements for a restarted sidecar, so the fence must derive the labels from queries.
func TestRestartedSidecar(t *testing.T) {
	for name, tt := range map[string]struct {
		vault  func(v *fakeVault)
		active string
		sealed string
	}{
		"active":  {func(v *fakeVault) { v.active, v.names = true, "vault-1" }, "true", "false"},
		"standby": {func(v *fakeVault) { v.names = "vault-0" }, "false", "false"},
		"sealed":  {func(v *fakeVault) { v.sealed = true }, "false", "true"},
	} {
		in(t, func(t *testing.T, w *world) {
			w.register()
			for _, pod := range []string{"vault-0", "vault-2"} {
				w.set(pod, func(v *fakeVault) { v.names = "vault-1" })
			}
			w.set("vault-1", tt.vault)
			w.label("vault-1", Label, map[string]string{"true": "false", "false": "true"}[tt.active])
			w.label("vault-1", registrar.Sealed, "unknown")
			w.run(w.fence("vault-1"))
			time.Sleep(time.Second)
			l := w.of("vault-1")
			if l[Label] != tt.active || l[registrar.Sealed] != tt.sealed || l[registrar.Initialised] != "true" || l[registrar.PerfStandby] != "false" {
				t.Errorf("%s: labels %v", name, l)
			}
		})
	}
}

// A Vault that announces itself but fails to become active is polled no more often than a standby.
func TestActivationFails(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		newlyElected(w)
		time.Sleep(time.Second)
		w.set("vault-1", func(v *fakeVault) { v.hung = false })
		time.Sleep(longEnough)
		before := w.reads.Load()
		time.Sleep(time.Minute)
		if n := w.reads.Load() - before; w.labels() != "" || n > 100 {
			t.Errorf("labeled %q, %d reads of pods in a minute; want none, and three every two seconds", w.labels(), n)
		}
	})
}

// An activation that hangs causes few additional reads.
func TestActivationHangs(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		newlyElected(w)
		before := w.reads.Load()
		time.Sleep(activationTimeout)
		if n := w.reads.Load() - before; n > 110 {
			t.Errorf("%d reads of pods in %s; want three a second", n, activationTimeout)
		}
	})
}

// With fencing disabled, the local Vault is the majority.
func TestRegisteredAlone(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.register()
		w.put("vault-0", "true") // must be left unchanged
		w.elect("vault-1")
		o := w.fence("vault-1").o
		o.Pods, o.Peers = []string{"vault-1"}, nil
		f, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		w.run(f)
		time.Sleep(time.Second)
		if got := w.labels(); got != "vault-0 vault-1" {
			t.Errorf("labeled %q; want vault-1, and vault-0 untouched", got)
		}
	})
}

// Announced labels are logged as published; changes by other writers are logged as repaired.
func TestPublishedOrRepaired(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		newlyElected(w)
		w.set("vault-1", func(v *fakeVault) { v.hung, v.active = false, true })
		time.Sleep(longEnough)
		if log := w.log.String(); strings.Contains(log, "repaired") || !strings.Contains(log, "published") {
			t.Errorf("log:\n%s", log)
		}
		w.put("vault-1", "false")
		time.Sleep(longEnough)
		if log := w.log.String(); strings.Count(log, "label repaired") != 1 || w.labels() != "vault-1" {
			t.Errorf("labeled %q, log:\n%s", w.labels(), log)
		}
	})
}

func word(b bool) string { return map[bool]string{true: "true", false: "false"}[b] }

func (w *world) status(pod string) (s status.Status) {
	w.t.Helper()
	rec := httptest.NewRecorder()
	w.boards[pod].Handler().ServeHTTP(rec, httptest.NewRequest(http.MethodGet, "/status", nil))
	if err := json.Unmarshal(rec.Body.Bytes(), &s); err != nil {
		w.t.Fatal(err)
	}
	return s
}

// of returns all labels of a pod.
func (w *world) of(pod string) map[string]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pods[pod].Labels // replaced with each change
}

// The Service must have an endpoint whenever kube-proxy syncs.
func TestPodKeepsItsLabelUntilTheSuccessorHasIt(t *testing.T) {
	t.Run("termination", func(t *testing.T) { testLabelHandover(t, true, longEnough) })
	t.Run("step-down", func(t *testing.T) { testLabelHandover(t, false, successorWait/2) })
}

func testLabelHandover(t *testing.T, terminating bool, election time.Duration) {
	in(t, func(t *testing.T, w *world) {
		w.register()
		w.elect("vault-0", "vault-1", "vault-2")
		w.run(w.fence("vault-0"))
		w.run(w.fence("vault-1"))
		time.Sleep(longEnough)
		w.mu.Lock()
		leaving := w.pods["vault-0"]
		leaving.Terminating = terminating
		w.pods["vault-0"] = leaving
		w.mu.Unlock()
		w.set("vault-0", func(v *fakeVault) { v.active, v.names = false, "" })
		w.announce("vault-0", "false")
		time.Sleep(election)
		if got := w.labels(); got != "vault-0" {
			t.Errorf("labeled %q after the step-down; want vault-0", got)
		}
		w.elect("vault-1", "vault-0", "vault-2")
		time.Sleep(longEnough)
		if got, want := w.wrote(), []string{"vault-1: vault-1=true", "vault-1: vault-0=false"}; !slices.Equal(got[len(got)-2:], want) {
			t.Errorf("wrote %q; want it to end with %q", got, want)
		}
		if m := w.metrics("vault-1"); strings.Contains(m, `vaultproof_label_repairs_total{pod="vault-0"} 1`) {
			t.Errorf("the handover was counted as a repair:\n%s", m)
		}
	})
}
