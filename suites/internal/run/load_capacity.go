package run

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/preflight"
)

const (
	// capacitySampleTime is how long the load runs for each measurement of CPU contention.
	capacitySampleTime = 3 * time.Second
	// maxIdleContention is the highest contention at which the machine has enough CPU for the load, that is, half of
	// the CPU is idle. Each operation costs the Vault pods 5 to 10 ms of CPU time.
	maxIdleContention = 1.5
	// roomToDouble is the highest contention at which the load is doubled.
	roomToDouble = 1.25
	// maxLoadDivisor limits the reduction of the load to one in this many operations, which still measures an outage
	// to within 80 ms.
	maxLoadDivisor = 8
	// fewCPUs is the size of a machine on which any more load would take CPU time from a failover.
	fewCPUs = 2
)

// setLoadDivisor sets the base rate to one in n operations.
func (t *traffic) setLoadDivisor(ctx context.Context, n int) error {
	t.loadDivisor = n
	return t.ReduceRate(ctx, 1)
}

func (t *traffic) Shed(ctx context.Context) (restore func()) {
	_ = t.StopDefaultClient(ctx)
	_ = t.Prober.Thin(ctx, 5*maxLoadDivisor)
	return func() {
		t.loadDivisor = maxLoadDivisor
		_ = t.ReduceRate(context.WithoutCancel(ctx), t.reduced)
	}
}

// fit measures the spare CPU capacity under load before any fault, and raises the load as far as that allows.
func (t *traffic) fit(ctx context.Context, log *timeline.Log, apart bool) (report.Capacity, error) {
	limit := 1
	if !apart && runtime.NumCPU() <= fewCPUs {
		limit = maxLoadDivisor
	}
	loadDivisor, c, err := fitted(limit, func(n int) (float64, error) {
		if err := t.setLoadDivisor(ctx, n); err != nil {
			return 0, err
		}
		began := time.Now()
		if err := t.Flow(ctx, capacitySampleTime); err != nil {
			return 0, err
		}
		return timeline.MeanContention(log.Since(began), began, time.Now()), nil
	})
	if err == nil {
		err = t.setLoadDivisor(ctx, loadDivisor)
	}
	c.Rate = t.Rate()
	if err != nil {
		return c, fmt.Errorf("measuring the machine's spare CPU capacity: %w", err)
	}
	if t.loadDivisor > 1 {
		slog.Info("reduced the load to fit the available CPU", "requestsPerSecond", c.Rate, "cpuContention", c.Contention)
	}
	return c, nil
}

// fitted returns the highest load, up to one in limit operations, that the machine can sustain. It starts with
// the lowest, because the full load can itself cause an outage on a busy machine.
func fitted(limit int, try func(n int) (contention float64, err error)) (loadDivisor int, c report.Capacity, err error) {
	for n := maxLoadDivisor; n >= limit; n /= 2 {
		contention, err := try(n)
		if err != nil {
			return n, c, err
		}
		if contention <= maxIdleContention || n == maxLoadDivisor {
			loadDivisor = n
			c.Contention = math.Round(contention*100) / 100
		}
		if contention > roomToDouble {
			break
		}
	}
	return loadDivisor, c, nil
}

// compareMachines returns the value of conformance.Traffic.Apart.
func (t *traffic) compareMachines(ctx context.Context, namespace string) (apart bool, err error) {
	prober, err := t.target.Client.CoreV1().Pods(namespace).Get(ctx, t.Prober.Pod(), metav1.GetOptions{})
	if err != nil {
		return false, fmt.Errorf("reading pod %s/%s: %w", namespace, t.Prober.Pod(), err)
	}
	vaults, err := t.target.Pods(ctx)
	if err != nil {
		return false, err
	}
	nodes, err := t.target.Nodes(ctx)
	if err != nil {
		return false, err
	}
	return onSeparateMachines(nodes, prober.Spec.NodeName, vaults), nil
}

// onSeparateMachines reports whether any Vault pod is known to run on a different kernel than the prober. The nodes of kind share
// a kernel and report the same boot ID. A node that is missing or has no boot ID is assumed to share the kernel, so
// that an overloaded machine makes an outage inconclusive instead of failing a healthy Vault.
func onSeparateMachines(nodes []corev1.Node, prober string, vaults []corev1.Pod) bool {
	boots := map[string]string{}
	for _, n := range nodes {
		boots[n.Name] = n.Status.NodeInfo.BootID
	}
	own := boots[prober]
	return own != "" && slices.ContainsFunc(vaults, func(p corev1.Pod) bool {
		boot := boots[p.Spec.NodeName]
		return boot != "" && boot != own
	})
}

// reachTimeout is how long the load may take to reach Vault: long enough for an election that happens to be under way.
const reachTimeout = 45 * time.Second

// awaitReach verifies, before any fault, that the prober is served and sees the pods. A service mesh, a NetworkPolicy or an
// ingress that rejects it would otherwise look like a failure of Vault.
func (t *traffic) awaitReach(ctx context.Context, log *timeline.Log) error {
	for limit := time.Now().Add(reachTimeout); ; {
		err := reached(log.Events())
		if err == nil {
			return nil
		}
		if time.Now().After(limit) {
			blocked, _ := preflight.BlockingPolicies(ctx, t.target) // it only explains the error
			return fmt.Errorf("%w: %s", err,
				cmp.Or(blocked, "allow the prober ("+preflight.Prober(t.target)+") in NetworkPolicies and in the service mesh"))
		}
		if err := t.Flow(ctx, time.Second); err != nil {
			return err
		}
	}
}

// reached returns nil once an operation has succeeded and a pod has reported to the prober that it is active.
func reached(events []timeline.Event) error {
	var served, active bool
	var first, last time.Time
	podProblem := "no pod reports that it is active"
	for _, e := range events {
		switch {
		case e.Kind == timeline.Operation:
			served = served || e.OK
			last = e.At
			if first.IsZero() {
				first = e.At
			}
		case e.Kind == timeline.Leader && e.Value == "active":
			active = true
		case e.Kind == timeline.Leader && e.Value == "unreachable":
			podProblem = "pod " + e.Subject + ": " + e.Detail
		}
	}
	switch {
	case !served:
		return fmt.Errorf("none of the prober's requests succeeded (%s)",
			probe.Outage(events, first, last.Add(time.Nanosecond)).FirstError)
	case !active:
		return fmt.Errorf("the prober cannot query Vault's pods directly (%s)", podProblem)
	}
	return nil
}
