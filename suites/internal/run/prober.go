package run

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/released"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
)

// prepareProber chooses between a preloaded image and streaming. It obtains the prober before the first check, because
// compiling it may take longer than a check's timeout, and would compete with the measurements for CPU.
func (in *inspector) prepareProber(ctx context.Context) error {
	faults := slices.ContainsFunc(in.plan.selected, isChaos)
	ownPods := slices.ContainsFunc(conformance.Checks(), func(c conformance.Check) bool {
		return c.Concurrency == conformance.OwnPods && slices.Contains(in.plan.selected, c.ID)
	})
	nodes, err := in.vault.target.Nodes(ctx)
	if err != nil {
		return err
	}
	in.vault.defaultProber = cmp.Or(probe.ChooseImage("", nodes), probe.NoImage)
	if in.vault.proberImage(in.plan.opts) != probe.NoImage || !faults && !ownPods {
		return nil
	}
	placement, err := in.vault.target.HelperPlacement(ctx)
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
