package ops

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var ops06 = conformance.Check{
	ID: "OPS-06", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedStandby,
	Title:     "the pods' clocks differ by less than a second",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "clock skew between the pods is less than one second",
	Source:    "production-hardening \"Synchronize clocks\"",
	Observe: "polls server_time_utc in sys/health on every pod for more than a second; the send and receive times of each request bound the pod's clock, and the moment at which the second changes narrows the bounds; " +
		"the check evaluates the bounds, not an average",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "The pods' clocks are not synchronized",
		Impact:  "Tokens and certificates expire too early or too late, and logins fail.",
		Fix:     "Run a time synchronization service (NTP) on every node.",
	},
}

const (
	// maxSkew is the limit for the clock skew between pods.
	maxSkew = time.Second
	// minClockSampling ensures that the pod's clock passes a second boundary. Slow responses give wide bounds, so
	// sampling continues for up to maxClockSampling until the bounds are narrower than clockPrecision.
	minClockSampling = 1200 * time.Millisecond
	maxClockSampling = 10 * time.Second
	clockPrecision   = 300 * time.Millisecond
	// clockPause is the interval between requests.
	clockPause = 20 * time.Millisecond
)

var _ = conformance.Assert(ops06, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("sampling the clock of every pod")
	pods := requirePods(ctx, g, r)
	if len(pods) == 1 {
		return r.Inconclusive("only pod %s exists, so there is no second clock to compare", pods[0].Name)
	}
	clocks := make([]clock, len(pods))
	errs := make([]error, len(pods))
	base := time.Now()
	var all sync.WaitGroup
	for i, pod := range pods {
		all.Go(func() { clocks[i], errs[i] = sampleClock(ctx, r.Target, pod.Name, base) })
	}
	all.Wait()
	conformance.Prepare(errors.Join(errs...))

	r.By("comparing the clocks")
	worst := widest(clocks)
	r.Measure("clock_skew_at_most_ms", math.Ceil(float64(worst.most)/float64(time.Millisecond)))
	r.Measure("clock_skew_at_least_ms", math.Floor(float64(worst.least)/float64(time.Millisecond)))
	g.Expect(clocks).To(beSynchronized(r))
	return nil
})

// clock bounds the offset of a pod's clock from the local clock. A negative offset means that the pod is behind.
type clock struct {
	pod      string
	from, to time.Duration
	samples  int
}

// clockSample is one sample: the pod's clock showed second at some local time between the request and the response.
type clockSample struct {
	requested, answered time.Time
	second              int64
}

// sampleClock polls a pod's time until the second has changed and the bounds are narrow enough for a comparison.
func sampleClock(ctx context.Context, t *target.Target, pod string, base time.Time) (clock, error) {
	client, done, err := t.Pod(ctx, pod)
	if err != nil {
		return clock{}, err
	}
	defer done()
	var samples []clockSample
	var c clock
	began := time.Now()
	err = wait.PollUntilContextCancel(ctx, clockPause, true, func(ctx context.Context) (bool, error) {
		l, err := readTime(ctx, client)
		if err != nil {
			return false, err
		}
		samples = append(samples, l)
		c = bound(pod, base, samples)
		took := time.Since(began)
		return took >= maxClockSampling || took >= minClockSampling && c.to-c.from < clockPrecision, nil
	})
	if err != nil {
		return clock{}, fmt.Errorf("reading the time from pod %s: %w", pod, err)
	}
	return c, nil
}

func readTime(ctx context.Context, client *api.Client) (clockSample, error) {
	l := clockSample{requested: time.Now()}
	health, err := client.Sys().HealthWithContext(ctx)
	l.answered = time.Now()
	if err != nil {
		return l, fmt.Errorf("sys/health: %w", err)
	}
	l.second = health.ServerTimeUTC
	if l.second == 0 {
		return l, errors.New("sys/health has no server_time_utc")
	}
	return l, nil
}

// bound combines the samples. The pod's clock was in [second, second+1) at some time between each request and its
// response. Local time is measured monotonically from base, so adjusting the local clock has no effect.
func bound(pod string, base time.Time, samples []clockSample) clock {
	c := clock{pod: pod, from: math.MinInt64, to: math.MaxInt64, samples: len(samples)}
	zero := base.Round(0)
	for _, l := range samples {
		shown := time.Unix(l.second, 0).Sub(zero) // since base, on the pod's clock
		c.from = max(c.from, shown-l.answered.Sub(base))
		c.to = min(c.to, shown+time.Second-l.requested.Sub(base))
	}
	return c
}

// skewBounds bounds the skew between two clocks.
type skewBounds struct {
	a, b        string
	least, most time.Duration
}

// widest returns the pair with the largest certain skew. The largest possible skew breaks ties.
func widest(clocks []clock) skewBounds {
	var worst skewBounds
	for i, a := range clocks {
		for _, b := range clocks[i+1:] {
			most := max(a.to-b.from, b.to-a.from)
			least := max(a.from-b.to, b.from-a.to, 0)
			if least > worst.least || least == worst.least && most > worst.most {
				worst = skewBounds{a.pod, b.pod, least, most}
			}
		}
	}
	return worst
}

// errBounds means that the bounds are too wide for a result.
var errBounds = errors.New("cannot measure clock skew precisely enough")

// beSynchronized verifies that no clock jumped and that the skew is below maxSkew.
func beSynchronized(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(clocks []clock) error {
		if len(clocks) < 2 {
			return r.Inconclusive("%w: found %d Vault pods, need at least two to compare", errBounds, len(clocks))
		}
		for _, c := range clocks {
			if c.samples == 0 {
				return r.Inconclusive("%w: pod %s was not queried", errBounds, c.pod)
			}
			if c.from > c.to {
				return fmt.Errorf("the clock of pod %s jumped by at least %s within %s; it must advance steadily (production-hardening)", c.pod, (c.from - c.to).Round(time.Millisecond), maxClockSampling)
			}
		}
		worst := widest(clocks)
		switch {
		case worst.least >= maxSkew:
			return fmt.Errorf("the clocks of pods %s and %s differ by %s to %s, expected less than %s: lease expiry and log timestamps are inconsistent between pods (production-hardening)",
				worst.a, worst.b, worst.least.Round(time.Millisecond), worst.most.Round(time.Millisecond), maxSkew)
		case worst.most >= maxSkew:
			return r.Inconclusive("%w: pods %s and %s differ by %s to %s; the responses were too slow to confirm a skew below %s", errBounds,
				worst.a, worst.b, worst.least.Round(time.Millisecond), worst.most.Round(time.Millisecond), maxSkew)
		}
		return nil
	})
}
