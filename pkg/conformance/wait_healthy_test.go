package conformance

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// slowVault records the timeout of the wait for it.
type slowVault struct {
	states []target.PodState
	nodes  []corev1.Node
	whole  error
	waited time.Duration // 0 if there was no wait
}

func (v *slowVault) State(context.Context) ([]target.PodState, error) { return v.states, nil }

func (v *slowVault) Nodes(context.Context) ([]corev1.Node, error) { return v.nodes, nil }

func (v *slowVault) Healthy([]target.PodState) error { return v.whole }

func (v *slowVault) WaitHealthy(ctx context.Context) ([]target.PodState, error) {
	end, _ := ctx.Deadline()
	v.waited = time.Until(end).Round(10 * time.Second)
	return v.states, v.whole // an error must not stop the run
}

func TestOnlyTheFirstWaitForAnUnrecoveredVaultIsLong(t *testing.T) {
	sealed := errors.New("sealed")
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	var waiter healthWaiter
	for i, step := range []struct {
		ctx    context.Context
		health error
		want   time.Duration
	}{
		{canceled, sealed, time.Minute},
		{t.Context(), sealed, time.Minute},
		{t.Context(), sealed, recheckTimeout},
		{t.Context(), nil, recheckTimeout},
		{t.Context(), sealed, time.Minute},
	} {
		vault := &slowVault{whole: step.health}
		_, err := waiter.wait(step.ctx, vault, time.Minute)
		if !errors.Is(err, step.health) {
			t.Errorf("wait %d returned %v, want %v", i, err, step.health)
		}
		if vault.waited != step.want {
			t.Errorf("wait %d had a timeout of %s, want %s", i, vault.waited, step.want)
		}
	}
}

func TestTheResultHasTheSumOfTheWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Case{}
		for _, wait := range []time.Duration{2 * time.Second, 300 * time.Millisecond, 5 * time.Second} {
			r.Waited(report.WaitForVault, time.Now().Add(-wait))
		}
		if got := r.measurements["waited_for_vault_seconds"]; got != 7 {
			t.Errorf("waited %v s, want 7 s without the short query", got)
		}
	})
}
