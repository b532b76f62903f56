package rollout

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// WatchOptions say how an upgrade is judged that somebody else makes.
type WatchOptions struct {
	// To is the version that all pods are to have, or an image.
	To string
	// Outage is how long clients may be without Vault at a time; 0 means the default for this Vault.
	Outage time.Duration
	// Timeout is when the watch ends at the latest.
	Timeout time.Duration
	// TestLogins logs in at each Kubernetes auth mount before and after the upgrade, with a temporary role.
	TestLogins bool
	// Say prints a line of progress.
	Say func(format string, args ...any)
}

// Watch sends load to a Vault until all its pods have the new version, until the time is over or ctx
// ends, and judges the upgrade as Run does.
func Watch(ctx context.Context, v *faulttest.Vault, opts WatchOptions) (*Result, error) {
	to := opts.To
	if upgrade.NamesImage(to) {
		to = versionOf(to)
	}
	if !sameRelease(to, to) {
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
	r := &Result{step: "watch", started: time.Now(), From: traits.Version, To: to, Answer: upgrade.Go}
	if older(members, to) == nil {
		return nil, fmt.Errorf("all pods already run %s: start the watch before the upgrade", to)
	}
	if err := l.voters(ctx); err != nil { // as many have to vote at the end
		r.Notes = append(r.Notes, "before the upgrade: "+upgrade.Why(err))
	}
	if err := l.votesStay(ctx, traits.Version); err != nil {
		opts.Say("before you start the upgrade: %s", upgrade.Why(err))
	}
	labels, stop, err := record(ctx, v.Target)
	if err != nil {
		return nil, err
	}
	defer stop()
	opts.Say("starting read and write clients")
	var ends cleanups
	defer ends.run(r)
	load, err := faulttest.StartLoad(ctx, &ends, v)
	if err != nil {
		return nil, err
	}
	verifyClients := r.watchClients(ctx, v, load, opts.TestLogins, opts.Say)
	opts.Say("start the upgrade now: the watch ends when all pods run %s, when you press Ctrl-C, or after %s", to, opts.Timeout)
	image, watched := await(ctx, l, to, opts, labels)
	if watched == nil {
		verifyClients()
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	if watched == nil {
		r.judgeEnd(ending, l)
	} else {
		r.object(upgrade.Unsure, "the upgrade did not finish: "+upgrade.Why(watched))
	}
	opts.Say("verifying the clients' writes")
	r.judgeLoad(ending, load, outageBudget(opts.Outage, traits))
	if watched == nil {
		r.judgeTemplate(ending, v.Target, image)
	}
	r.judgeOrder(labels.all(), "")
	return r, r.judgeCluster(ending, v)
}

// await waits until Vault is whole with the new version, and tells each change of a pod. It returns the
// image of the pods, or an error that says what was still missing.
func await(ctx context.Context, l *live, to string, opts WatchOptions, labels *recorder) (image string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, opts.Timeout)
	defer cancel()
	told := 0
	whole := &roller{vault: l, replicas: l.Replicas}
	missing := errors.New("the pods have not been checked yet")
	err := wait.PollUntilContextCancel(ctx, look, true, func(ctx context.Context) (bool, error) {
		changes := labels.all()
		for _, c := range changes[told:] {
			opts.Say("%s", c)
		}
		told = len(changes)
		members, err := l.members(ctx)
		if err == nil {
			if err = older(members, to); err == nil {
				err = whole.missing(ctx, members, member{}, new(uint64))
			}
		}
		if err == nil {
			image = members[0].image
		} else if ctx.Err() == nil {
			missing = err
		}
		return err == nil, nil
	})
	if err != nil {
		return "", missing
	}
	return image, nil
}

// older is an error that names a pod with another version than the new one; nil if there is none.
func older(members []member, to string) error {
	for _, m := range members {
		switch {
		case m.version == "":
			return fmt.Errorf("pod %s %s", m.name, m.lacks)
		case !sameRelease(to, m.version):
			return fmt.Errorf("pod %s runs %s", m.name, m.version)
		}
	}
	return nil
}
