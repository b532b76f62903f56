package standby

import (
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestSealTimer(t *testing.T) {
	state := func(initialized, sealed bool, err error) target.PodState {
		pod := corev1.Pod{Name: "vault-2"}
		return target.PodState{Pod: pod, Initialized: initialized, Sealed: sealed, Err: err}
	}
	silent, empty, sealed, open := state(false, false, errors.New("refused")), state(false, true, nil), state(true, true, nil), state(true, false, nil)
	for name, c := range map[string]struct {
		states []target.PodState // one per second
		want   time.Duration
	}{
		"auto-unsealed":               {[]target.PodState{silent, silent, open, open}, 0},
		"unsealed after 3 s":          {[]target.PodState{silent, sealed, sealed, sealed, open, open}, 3 * time.Second},
		"unreachable while unsealing": {[]target.PodState{sealed, sealed, silent, open}, 3 * time.Second},
		"still sealed":                {[]target.PodState{sealed, sealed, sealed}, 2 * time.Second},
		"sealed twice":                {[]target.PodState{sealed, sealed, sealed, open, sealed, open}, 3 * time.Second},
		"not yet initialized":         {[]target.PodState{empty, empty, empty, sealed, open}, time.Second},
		"only another pod is sealed":  {nil, 0},
	} {
		k := sealTimer{Pod: "vault-2"}
		at := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
		other := sealed
		other.Pod.Name = "vault-1"
		for i, s := range c.states {
			k.observe(at.Add(time.Duration(i)*time.Second), []target.PodState{other, s})
		}
		if k.For != c.want {
			t.Errorf("%s: %s, want %s", name, k.For, c.want)
		}
	}
}
