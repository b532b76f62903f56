package fault

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestCPUQuotaOutlivesTheContainer(t *testing.T) {
	for version, c := range map[string]struct{ file, content, quota string }{
		"v1": {"cpu.cfs_quota_us", "-1\n", "-1"},
		"v2": {"cpu.max", "max 100000\n", "max"},
	} {
		t.Run(version, func(t *testing.T) {
			g, pod := NewWithT(t), newCgroups(t)
			files := map[string]string{c.file: c.content, "cpu.stat": "nr_periods 9\nnr_throttled 4\n"}
			first, sidecar := pod.add("original", c.file, files), pod.add("sidecar", c.file, files)
			g.Expect(pod.run(quotaScript)).To(Equal(c.quota + " 4"))

			keeper := pod.keep(kindCPUQuota, starveScript, c.quota, starvedQuota)
			g.Eventually(first, "1m").Should(Equal(starvedQuota))
			resized := pod.add("resized", c.file, map[string]string{c.file: "50000\n"})
			restarted := pod.add("restarted", c.file, files)
			g.Eventually(restarted, "1m").Should(Equal(starvedQuota))
			g.Expect(sidecar()).To(HavePrefix(c.quota))

			g.Expect(pod.run(restoreQuotaScript, c.quota, starvedQuota, "sidecar")).NotTo(BeEmpty())
			g.Expect(keeper.Wait()).To(MatchError(ContainSubstring("terminated")))
			pod.run(restoreQuotaScript, c.quota, starvedQuota, "sidecar") // Recover also repeats it
			g.Expect(first()).To(Equal(c.quota))
			g.Expect(restarted()).To(Equal(c.quota))
			g.Expect(resized()).To(Equal("50000"), "an operator's quota")
		})
	}
}

func TestStarvedCPUIsWitnessedByThrottledPeriods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quota, limited, throttled, perReading := "-1", starvedQuota, 7, 3
		env := aCluster(t, func(script string, _ kube.Command) (string, error) {
			switch script {
			case detachScript:
				quota = limited
			case restoreQuotaScript:
				quota = "-1"
			case quotaScript:
				throttled += perReading
				return fmt.Sprintln(quota, throttled), nil
			}
			return "", nil
		})
		f := &StarvedCPU{Env: env, Pod: "vault-0", Duration: time.Minute}
		mustHit(t, f, env, "the throttled periods went from 10 to 13")

		limited = "50000" // throttled by the pod's own limit
		mustMiss(t, f, 5*time.Second)
		limited, perReading = starvedQuota, 0
		mustMiss(t, f, 5*time.Second)

		quota = starvedQuota
		_, err := f.Inject(t.Context())
		NewWithT(t).Expect(err).To(MatchError(ErrUnavailable), "the undo could not restore that quota")
	})
}
