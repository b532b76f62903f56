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
	const soon, late = 410 * time.Millisecond, 20 * time.Second
	for name, c := range map[string]struct {
		active  bool
		step    control.Handover
		after   time.Duration
		waits   time.Duration
		signals []unix.Signal
	}{
		"a standby":                     {step: control.HandoverDone, after: soon, waits: soon},
		"a standby without its sidecar": {after: soon, waits: control.HookSkew},
		"the sidecar notices late":      {active: true, step: control.HandoverDone, after: late, waits: late},
		"no pod took over":              {active: true, step: control.HandoverStuck, after: late, waits: late, signals: signals(unix.SIGQUIT)},
		"the sidecar hangs":             {active: true, after: soon, waits: reloadTime + control.ActiveSkew},
		"the sidecar crashed meanwhile": {active: true, step: control.HandoverBegun, after: soon, waits: reloadTime + control.HandoverLimit},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, began := newFake(t), time.Now()
				f.setRole(c.active)
				f.write(configFile, "")                                                 // so that no reload is recorded
				f.update(func(s *control.State) { s.Handover = control.HandoverStuck }) // of an earlier stop
				defer time.AfterFunc(c.after, func() { f.Expect(f.control.SetHandover(c.step, nil)).To(Succeed()) }).Stop()
				f.Expect(f.stop(t.Context())).To(Succeed())
				f.Expect(time.Since(began)).To(BeNumerically("~", c.waits, 25*time.Millisecond))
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
