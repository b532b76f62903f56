package fill

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/size"
)

const (
	// attempts allows for elections, which the writes can cause on a small machine.
	attempts       = 10
	requestTimeout = time.Minute
)

// Apply adds what the Vault lacks, and deletes nothing. The caller must have created that Vault for testing.
func (p *Plan) Apply(ctx context.Context, t *target.Target, log *slog.Logger) error {
	w := &writer{plan: p, log: log}
	if disk, unknown := size.ReadDisk(ctx, t); unknown == nil {
		if err := p.checkDisk(t.Replicas, disk); err != nil {
			return err
		}
		w.readDisk = func(ctx context.Context) (size.Disk, error) { return size.ReadDisk(ctx, t) }
	}
	started := time.Now()
	for attempt := 1; ; attempt++ {
		err := t.WithRoot(ctx, func(ctx context.Context, c *api.Client) error {
			c.SetClientTimeout(requestTimeout)
			w.client = c
			return w.write(ctx)
		})
		unhealthy := waitHealthy(ctx, t, started)
		if err == nil || unhealthy != nil {
			return unhealthy
		}
		if attempt == attempts || vaultclient.HasStatus(err, http.StatusBadRequest) {
			return err
		}
		log.Warn("resuming the fill", "reason", err.Error())
	}
}

// waitHealthy fails at once if a container ran out of memory during the fill, because another attempt would repeat that.
func waitHealthy(ctx context.Context, t *target.Target, started time.Time) error {
	var killed bool
	retry := kube.Retry{Interval: 2 * time.Second, Timeout: trial.HealthyTimeout, Permanent: func(error) bool { return killed }}
	return retry.Do(ctx, func(ctx context.Context) error {
		states, err := t.State(ctx)
		for _, s := range states {
			for _, c := range s.Pod.Status.ContainerStatuses {
				if end := c.LastTerminationState.Terminated; kube.OOMKilled(end) && end.FinishedAt.After(started) {
					killed = true
					return fmt.Errorf("container %s of pod %s was OOM-killed: raise its memory limit, or reduce the size", c.Name, s.Pod.Name)
				}
			}
		}
		return cmp.Or(err, t.Healthy(states))
	})
}
