package ops

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var ops01 = conformance.Check{
	ID: "OPS-01", Area: area, Level: conformance.Must,
	Title: "one failed audit device fails no request",
	NotIn: conformance.ProfileAny, KeepsVaultRunning: true,
	Assertion: "two audit devices are enabled; if one fails, no request fails; " +
		"in a Vault that vaultproof created for testing, Vault also refuses requests if all fail",
	Source: "audit/index.mdx; vault#11949 (sys/health still reports healthy); vault#18943, vault#3725 (full audit device)",
	Observe: "reads sys/audit with the supplied admin token, or with a root token that is revoked afterward; sends a uniquely named request and looks for it in every device; then, under load, replaces the active pod's audit file with a broken link and sends SIGHUP; " +
		"only in a Vault that vaultproof created for testing, then briefly disables the other devices",
	Timeout:  trial.HealthyTimeout + 3*time.Minute,
	Breaks:   "makes an audit file of the active pod unwritable, and sends SIGHUP to Vault",
	Lasting:  conformance.AuditGap | conformance.NewAuditSalt,
	Duration: 31 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "An audit device failure is not handled safely",
		Impact:  "If its only audit device fails, Vault stops serving requests, or serves them without logging them.",
		Fix: "Enable two audit devices with different destinations, and alert on audit failures. Give the file its " +
			"own volume in every pod, and rotate it.",
		Example: `vault audit enable -path=stdout file file_path=stdout
vault audit enable -path=file file file_path=/vault/audit/audit.log
`,
	},
	Injections: conformance.Injections{Fixed: 1},
}

const (
	// autoRestoreSeconds is when the audit file is restored automatically if the run is killed. It is longer than the
	// check needs the fault to last.
	autoRestoreSeconds = 60
	// failureDuration is how long one device fails.
	failureDuration = 20 * time.Second
	// recordedWithin is how long a record may take to be readable.
	recordedWithin = 10 * time.Second
	// restoreTimeout limits the time to restore the audit devices.
	restoreTimeout = 30 * time.Second
)

var _ = conformance.Assert(ops01, conformance.Chaos, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
		return r.Inconclusive("cannot inject an audit device failure because Vault is not healthy: %w", err)
	}
	l := &auditLoss{r: r}
	err := r.Target.WithRoot(ctx, func(ctx context.Context, root *api.Client) error {
		var injection *trial.Injection
		err := r.Intercept(ctx, func(g Gomega) {
			r.By("reading the audit devices")
			l.root, l.pod = root, conformance.Observe(r.Target.Active(ctx)).Pod.Name
			l.all = conformance.Observe(devices(ctx, root))
			r.Measure("audit_devices_total", float64(len(l.all)))
			g.Expect(l.all).To(beRedundant())
			g.Expect(l.sendCanary(ctx, l.all)).To(l.beLogged(""))

			r.By("making one audit file unwritable")
			i := slices.IndexFunc(l.all, func(d device) bool { return d.file() != "" && !d.partial() })
			g.Expect(i).NotTo(Equal(-1), r.Skip("cannot inject an audit device failure: no device writes to a file in the Vault container"))
			l.lost, l.others = l.all[i], slices.Delete(slices.Clone(l.all), i, i+1)
			injection = conformance.Observe(trial.Inject(ctx, r, 1, l))
			conformance.Prepare(injection.Witness(ctx))
			since := time.Now()
			g.Expect(l.sendCanary(ctx, l.others)).To(l.beLogged(fmt.Sprintf("while audit device %s of pod %s was failing: ", l.lost, l.pod)))
			conformance.Prepare(r.Traffic.Flow(ctx, failureDuration))
			conformance.Prepare(r.Traffic.Sync(ctx))
			g.Expect(r.Traffic.Ops()).To(l.haveSucceededSince(since))

			if conformance.Observe(l.disableOthers(ctx)) {
				g.Expect(l.request(ctx, "cubbyhole/"+canaryName())).To(beRefusedBy(l.pod))
			}
		})
		err = provenIfReachable(ctx, r, err) // the run may be canceled during the undo
		if injection == nil {
			return err
		}
		defer injection.Report(ctx)
		r.By("restoring the audit devices")
		if err = trial.JoinErrors([]error{err, l.undo(ctx, injection)}); err != nil {
			return err
		}
		err = r.Intercept(ctx, func(g Gomega) { g.Expect(l.sendCanary(ctx, l.all)).To(l.beLogged("")) })
		return provenIfReachable(ctx, r, err)
	})
	if errors.Is(err, target.ErrNoPrivilege) {
		return r.Inconclusive("cannot read sys/audit: %w", err)
	}
	return err
})

// auditLoss is the fault that makes the active pod's audit devices fail: first one and then, in a test Vault, all.
type auditLoss struct {
	r    *conformance.Case
	pod  string
	root *api.Client

	all    []device
	lost   device   // the device whose file is unwritable
	others []device // the remaining devices
	file   *brokenFile
	enable []func(context.Context) error // for each disabled device

	from, blocked time.Time // when one device failed, and when all failed
}

func (*auditLoss) Kind() string               { return "audit-loss" }
func (l *auditLoss) Target() string           { return l.pod }
func (*auditLoss) Terminates(corev1.Pod) bool { return false }

// Patience implements fault.SlowWitness. It allows for the last two attempts of await.
func (*auditLoss) Patience() time.Duration { return recordedWithin + 2*attemptTimeout }

// Inject makes the audit file unwritable.
func (l *auditLoss) Inject(ctx context.Context) (_ fault.Injected, err error) {
	l.from = time.Now()
	l.file, err = breakFile(ctx, l.r.Target, l.pod, l.lost.file(), autoRestoreSeconds)
	return l, err
}

// disableOthers disables the devices that still work, if Vault was created for testing.
func (l *auditLoss) disableOthers(ctx context.Context) (disabled bool, err error) {
	if !l.r.Permits(conformance.NewAuditSalt) {
		l.r.NotTested("the failure of all audit devices was not tested, because vaultproof did not create this Vault for testing: " +
			"that step disables audit devices, which replaces their salt")
		return false, nil
	}
	l.r.By("disabling the other audit devices")
	for _, d := range l.others { // the token must be able to enable them again
		if err := target.Grants(ctx, l.root, "sys/audit/"+d.path, "update", "delete", "sudo"); err != nil {
			return false, err
		}
	}
	l.blocked = time.Now()
	for _, d := range l.others {
		enable, err := l.r.Faults.DisableAuditDevice(ctx, l.r.Target, l.root, d.path, d.settings())
		l.enable = append(l.enable, enable)
		if err != nil {
			return false, err
		}
	}
	return true, nil
}

// Recover restores the file and enables the devices that the check disabled. It is idempotent.
func (l *auditLoss) Recover(ctx context.Context) error {
	if err := l.file.heal(ctx); err != nil {
		return err
	}
	return l.await(ctx, func(ctx context.Context) (bool, error) {
		for len(l.enable) > 0 {
			if err := l.enable[0](ctx); err != nil {
				return false, err
			}
			l.enable = l.enable[1:]
		}
		_, err := devices(ctx, l.root) // Vault serves requests again
		return err == nil, err
	})
}

// undo ends the fault, and measures the client outage while all devices failed. It retries even if the run is
// canceled, because a root token is revoked before the check's cleanup runs.
func (l *auditLoss) undo(ctx context.Context, injection *trial.Injection) error {
	err := injection.Undo(ctx)
	if err != nil {
		detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
		defer cancel()
		err = injection.Undo(detached)
	}
	if err == nil && !l.blocked.IsZero() {
		_ = l.r.Traffic.Sync(ctx) // late results only affect the measured outage
		l.r.Measure("blocked_outage_ms", math.Round(probe.Outage(l.r.Log.Events(), l.blocked, time.Now()).MS()))
	}
	return err
}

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
