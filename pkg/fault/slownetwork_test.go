package fault

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const schedulers = `[{"kind":"noqueue","root":true},{"kind":"tbf","handle":"1:","options":{"rate":1000000},"bytes":900,"packets":12,"drops":0,"overlimits":5,"qlen":0}]`

func TestSchedulerOf(t *testing.T) {
	if s, err := schedulerOf(schedulers, schedulerRate); err != nil || s.Packets != 12 || s.Overlimits != 5 {
		t.Errorf("scheduler %+v (%v)", s, err)
	}
	if s, err := schedulerOf(schedulers, schedulerDelay); err != nil || s.exists() {
		t.Errorf("a scheduler that is not there: %+v (%v)", s, err)
	}
	if _, err := schedulerOf("Error: Specified qdisc kind is unknown.", schedulerRate); err == nil {
		t.Error("an error of tc is taken for a list")
	}
}

func TestHeldBack(t *testing.T) {
	reading := func(packets, overlimits uint64) scheduler {
		return scheduler{Kind: "one", Packets: packets, Overlimits: overlimits}
	}
	for name, c := range map[string]struct {
		first, now scheduler
		kind       string
		want       bool
		wantText   string
	}{
		"limited":             {reading(10, 5), reading(90, 40), schedulerRate, true, "from 5 to 40 throttled packets"},
		"nothing had to wait": {reading(10, 5), reading(90, 5), schedulerRate, false, "from 5 to 5"},
		"delayed":             {reading(10, 0), reading(11, 0), schedulerDelay, true, "from 10 to 11 packets"},
		"nothing was sent":    {reading(10, 0), reading(10, 0), schedulerDelay, false, "from 10 to 10"},
		"it is not there":     {scheduler{}, scheduler{}, schedulerRate, false, "there is no packet scheduler tbf"},
	} {
		evidence, got := delayedPackets(c.first, c.now, c.kind, 0)
		if got != c.want || !strings.Contains(evidence, c.wantText) {
			t.Errorf("%s: witness %v (%s), want %v with %q", name, got, evidence, c.want, c.wantText)
		}
	}
}

func TestSlowNetworkObjects(t *testing.T) {
	env := &Env{Namespace: "vault", RunID: "r"}
	limited := (&SlowNetwork{Env: env, Pod: "vault-0", Rate: 1 << 20, Duration: time.Minute}).object().Spec
	if got := limited.Action; got != v1alpha1.BandwidthAction {
		t.Errorf("Action = %v, want %v", got, v1alpha1.BandwidthAction)
	}
	if got := limited.Bandwidth.Rate; got != "1048576bps" {
		t.Errorf("Bandwidth.Rate = %q, want 1048576bps", got)
	}
	if got := limited.Bandwidth.Limit; got != 1<<20 {
		t.Errorf("Bandwidth.Limit = %v, want %v", got, 1<<20)
	}
	if limited.Delay != nil {
		t.Errorf("Delay = %v, want nil", limited.Delay)
	}
	if _, err := (&SlowNetwork{Env: env}).Inject(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("without a rate: %v, want ErrUnavailable", err)
	}
}

// The witness is the count of throttled packets. A kernel without the scheduler is detected before any change.
func TestSlowNetworkIsWitnessedByThrottledPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bare = `[{"kind":"noqueue","root":true}]`
		there, waited, grows := false, 5, 3
		env := aCluster(t, func(output string, _ kube.Command) (string, error) {
			if output != schedulersScript {
				return "", nil // all programs exist, and the kernel supports the scheduler
			}
			if !there {
				there = true // from the next reading on
				return bare, nil
			}
			waited += grows
			return strings.Replace(schedulers, `"overlimits":5`, fmt.Sprintf(`"overlimits":%d`, waited), 1), nil
		})
		f := &SlowNetwork{Env: env, Pod: "vault-0", Rate: 16 << 10, Duration: time.Minute}
		mustHit(t, f, env, "in the network namespace of pod vault-0 the packet scheduler tbf went from 8 to 11 throttled packets")
		there, grows = false, 0
		mustMiss(t, f, 4*pollEvery)

		env = aCluster(t, func(output string, _ kube.Command) (string, error) {
			if output == tryScript {
				return "", errors.New("Error: Specified qdisc kind is unknown.")
			}
			return "", nil
		})
		_, err := (&SlowNetwork{Env: env, Pod: "vault-0", Rate: 16 << 10}).Inject(t.Context())
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "does not support the packet scheduler tbf") {
			t.Errorf("a kernel without tbf: %v, want ErrUnavailable with the reason", err)
		}
		if open := openEntries(t, env.Journal.file.Name()); len(open) > 0 {
			t.Errorf("the journal has %v to undo for a fault that never started", open)
		}
	})
}
