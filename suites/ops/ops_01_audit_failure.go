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

	"github.com/vaultproof/vaultproof/pkg/alert"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var ops01 = conformance.Check{
	ID: "OPS-01", Area: area, Level: conformance.Must,
	Assertion: "two audit devices are enabled; if one fails no request fails, if all fail Vault refuses requests, and both cases raise an alert",
	Source:    "audit/index.mdx; vault#11949 (sys/health still reports healthy); vault#18943, vault#3725 (full audit device)",
	Observe: "reads sys/audit with the supplied admin token, or with a root token that is revoked afterward; sends a uniquely named request and looks for it in every device; then, under load, replaces the active pod's audit file with a directory and sends SIGHUP; " +
		"then briefly disables the other devices, and evaluates the alert rules on the metrics from that period",
	Timeout:  trial.WholeTimeout + 3*time.Minute,
	Breaks:   "makes an audit device of the active pod fail",
	Duration: 41 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "An audit device failure is not handled safely",
		Impact:  "If its only audit device fails, Vault stops serving requests, or serves them without logging them.",
		Fix:     "Enable two audit devices of different types, and alert on audit failures.",
		Example: `vault audit enable -path=file file file_path=/vault/audit/audit.log
vault audit enable -path=stdout file file_path=stdout
`,
	},
}

const (
	// autoRestoreSeconds is when the audit file is restored automatically if the run is killed. It is longer than the
	// check needs the fault to last.
	autoRestoreSeconds = 60
	// failureDuration is how long one device fails. It spans several metrics scrapes.
	failureDuration = 4 * alert.Every
	// recordedWithin is how long a record may take to be readable.
	recordedWithin = 10 * time.Second
	// restoreTimeout limits the time to restore the audit devices.
	restoreTimeout = 30 * time.Second
)

var _ = conformance.It(ops01, conformance.Chaos, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	rules, err := alert.Stock()
	if err != nil {
		return r.ObservationError(err)
	}
	if _, err := trial.WaitHealthy(ctx, r.Target); err != nil {
		return r.Inconclusive("cannot inject an audit device failure because Vault is not healthy: %w", err)
	}
	watched := r.Target.SidecarContainer != ""
	if watched {
		stop, err := keepRecording(ctx, r, rules)
		if err != nil {
			return r.ObservationError(err)
		}
		defer stop(ctx)
	}
	l := &loss{r: r}
	err = r.Target.WithRoot(ctx, l.run)
	if errors.Is(err, target.ErrNoPrivilege) {
		return r.Inconclusive("cannot read sys/audit: %w", err)
	}
	if err != nil {
		return err
	}
	if !watched {
		return r.Skip("Vault handled the audit device failures correctly, but alerting cannot be verified: %s", noMetrics(r))
	}
	if err := r.Traffic.Flow(ctx, 2*alert.Every); err != nil { // lets the recorder scrape the counters after the failure
		return r.ObservationError(err)
	}
	return l.paged(ctx, rules)
})

// loss makes the active pod's audit devices fail: first one, then all.
type loss struct {
	r    *conformance.Case
	pod  string
	root *api.Client

	all    []device
	lost   device   // the device whose file is unwritable
	others []device // the remaining devices

	from, blocked, until time.Time // when one device failed, when all failed, and when they were restored
}

func (l *loss) run(ctx context.Context, root *api.Client) (err error) {
	active, err := l.r.Target.Active(ctx)
	if err != nil {
		return l.r.ObservationError(err)
	}
	l.root, l.pod = root, active.Pod.Name
	if l.all, err = devices(ctx, root); err != nil {
		return l.r.ObservationError(err)
	}
	l.r.Measure("audit_devices_total", float64(len(l.all)))
	if err := checkRedundancy(l.all); err != nil {
		return err
	}
	if err := l.recorded(ctx, l.all); err != nil {
		return err
	}
	i := slices.IndexFunc(l.all, func(d device) bool { return d.file() != "" && !d.partial() })
	if i < 0 {
		return l.r.Skip("cannot inject an audit device failure: no device writes to a file in the Vault container")
	}
	l.lost, l.others = l.all[i], slices.Delete(slices.Clone(l.all), i, i+1)
	return l.lose(ctx)
}

// lose makes the audit file unwritable, evaluates the effects, and always restores the devices.
func (l *loss) lose(ctx context.Context) (err error) {
	for _, d := range l.others { // these are disabled later, so the token must be able to re-enable them
		if err := target.Grants(ctx, l.root, "sys/audit/"+d.path, "update", "delete", "sudo"); err != nil {
			return l.r.ObservationError(err)
		}
	}
	l.from = time.Now()
	l.note("injecting")
	broken, err := breakFile(ctx, l.r.Target, l.pod, l.lost.file(), autoRestoreSeconds)
	if err != nil {
		return l.r.ObservationError(err)
	}
	l.note("injected")
	defer func() {
		restore, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
		defer cancel()
		if restoreErr := l.restore(restore, broken); restoreErr != nil {
			err = trial.JoinErrors([]error{err, l.r.Inconclusive("cannot restore the audit devices: %w", restoreErr)})
		}
	}()
	witness, err := l.witness(ctx)
	if err != nil {
		return err
	}
	if err := l.oneLost(ctx); err != nil {
		return err
	}
	err = l.allLost(ctx)
	if restoreErr := l.restore(ctx, broken); restoreErr != nil {
		return trial.JoinErrors([]error{err, l.r.Inconclusive("cannot restore the audit devices: %w", restoreErr)})
	}
	l.report(ctx, witness)
	if err != nil {
		return err
	}
	return l.recorded(ctx, l.all)
}

func (l *loss) note(state string) {
	l.r.Log.Append(timeline.Event{Kind: timeline.Fault, Subject: ops01.ID + "#1", Value: state, Detail: "audit-loss of " + l.pod})
}

// oneLost verifies that clients are not affected while one device fails.
func (l *loss) oneLost(ctx context.Context) error {
	since := time.Now()
	if err := l.recorded(ctx, l.others); err != nil {
		return fmt.Errorf("while audit device %s of pod %s was failing: %w", l.lost, l.pod, err)
	}
	if err := l.r.Traffic.Flow(ctx, failureDuration); err != nil {
		return l.r.ObservationError(err)
	}
	if err := l.r.Traffic.Sync(ctx); err != nil {
		return l.r.ObservationError(err)
	}
	return l.served(l.r.Traffic.Ops(), since)
}

// allLost disables the other devices and verifies that Vault refuses requests. The request that disables the last
// device already returns an error, because its response cannot be logged.
func (l *loss) allLost(ctx context.Context) error {
	l.blocked = time.Now()
	for _, d := range l.others {
		_ = l.root.Sys().DisableAuditWithContext(ctx, d.path)
	}
	name := canaryName()
	err := l.request(ctx, "cubbyhole/"+name)
	return refusedUnrecorded(err, l.pod)
}

// restore restores the file and re-enables the disabled devices. It is idempotent.
func (l *loss) restore(ctx context.Context, broken *brokenFile) error {
	if err := broken.heal(ctx); err != nil {
		return err
	}
	if l.until.IsZero() {
		l.until = time.Now()
		l.note("recovered")
	}
	return l.await(ctx, func(ctx context.Context) (bool, error) {
		have, err := devices(ctx, l.root)
		if err != nil {
			return false, err
		}
		for _, d := range l.all {
			if slices.ContainsFunc(have, func(h device) bool { return h.path == d.path }) {
				continue
			}
			if err := d.enable(ctx, l.root); err != nil {
				return false, err
			}
		}
		return true, nil
	})
}

// report adds the fault to the report, with the client outage while all devices failed.
func (l *loss) report(ctx context.Context, witness fault.Witness) {
	_ = l.r.Traffic.Sync(ctx) // late results only affect the measured outage
	outage := probe.Outage(l.r.Log.Events(), l.blocked, time.Now())
	l.r.Measure("blocked_outage_ms", math.Round(outage.MS()))
	l.r.Fault(report.Fault{
		ID: ops01.ID + "#1", Check: ops01.ID, Kind: "audit-loss", Target: l.pod, InjectedAt: l.from,
		Witness: witness.Evidence, WitnessedAt: witness.At, RecoveredAt: l.until, OutageMS: outage.MS(),
	})
}
