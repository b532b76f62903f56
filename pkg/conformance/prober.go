package conformance

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/released"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
)

// HelperPods returns a launcher for helper pods in a namespace, with the tolerations and pull secrets that they
// need. purpose describes them in errors. To run the prober, give a container the image [Case.ProberImage].
func (r *Case) HelperPods(ctx context.Context, namespace, purpose string) (probe.Pods, error) {
	placement, err := r.Target.HelperPlacement(ctx)
	return probe.Pods{
		Helpers: kube.Helpers{Client: r.Target.Client, Namespace: namespace, Purpose: purpose, Placement: placement}, Config: r.Target.Config,
	}, err
}

// proberImage returns the value for [probe.Options.Image].
func (s *session) proberImage() string { return cmp.Or(s.opts.proberImage(), s.defaultProber) }

// prepareProber chooses between a preloaded image and streaming. It obtains the prober before the first check, because
// compiling it may take longer than a check's timeout, and would compete with the measurements for CPU.
func (s *session) prepareProber(ctx context.Context) error {
	faults := slices.ContainsFunc(s.selected, isChaos)
	ownPods := slices.ContainsFunc(Checks(), func(c Check) bool { return c.Concurrency == OwnPods && slices.Contains(s.selected, c.ID) })
	nodes, err := s.target.Nodes(ctx)
	if err != nil {
		return err
	}
	s.defaultProber = cmp.Or(probe.ChooseImage("", nodes), probe.NoImage)
	if s.proberImage() != probe.NoImage || !faults && !ownPods {
		return nil
	}
	placement, err := s.target.HelperPlacement(ctx)
	if err != nil {
		return err
	}
	var tried []string
	var failures []error
	for _, n := range nodes {
		arch := n.Status.NodeInfo.Architecture
		if arch == "" || slices.Contains(tried, arch) ||
			!kube.TakesPods(&n, corev1.PodSpec{NodeSelector: placement.NodeSelector, Tolerations: placement.Tolerations}) {
			continue
		}
		tried = append(tried, arch)
		if _, err := released.Prober(ctx, arch); err != nil {
			failures = append(failures, err)
		}
	}
	switch {
	case len(failures) == 0:
	case faults && len(failures) == len(tried): // do not restart standbys for faults that cannot be measured
		return probe.WithImageHint(failures[0])
	default:
		slog.Warn("checks that run the prober may be inconclusive", "reason", probe.WithImageHint(errors.Join(failures...)).Error())
	}
	return nil
}
