package supervisor

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

func TestVaultWaitsForTheHandover(t *testing.T) {
	const later = 410 * time.Millisecond
	for name, c := range map[string]struct {
		first, then control.Handover
		waits       time.Duration
		stopping    bool
		signals     []unix.Signal
	}{
		"handed over already":        {control.HandoverDone, control.HandoverDone, 0, true, nil},
		"handed over meanwhile":      {control.HandoverBegun, control.HandoverDone, later, true, nil},
		"no pod took over":           {control.HandoverBegun, control.HandoverStuck, later, true, signals(unix.SIGQUIT)},
		"the sidecar is not stopped": {control.NoHandover, control.NoHandover, control.HookSkew, false, nil},
		"the sidecar crashed":        {control.HandoverBegun, control.HandoverBegun, control.HandoverLimit, true, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, began := newFake(t), time.Now()
				f.update(func(s *control.State) { s.Handover = c.first })
				defer time.AfterFunc(later, func() { f.update(func(s *control.State) { s.Handover = c.then }) }).Stop()
				f.Expect(f.stop(t.Context())).To(Succeed())
				f.Expect(time.Since(began)).To(BeNumerically("~", c.waits, 25*time.Millisecond))
				f.Expect(f.control.StopBegun()).To(Equal(c.stopping))
				f.Expect(f.signals).To(Equal(c.signals))
			})
		})
	}
}

func TestTheHookNeverFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.control = control.Dir(f.path("absent"))
		f.Expect(f.stop(t.Context())).To(Succeed())
	})
}

func TestAStoppingLeaderLengthensItsRaftTimeoutsAndClosesConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.setRole(true)
		f.Expect(f.stop(t.Context())).To(Succeed())
		f.Expect(f.signals).To(ConsistOf(unix.SIGHUP))
		f.Expect(f.read(configFile)).To(ContainSubstring(`performance_multiplier = "3"`))
		f.Expect(f.read(configFile)).To(ContainSubstring(` "Connection" = ["close"] # draining`))
	})
}
