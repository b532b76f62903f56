package main

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

// leadsOnlyWithASidecar crashes the leader while one standby has no sidecar.
func leadsOnlyWithASidecar(t *testing.T, r *podRig) {
	for _, c := range []struct {
		name      string
		signal    syscall.Signal
		longerLog bool // of the pod without a sidecar, which then wins the election
	}{
		{"killed", syscall.SIGKILL, false},
		{"killed with the longer log", syscall.SIGKILL, true},
		{"frozen with the longer log", syscall.SIGSTOP, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			g, leader := NewWithT(t), r.active()
			alone, fit := leader.others()[0], leader.others()[1]
			stepDowns := func() int { return strings.Count(fit.log.String(), "a pod whose sidecar is down") }
			before, since := stepDowns(), time.Now()
			must(t, r.sidecars[alone].Process.Signal(c.signal))
			notifiedAt := func() time.Time { return fit.container.Control().State().PeerAloneAt }
			g.Eventually(notifiedAt, settle, "100ms").Should(BeTemporally(">", since))
			if c.longerLog {
				must(t, fit.Process().Signal(syscall.SIGSTOP))
				for range 8 { // more than Raft sends without a response
					g.Expect(r.write(leader)).To(Succeed())
				}
			}
			crashed := time.Now()
			leader.Kill()
			must(t, fit.Process().Signal(syscall.SIGCONT))
			g.Eventually(r.serves, settle, "50ms").WithArguments(fit).Should(BeTrue())
			outage := time.Since(crashed)
			t.Logf("%s served %s after the crash, with %d step-downs", fit.Name, outage.Round(time.Millisecond), stepDowns()-before)
			if c.longerLog {
				g.Expect(stepDowns()).To(Equal(before + 1))
			}
			if os.Getenv(measure) != "" {
				g.Expect(outage).To(BeNumerically("<=", 5*time.Second))
			}

			must(t, alone.stop())
			r.startSidecar(alone)
			r.startVault(leader)
			r.awaitHealthy(t)
			time.Sleep(time.Until(crashed.Add(outage + 10*time.Second))) // Vault declines leadership after a step-down
		})
	}
}
