package fence

import (
	"testing"
	"time"
)

// lonely makes vault-1 active and the only running Vault.
func lonely(w *world) {
	for _, pod := range []string{"vault-0", "vault-2"} {
		w.set(pod, func(v *fakeVault) { v.dead = true })
	}
	w.set("vault-1", func(v *fakeVault) { v.active, v.names = true, "vault-1" })
}

// The only Vault that is left is routed to, though there is no majority of pods any more.
func TestTheOnlyVault(t *testing.T) {
	for name, hang := range map[string]bool{"others are gone": false, "others are silent": true} {
		in(t, func(t *testing.T, w *world) {
			w.register()
			lonely(w)
			for _, pod := range []string{"vault-0", "vault-2"} {
				w.set(pod, func(v *fakeVault) { v.hung = hang })
			}
			w.run(w.fence("vault-1"))
			time.Sleep(soloPeriod - time.Second)
			if got := w.wrote(); len(got) != 0 {
				t.Errorf("%s: wrote %q too early", name, got)
			}
			time.Sleep(4 * time.Second)
			if got := w.labels(); got != "vault-1" {
				t.Errorf("%s: labeled %q; want vault-1", name, got)
			}
			w.put("vault-1", "false")
			time.Sleep(maxRoundGap)
			if got := w.labels(); got != "vault-1" {
				t.Errorf("%s: labeled %q after it was tampered with; want it trusted while it is the only pod", name, got)
			}
		})
	}
}

func TestNotTheOnlyVault(t *testing.T) {
	for name, change := range map[string]func(*world, *Fence){
		"a pod names another": func(w *world, _ *Fence) {
			w.set("vault-2", func(v *fakeVault) { v.dead, v.names = false, "vault-0" })
		},
		"another pod wears the label": func(w *world, _ *Fence) { w.put("vault-2", "true") },
		"paused again and again":      func(_ *world, f *Fence) { f.o.Self = slow{f.o.Self, maxRoundGap} },
	} {
		in(t, func(t *testing.T, w *world) {
			lonely(w)
			f := w.fence("vault-1")
			change(w, f)
			w.run(f)
			time.Sleep(4 * soloPeriod)
			if got := w.wrote(); len(got) != 0 {
				t.Errorf("%s: wrote %q; want nothing", name, got)
			}
		})
	}
}

// The time that a Vault was active before it was partitioned from its peers must not count toward soloPeriod.
func TestTimeBeforePartitionDoesNotCount(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.register()
		w.elect("vault-1", "vault-0", "vault-2")
		w.run(w.fence("vault-1"))
		time.Sleep(4 * soloPeriod)
		w.mu.Lock()
		w.cut[[2]string{"vault-1", "vault-0"}], w.cut[[2]string{"vault-1", "vault-2"}] = true, true
		w.mu.Unlock()
		w.put("vault-1", "false") // as the next leader's fence would
		time.Sleep(10 * time.Second)
		if got := w.labels(); got != "" {
			t.Errorf("labeled %q; want none", got)
		}
	})
}

func TestFirstVaultIsLabeledWhileItsPeersAreEmpty(t *testing.T) {
	for empty, want := range map[bool]string{true: "vault-1", false: ""} {
		in(t, func(t *testing.T, w *world) {
			w.register()
			w.set("vault-0", func(v *fakeVault) { v.sealed, v.empty = true, true })
			w.set("vault-2", func(v *fakeVault) { v.sealed, v.empty = true, empty })
			w.elect("vault-1")
			w.run(w.fence("vault-1"))
			time.Sleep(time.Second)
			if got := w.labels(); got != want {
				t.Errorf("with vault-2 empty: %t, labeled %q, want %q", empty, got, want)
			}
		})
	}
}
