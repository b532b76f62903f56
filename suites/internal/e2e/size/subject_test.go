//go:build e2e

package size

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

const (
	// rate is the number of reads and writes per second to which certify reduces its load on 2 cores.
	rate = 12.5
	// settleTimeout limits the wait for a healthy and idle Vault.
	settleTimeout = 2 * time.Minute
	// failoverTimeout limits the wait for a new active pod.
	failoverTimeout = time.Minute
	pollInterval    = 250 * time.Millisecond

	stepDowns = 3
	// stepDownSleep is slightly longer than the time for which a pod that stepped down refuses to become active.
	stepDownSleep = 10500 * time.Millisecond
)

// subject is one of the Vaults that are compared.
type subject struct {
	name  vaultName
	vault *target.Target
	load  *measure.Load
	// restored is the active pod, once it is known to have restored its leases.
	restored string
	// unsettled counts the consecutive trials before which Vault did not settle.
	unsettled int
}

// startLoad omits the restart preconditions and the promises, which would take CPU time from Vault. The checks cover them.
func (s *subject) startLoad(ctx context.Context, b *testing.B, journals string) (err error) {
	vault := measure.On(s.vault, measure.Options{Rate: rate, Artifacts: journals})
	s.load, err = measure.StartLoad(ctx, b, vault.WithoutChecks())
	return err
}

// settle waits until Vault is healthy and has finished the work of its last failover, and returns the active pod.
func (s *subject) settle(ctx context.Context) (active target.PodState, err error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	// Vault can elect another leader during the wait, especially while the other Vault uses both cores.
	err = kube.Retry{Interval: time.Second}.Do(ctx, func(ctx context.Context) error {
		pods, err := s.vault.WaitHealthy(ctx)
		if err != nil {
			return err
		}
		active, err = target.OnlyActive(pods)
		if err != nil {
			return err
		}
		err = s.checkLeasesRestored(ctx, active.Pod.Name)
		if err != nil {
			return err
		}
		return s.awaitStandbys(ctx, active, pods)
	})
	if err != nil {
		return active, fmt.Errorf("waiting for the %s to become healthy and idle: %w", s.name, err)
	}
	return active, nil
}

// checkLeasesRestored reads the log, because Vault restores leases in the background and has no API for the progress.
func (s *subject) checkLeasesRestored(ctx context.Context, active string) error {
	if s.restored == active {
		return nil
	}
	log, err := s.readLog(ctx, active, s.vault.Container, sinceTime(time.Now().Add(-settleTimeout)))
	if err != nil {
		return err
	}
	if log.last(lockAcquired).After(log.last(leasesRestored)) {
		return fmt.Errorf("pod %s is still restoring leases", active)
	}
	s.restored = active
	return nil
}

// awaitStandbys waits until every pod has applied the entries that the active pod has applied now.
func (s *subject) awaitStandbys(ctx context.Context, active target.PodState, pods []target.PodState) error {
	want, err := s.appliedIndex(ctx, active.Pod.Name)
	if err != nil {
		return err
	}
	return kube.Retry{Interval: pollInterval}.Do(ctx, func(ctx context.Context) error {
		for _, standby := range pods {
			if standby.IsSelf {
				continue
			}
			applied, err := s.appliedIndex(ctx, standby.Pod.Name)
			if err != nil {
				return err
			}
			if applied < want {
				return fmt.Errorf("pod %s has applied %d of %d Raft entries", standby.Pod.Name, applied, want)
			}
		}
		return nil
	})
}

func (s *subject) appliedIndex(ctx context.Context, pod string) (uint64, error) {
	client, done, err := s.vault.Pod(ctx, pod)
	if err != nil {
		return 0, err
	}
	defer done()
	leader, err := client.Sys().LeaderWithContext(ctx)
	if err != nil {
		return 0, fmt.Errorf("querying %s for sys/leader: %w", pod, err)
	}
	return leader.RaftAppliedIndex, nil
}

// idleLoading makes the stack's active pod step down, and returns the time from its successor's acquisition of the
// lock to the end of the post-unseal setup.
func (s *subject) idleLoading(ctx context.Context) (time.Duration, error) {
	active, err := s.settle(ctx)
	if err != nil {
		return 0, err
	}
	start := time.Now()
	s.restored = ""
	err = s.stepDown(ctx, active.Pod.Name)
	if err != nil {
		return 0, err
	}
	// Polling during this wait would compete with the loading.
	err = timeline.Sleep(ctx, stepDownSleep)
	if err != nil {
		return 0, err
	}
	_, err = s.settle(ctx)
	if err != nil {
		return 0, err
	}
	log := s.readLogs(ctx, start)
	locked, loaded := log.last(lockAcquired), log.last(setupComplete)
	if locked.Before(start) || loaded.Before(locked) {
		return 0, errors.New("no pod logged a complete takeover after the step-down")
	}
	return loaded.Sub(locked), nil
}

func (s *subject) stepDown(ctx context.Context, active string) error {
	token, err := s.vault.Secret(ctx, target.HandoverTokenSecret)
	if err != nil {
		return err
	}
	client, done, err := s.vault.Pod(ctx, active)
	if err != nil {
		return err
	}
	defer done()
	client.SetToken(string(token))
	return client.Sys().StepDownWithContext(ctx)
}

// awaitService waits until clients are served. If old is set, another pod must become active first.
func (s *subject) awaitService(ctx context.Context, old string, since time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()
	if old != "" && trial.AwaitSuccessor(ctx, s.vault, old) == "" {
		return fmt.Errorf("no pod took over from %s within %s", old, failoverTimeout)
	}
	return kube.Retry{Interval: pollInterval}.Do(ctx, func(context.Context) error {
		if !s.load.Served(since) {
			return fmt.Errorf("clients were not served within %s", failoverTimeout)
		}
		return nil
	})
}
