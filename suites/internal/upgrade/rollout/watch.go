package rollout

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// WatchOptions configure Watch.
type WatchOptions struct {
	// To is the target version or image.
	To string
	// Outage is the longest acceptable client outage. Zero selects the default for this Vault.
	Outage time.Duration
	// Timeout limits the duration of the watch.
	Timeout time.Duration
	// TestLogins logs in at each Kubernetes auth mount before and after the upgrade, with a temporary role.
	TestLogins bool
	// Logf prints a line of progress.
	Logf func(format string, args ...any)
}

// Watch evaluates an upgrade that another tool performs, as Run does. It sends load to Vault until all pods have the
// new version, the timeout expires, or ctx is canceled.
func Watch(ctx context.Context, v *measure.Vault, opts WatchOptions) (*Result, error) {
	to := opts.To
	if vaultversion.NamesImage(to) {
		to = versionOf(to)
	}
	if !vaultversion.IsVersion(to) {
		return nil, fmt.Errorf("--to %s does not specify a Vault version, which is needed to recognize upgraded pods: use a version such as 2.0.4", opts.To)
	}
	traits, err := v.Traits(ctx)
	if err != nil {
		return nil, err
	}
	l := newLive(v.Target, traits)
	members, err := l.members(ctx)
	if err != nil {
		return nil, err
	}
	r := &Result{step: "watch", started: time.Now(), From: traits.Version, To: to, Answer: report.Go}
	if older(members, to) == nil {
		return nil, fmt.Errorf("all pods already run %s: start the watch before the upgrade", to)
	}
	if err := l.voters(ctx); err != nil { // records the voter count required at the end
		r.Notes = append(r.Notes, "before the upgrade: "+errortext.Why(err))
	}
	if err := l.checkAutopilot(ctx, traits.Version); err != nil {
		opts.Logf("before you start the upgrade: %s", errortext.Why(err))
	}
	labels, stop, err := record(ctx, v.Target)
	if err != nil {
		return nil, err
	}
	defer stop()
	opts.Logf("starting read and write clients")
	var ends cleanups
	defer ends.run(r)
	load, err := measure.StartLoad(ctx, &ends, v.WithoutChecks())
	if err != nil {
		return nil, err
	}
	verifyClients := r.watchClients(ctx, v, load, opts.TestLogins, opts.Logf)
	opts.Logf("start the upgrade now: the watch ends when all pods run %s, when you press Ctrl-C, or after %s", to, opts.Timeout)
	image, watched := await(ctx, l, to, opts, labels)
	if watched == nil {
		verifyClients()
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	if watched == nil {
		r.judgeEnd(ending, l)
	} else {
		r.Object(report.CannotTell, "the upgrade did not finish: "+errortext.Why(watched))
	}
	opts.Logf("verifying the clients' writes")
	r.judgeLoad(ending, load, outageBudget(opts.Outage, traits))
	if watched == nil {
		r.judgeTemplate(ending, v.Target, image)
	}
	r.judgeOrder(labels.all(), "")
	return r, r.judgeCluster(ending, v)
}

// await waits until Vault is healthy on the new version, and prints each pod change. It returns the image of the
// pods, or an error with the unmet condition.
func await(ctx context.Context, l *live, to string, opts WatchOptions, labels *recorder) (image string, _ error) {
	printedCount := 0
	checker := &roller{vault: l, replicas: l.Replicas}
	retry := kube.Retry{Interval: pollInterval, Timeout: opts.Timeout, Pending: "the pods have not been checked yet"}
	err := retry.Do(ctx, func(ctx context.Context) error {
		changes := labels.all()
		for _, c := range changes[printedCount:] {
			opts.Logf("%s", c)
		}
		printedCount = len(changes)
		members, err := l.members(ctx)
		if err := cmp.Or(err, older(members, to)); err != nil {
			return err
		}
		if err := checker.missing(ctx, members, member{}, new(uint64)); err != nil {
			return err
		}
		image = members[0].image
		return nil
	})
	return image, err
}

// older returns an error if a pod does not run the new version.
func older(members []member, to string) error {
	for _, m := range members {
		switch {
		case m.version == "":
			return fmt.Errorf("pod %s %s", m.name, m.problem)
		case !sameRelease(to, m.version):
			return fmt.Errorf("pod %s runs %s", m.name, m.version)
		}
	}
	return nil
}
