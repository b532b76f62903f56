package main

import (
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
)

// stopHooks runs Vault's preStop hook, and the sidecar's only after that one has ended, as on a very busy node. It returns
// the error of the sidecar's hook.
func (p *pod) stopHooks(t *testing.T) error {
	output, err := p.container.StopHook(p.env...).CombinedOutput()
	NewWithT(t).Expect(err).NotTo(HaveOccurred(), string(output))
	return awaitHandover(t.Context(), p.args())
}

// handsOver checks that the active Vault transfers leadership without a failed request, and remains a standby.
func handsOver(t *testing.T, r *podRig) {
	g, old := NewWithT(t), r.active()
	withdraw := func(p *pod) {
		must(t, p.container.Control().Update(func(s *control.State) { s.Process.StoppingSince = time.Time{} }))
	}
	standby := old.others()[0]
	g.Expect(standby.stopHooks(t)).To(Succeed())
	g.Expect(standby.log.String()).To(ContainSubstring("nothing to hand over: Vault is not active"))
	withdraw(standby)

	r.Custody.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny})
	supervisortest.BeginStop(t, old.container.Control())
	g.Expect(awaitHandover(t.Context(), old.args())).To(MatchError(ContainSubstring(r.Ring.Handover())))
	r.Custody.Heal()
	withdraw(old)
	g.Expect(r.active()).To(BeIdenticalTo(old))

	failures := r.writeThrough(t, old)
	g.Expect(old.stopHooks(t)).To(Succeed())
	g.Expect(failures()).To(BeEmpty())
	next := r.active()
	g.Expect(next).NotTo(BeIdenticalTo(old))
	g.Expect(old.log.String()).To(ContainSubstring("leadership handed over to " + next.URL() + " "))
	g.Expect(strings.Contains(old.log.String(), r.secret(r.Ring.Handover()))).To(BeFalse(), "the log has the token")
	stops(t, old, next)
	r.startVault(old)
	r.awaitHealthy(t)
	g.Expect(old.container.Control().StopBegun()).To(BeFalse())
}

// stops checks that stopping a Vault after its handover causes no further election.
func stops(t *testing.T, old, next *pod) {
	begin, ended := time.Now(), old.Terminate()
	c := next.Client("")
	for tick := time.NewTicker(50 * time.Millisecond); ; <-tick.C {
		if l, err := c.Sys().Leader(); err != nil || !l.IsSelf {
			t.Fatalf("%s is no longer active %s after %s received SIGTERM: %+v, error %v", next.Name, time.Since(begin), old.Name, l, err)
		}
		select {
		case <-ended:
			t.Logf("%s ended in %s", old.Name, time.Since(begin).Round(time.Millisecond))
		default:
			if time.Since(begin) > settle {
				t.Fatalf("%s did not end in %s", old.Name, settle)
			}
			continue
		}
		break
	}
}

// The hook must not delay a pod whose Vault container has exited.
func TestHookWithoutVault(t *testing.T) {
	g, dir := NewWithT(t), control.Dir(t.TempDir())
	g.Expect(dir.SetRole(true)).To(BeFalse())
	args, began := []string{"-custody-project=p", "-pod-name=vault-0", "-control-dir=" + string(dir)}, time.Now()
	g.Expect(awaitHandover(t.Context(), args)).To(Succeed())
	g.Expect(time.Since(began)).To(BeNumerically("<", control.ActiveSkew))
	g.Expect(awaitHandover(t.Context(), append(args, "-pod-name="))).To(MatchError(ContainSubstring("-pod-name")))
}
