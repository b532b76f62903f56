package sidecar

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// allowed is a tenth of the read requests that Secret Manager allows a project in a minute.
const allowed = 60

// simulation steps a cluster's sidecars on a fake clock, more often than the machine would for a waiting Vault.
type simulation struct {
	*bench
	vaults []*fakeVault
	pods   []*Sidecar
	now    time.Time
	last   []machine.Decision
}

const turnEvery = 500 * time.Millisecond

func simulate(b *bench, vaults ...*fakeVault) *simulation {
	m := &simulation{bench: b, vaults: vaults, now: time.Now(), last: make([]machine.Decision, len(vaults))}
	for i, v := range vaults {
		o := b.options
		o.Pod, o.Ordinal, o.Vault = "vault-"+string(rune('0'+i)), i, b.client(v)
		s := New(o)
		s.now = func() time.Time { return m.now }
		b.t.Cleanup(s.Close)
		m.pods = append(m.pods, s)
	}
	return m
}

// turns lets time pass until done, if that is given, and returns how long it took.
func (m *simulation) turns(d time.Duration, done func() bool) time.Duration {
	begin := m.now
	for m.now.Sub(begin) < d && (done == nil || !done()) {
		m.now = m.now.Add(turnEvery)
		for i, s := range m.pods {
			m.last[i] = machine.Decide(s.Observe(m.t.Context()))
			_ = s.Do(m.t.Context(), m.last[i].Step) // shows in the facts
		}
	}
	return m.now.Sub(begin)
}

// calls counts the key store calls so far: those that count toward the read quota, and all.
func (m *simulation) calls() (reads, all int) {
	m.t.Helper()
	log, err := m.custody.Admin.AccessLog(m.t.Context(), time.Time{})
	must(m.t, err)
	for _, call := range log {
		if strings.HasPrefix(call.Method, "List") || strings.HasPrefix(call.Method, "Get") {
			reads++
		}
	}
	return reads, len(log)
}

// minute runs one more minute and returns its calls.
func (m *simulation) minute() (reads, all int) {
	m.t.Helper()
	readsBefore, allBefore := m.calls()
	m.turns(time.Minute, nil)
	reads, all = m.calls()
	return reads - readsBefore, all - allBefore
}

func (m *simulation) open() bool {
	for _, v := range m.vaults {
		v.mu.Lock()
		sealed := v.sealed
		v.mu.Unlock()
		if sealed {
			return false
		}
	}
	return true
}

// sealedCluster returns three sealed Vaults with all keys in the key store.
func sealedCluster(t *testing.T) (*simulation, *custody.Client) {
	b := newBench(t, "vault-0", 0)
	keep(b, 5)
	_, err := b.ring.Sign(t.Context(), keys.Claim{Holder: "vault-0", Phase: keys.Stored, At: time.Now()})
	must(t, err)
	var vaults []*fakeVault
	for range 3 {
		vaults = append(vaults, &fakeVault{initialised: true, sealed: true})
	}
	return simulate(b, vaults...), b.custody.Operator()
}

// A sealed cluster with disabled keys uses little quota, and unseals within seconds once they are enabled.
func TestDisabledKeysDoNotExhaustTheQuota(t *testing.T) {
	t.Parallel()
	m, store := sealedCluster(t)
	for i := range 5 {
		must(t, store.Disable(t.Context(), m.ring.Share(i), "1"))
	}
	for minute := range 3 {
		reads, all := m.minute()
		t.Logf("minute %d: %d reads, %d calls", minute+1, reads, all)
		if reads >= allowed || (minute > 0 && all >= allowed) {
			t.Errorf("minute %d: %d reads and %d calls of three pods, want less than %d", minute+1, reads, all, allowed)
		}
		for i, d := range m.last {
			if d.Name != "sealed-too-few-shares" || !strings.Contains(d.Text, m.ring.Share(4)) {
				t.Errorf("pod %d is in row %s: %s", i, d.Name, d.Text)
			}
		}
	}
	// A quota that others use up does not change the reason.
	m.custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultQuota})
	m.turns(6*time.Second, nil)
	for i, d := range m.last {
		if d.Name != "sealed-too-few-shares" {
			t.Errorf("while the quota is used up pod %d is in row %s: %s", i, d.Name, d.Text)
		}
	}
	m.custody.Heal()
	for i := range 5 {
		must(t, store.Enable(t.Context(), m.ring.Share(i), "1"))
	}
	took := m.turns(time.Minute, m.open)
	t.Logf("open %s after the shares were enabled", took)
	if took > 5*time.Second {
		t.Errorf("it took %s to unseal once the shares were enabled, want 5 s at most", took)
	}
}

// With the quota exhausted, the status reports it, calls are rare, and Vault unseals soon after it resets.
func TestExhaustedQuota(t *testing.T) {
	t.Parallel()
	m, _ := sealedCluster(t)
	m.custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultQuota})
	_, before := m.calls()
	m.turns(12*time.Second, nil)
	_, after := m.calls()
	// Each pod requests three shares, then one every 4 s, and each time twice.
	if n := after - before; n > 3*2*(3+3) {
		t.Errorf("%d calls of three pods in 12 s", n)
	}
	for i, d := range m.last {
		if d.Name != "sealed" || !strings.Contains(d.Text, "quota exceeded") {
			t.Errorf("pod %d is in row %s: %s", i, d.Name, d.Text)
		}
	}
	m.custody.Heal()
	if took := m.turns(time.Minute, m.open); took > 5*time.Second {
		t.Errorf("it took %s to unseal once there was quota again, want 5 s at most", took)
	}
}

// An empty Vault that waits to join polls its peers continuously, but the key store only occasionally.
func TestWaitingDoesNotExhaustTheQuota(t *testing.T) {
	b := newBench(t, "vault-0", 0)
	keep(b, 5)
	m := simulate(b, &fakeVault{sealed: true})
	for range 2 {
		if reads, all := m.minute(); reads >= allowed || m.last[0].Name != "empty-keys-exist" {
			t.Errorf("%d reads, %d calls in a minute in row %s", reads, all, m.last[0].Name)
		}
	}
	m.custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultQuota, PerMinute: 1})
	m.vaults[0].mu.Lock()
	m.vaults[0].initialised = true // and not in the next turn
	m.vaults[0].mu.Unlock()
	m.turns(turnEvery, nil)
	m.vaults[0].mu.Lock()
	m.vaults[0].initialised = false
	m.vaults[0].mu.Unlock()
	before, _ := m.calls()
	m.turns(time.Minute, nil)
	after, _ := m.calls()
	if n := after - before; n >= allowed || !strings.Contains(m.last[0].Text, "quota exceeded") {
		t.Errorf("%d reads in a minute without quota in row %s: %s", n, m.last[0].Name, m.last[0].Text)
	}
}

// A key store with per-secret permissions denies reads of the claim and the keys before they exist.
func TestFirstStartWhereAbsentIsDenied(t *testing.T) {
	b := newBench(t, "vault-0", 0)
	b.custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultDenyAbsent})
	b.until("unsealed", func(_ *Sidecar, turn machine.Turn) bool { return turn.Facts.Initialised && !turn.Facts.Sealed })
	if n := b.vault.initCalls(); n != 1 {
		t.Errorf("sys/init was called %d times", n)
	}
}
