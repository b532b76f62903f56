package rollout

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

func TestOutageBudget(t *testing.T) {
	for name, c := range map[string]struct {
		traits      target.Traits
		given, want time.Duration
	}{
		"three pods":             {traits: target.Traits{Replicas: 3}, want: 8 * time.Second},
		"two pods on PostgreSQL": {traits: target.Traits{Replicas: 2, Storage: "postgresql"}, want: 8 * time.Second},
		"two pods on Raft":       {traits: target.Traits{Replicas: 2, Storage: "raft"}, want: 2 * time.Minute},
		"one pod and a CronJob":  {traits: target.Traits{Replicas: 1, UnsealEvery: time.Minute}, want: 3 * time.Minute},
		"one pod and --outage":   {traits: target.Traits{Replicas: 1}, given: 8 * time.Second, want: 8 * time.Second},
	} {
		if got := outageBudget(c.given, c.traits); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestAnInferredUnsealerIsAcceptedIfItRunsInTime(t *testing.T) {
	for every, refused := range map[time.Duration]bool{0: false, time.Minute: false, time.Hour: true} {
		vault, _ := cluster(statefulSet(oldImage, onDelete))
		u := &running{vault: measure.On(vault, measure.Options{}), opts: Options{PodTimeout: 5 * time.Minute, Logf: t.Logf}}
		err := u.requireUnsealer(t.Context(), target.Traits{Replicas: 3, Unsealer: "CronJob keeper/unseal", Unsealing: target.UnsealInferred, UnsealEvery: every})
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "--pod-timeout") {
			t.Errorf("every %s: got %v, want refused: %t", every, err, refused)
		}
	}
}

func TestTheOnlyPodIsNotReplacedWithItsData(t *testing.T) {
	for want, traits := range map[string]target.Traits{
		"would destroy": {Replicas: 1, Storage: "inmem"},
		"might destroy": {Replicas: 1, Storage: "raft"},
		"":              {Replicas: 1, Storage: "postgresql"},
	} {
		vault, _ := cluster(statefulSet(oldImage, onDelete))
		u := &running{vault: measure.On(vault, measure.Options{}), opts: Options{Logf: t.Logf}}
		if err := u.requireDurableData(t.Context(), traits); (err != nil) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s storage: got %v, want %q", traits.Storage, err, want)
		}
	}
}

func TestOnePodHasNoOrder(t *testing.T) {
	r := &Result{To: "2.0.1"}
	r.judgeOrder([]Change{{Pod: "vault-0", Version: "1.21.4"}, {Pod: "vault-0", Version: "2.0.1"}}, "")
	if len(r.Notes)+len(r.Reasons) > 0 {
		t.Errorf("got notes %q and reasons %q, want none", r.Notes, r.Reasons)
	}
}
