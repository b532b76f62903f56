package fault

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	. "github.com/onsi/gomega"
)

func delayed(delay string) string {
	return "action: netem, duration: 30s, loss: {loss: '1'}, delay: {" + delay + "}, " + firstVault
}

func TestChaosConvertsADelayToMicroseconds(t *testing.T) {
	g, env := NewWithT(t), chaosCluster(t, noOutput)
	for delay, want := range map[string]v1alpha1.DelaySpec{
		"latency: 0.5s, jitter: 0.1s": {Latency: "500000us", Jitter: "100000us"},
		"latency: 1m":                 {Latency: "60000000us", Jitter: "0us"},
	} {
		f, err := chaosFrom(t.Context(), env, "NetworkChaos", delayed(delay))
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(f.object.(*v1alpha1.NetworkChaos).Spec.Delay).To(HaveValue(Equal(want)))
	}
	for _, delay := range []string{"jitter: 1s", "latency: soon", "latency: -1s", "latency: 1s, jitter: x"} {
		_, err := chaosFrom(t.Context(), env, "NetworkChaos", delayed(delay))
		g.Expect(err).To(MatchError(ContainSubstring("use durations such as 500ms")), delay)
	}
}

func TestADelayIsWitnessedOnlyWithItsValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options, packets := "", 0
		env := chaosCluster(t, func(script string) (string, error) {
			if script != schedulersScript {
				return "", nil
			}
			packets++
			return fmt.Sprintf(`[{"kind":"netem","options":{%s},"packets":%d}]`, options, packets), nil
		})
		own, err := chaosFrom(t.Context(), env, "NetworkChaos", delayed("latency: 0.5s"))
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
		options = `"delay":{"delay":0.499999,"jitter":0,"correlation":0}`
		mustHit(t, own, env, "netem went from")
		for _, options = range []string{`"loss-random":{"loss":0.01}`, `"delay":{"delay":0.05}`} {
			mustMiss(t, own, time.Minute)
		}
	})
}
