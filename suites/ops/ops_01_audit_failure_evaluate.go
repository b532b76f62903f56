package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/alert"
	"github.com/vaultproof/vaultproof/pkg/history"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// served verifies that no test request has failed since the given time.
func (l *loss) served(ops []history.Op, since time.Time) error {
	ops = slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return time.Unix(0, op.Call).Before(since) })
	if len(ops) == 0 {
		return l.r.Inconclusive("no test requests were sent while audit device %s was failing", l.lost)
	}
	if err := trial.NoneFailed(l.r, ops); err != nil {
		return fmt.Errorf("while audit device %s of pod %s was failing (other devices: %d): %w; requests must succeed when only one device fails (audit/index.mdx)", l.lost, l.pod, len(l.others), err)
	}
	return nil
}

// refusedUnrecorded verifies that Vault refused a request that no audit device could log.
func refusedUnrecorded(err error, pod string) error {
	var answer *api.ResponseError
	switch {
	case err == nil:
		return fmt.Errorf("pod %s served a request although no audit device could log it; Vault must refuse requests that it cannot audit (audit/index.mdx)", pod)
	case errors.As(err, &answer) && answer.StatusCode >= 500:
		return nil
	}
	return fmt.Errorf("pod %s responded to a request that no audit device could log with %w; expected status 500", pod, err)
}

// paged verifies that both failures fire their alerts on the recorded metrics.
func (l *loss) paged(ctx context.Context, rules alert.Rules) error {
	recording, err := alert.Load(recordingOf(l.r), l.r.Target.Namespace)
	if err != nil {
		return l.r.ObservationError(err)
	}
	fired, err := alert.Replay(ctx, rules, recording.Series, alert.Span{From: recording.From, To: recording.To, Every: alert.Every})
	if err != nil {
		return l.r.ObservationError(err)
	}
	return errors.Join(
		pagedSince(fired, "VaultAuditDeviceFailing", l.pod, l.from, recording.Refused[l.pod]),
		pagedSince(fired, "VaultAuditBlocked", l.pod, l.blocked, recording.Refused[l.pod]))
}

// pagedSince verifies that the pod's alert was firing at some time after since. refused is the last scrape error, if any.
func pagedSince(fired []alert.Firing, name, pod string, since time.Time, refused string) error {
	for _, f := range fired {
		if f.Alert == name && f.Labels["pod"] == pod && (f.Until.IsZero() || f.Until.After(since)) {
			return nil
		}
	}
	if refused != "" {
		refused = " (last failed scrape of this pod's Vault: " + refused + ")"
	}
	return fmt.Errorf("alert %s did not fire for pod %s after an audit device failed at %s; an alert is required because sys/health still reports healthy (vault#11949)%s", name, pod, trial.Clock(since), refused)
}
