package ops

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/alert"
)

// haveSucceededSince verifies that no test request has failed since the given time.
func (l *auditLoss) haveSucceededSince(since time.Time) OmegaMatcher {
	return conformance.Matcher(func(ops []history.Op) error {
		ops = slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return time.Unix(0, op.Call).Before(since) })
		if len(ops) == 0 {
			return l.r.Inconclusive("no test requests were sent while audit device %s was failing", l.lost)
		}
		if err := trial.NoneFailed(l.r, ops); err != nil {
			return fmt.Errorf("while audit device %s of pod %s was failing (other devices: %d): %w; requests must succeed when only one device fails (audit/index.mdx)", l.lost, l.pod, len(l.others), err)
		}
		return nil
	})
}

// beRefusedBy verifies that Vault refused a request that no audit device could log.
func beRefusedBy(pod string) OmegaMatcher {
	return conformance.Matcher(func(err error) error {
		var response *api.ResponseError
		switch {
		case err == nil:
			return fmt.Errorf("pod %s served a request although no audit device could log it; Vault must refuse requests that it cannot audit (audit/index.mdx)", pod)
		case errors.As(err, &response) && response.StatusCode >= 500:
			return nil
		}
		return fmt.Errorf("pod %s responded to a request that no audit device could log with %w; expected status 500", pod, err)
	})
}

// beLogged matches a canary request that succeeded and that every device logged. prefix starts the failure message.
func (l *auditLoss) beLogged(prefix string) OmegaMatcher {
	return conformance.Matcher(func(c canaryRequest) error {
		switch {
		case c.err != nil:
			return fmt.Errorf("%sa request to pod %s failed although %d audit devices were working: %w", prefix, l.pod, c.devices, c.err)
		case c.missingFrom != nil:
			return fmt.Errorf("%saudit device %s of pod %s has no record of a request sent at %s, even %s later; every device must log every request (vault#31718: Vault silently keeps writing to a deleted file)",
				prefix, c.missingFrom, l.pod, trial.Clock(c.sent), recordedWithin)
		}
		return nil
	})
}

// includeAlert verifies that the pod's alert was firing at some time after since. refused is the last scrape error, if any.
func includeAlert(name, pod string, since time.Time, refused string) OmegaMatcher {
	return conformance.Matcher(func(fired []alert.Firing) error {
		for _, f := range fired {
			if f.Alert == name && f.Labels["pod"] == pod && (f.Until.IsZero() || f.Until.After(since)) {
				return nil
			}
		}
		if refused != "" {
			refused = " (last failed scrape of this pod's Vault: " + refused + ")"
		}
		return fmt.Errorf("alert %s did not fire for pod %s after an audit device failed at %s; an alert is required because sys/health still reports healthy (vault#11949)%s", name, pod, trial.Clock(since), refused)
	})
}
