package vaulttest

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// Overlap injects each fault during the earlier ones, and undoes them together. The next one is chosen once Vault serves
// despite the previous one, or after 20 s. A pod is excused from a promise only while a fault affects it.
func Overlap(faults ...Fault) Fault { return unlessRefused(measure.Overlap(faults...), faults...) }

// Sequence injects the faults one after another. Each lasts as it would in [Vault.Inject], and the next one is chosen
// when Vault is healthy again. The Hold and During of a [Scenario] apply to the last, except that During starts with a
// [RollingRestart].
func Sequence(faults ...Fault) Fault { return unlessRefused(measure.Sequence(faults...), faults...) }

// Repeat injects a fault up to 1000 times at a fixed interval, whether or not Vault has recovered. It keeps the pod or
// node of the first injection, even if another pod becomes active. Each injection but the last is undone after half of
// the interval. The witness and the restart preconditions of each can delay the next.
func Repeat(f Fault, times int, interval time.Duration) Fault {
	if err := measure.CheckRepeat(times, interval); err != nil {
		return refused(err)
	}
	return unlessRefused(measure.Repeat(f, times, interval), f)
}

// unlessRefused returns the first part with a known mistake instead of the combination, so that no load is started.
func unlessRefused(combination Fault, parts ...Fault) Fault {
	for _, part := range parts {
		if refusalOf(part) != nil {
			return part
		}
	}
	return combination
}

// ChaosObject is a kind of Chaos Mesh object that [Chaos] accepts.
type ChaosObject interface {
	*v1alpha1.PodChaos | *v1alpha1.NetworkChaos | *v1alpha1.StressChaos
	v1alpha1.InnerObject
}

// Chaos injects your own Chaos Mesh object. It lasts for its spec.duration, which may be at most 4m30s, and which only a
// kill may omit. Without a namespace, it selects pods in Vault's.
//
// Its selectors may match only Vault's pods and those of the application: the pods in the namespaces of the test's
// tenants, and the workloads of its calls of [Vault.Forward]. Name anything else in spec.externalTargets.
//
// Chaos also refuses:
//   - memory stress in a container without a memory limit, and free-form arguments of stress-ng;
//   - pod-kill of a pod without a controller, or without a grace period on storage without a lock;
//   - an action that the node's kernel or Chaos Mesh's image lacks.
func Chaos[O ChaosObject](object O) Fault { return chaos("the object of Chaos", object) }

// ChaosFile is [Chaos] for a YAML file with one object.
func ChaosFile(path string) Fault {
	content, err := bounded.ReadFile(path, bounded.LargestText)
	if err != nil {
		return refused(fmt.Errorf("cannot read the Chaos Mesh object: %w", err))
	}
	return parsedChaos(path, content)
}

// ChaosYAML is [Chaos] for the YAML of one object.
func ChaosYAML(text string) Fault { return parsedChaos("the YAML of ChaosYAML", []byte(text)) }

func parsedChaos(source string, content []byte) Fault {
	object, err := fault.ParseChaos(content)
	if err != nil {
		return refused(fmt.Errorf("%s: %w", source, err))
	}
	return chaos(source, object)
}

// refusal is a fault with a mistake that is known without a cluster.
type refusal struct{ why error }

func (r refusal) choose(faulttest.State) (fault.Fault, error) { return nil, r.why }

func refused(why error) Fault { return refusal{why}.choose }

// refusalOf returns the reason of a result of refused, and otherwise nil. It recognizes that function by its code,
// because any other may need the state of Vault.
func refusalOf(f Fault) error {
	if reflect.ValueOf(f).Pointer() != reflect.ValueOf(refused(nil)).Pointer() {
		return nil
	}
	_, why := f(faulttest.State{})
	return why
}

// chaos returns a sequence of one fault, because a combination reports when its parts expire.
func chaos(source string, object v1alpha1.InnerObject) Fault {
	if err := fault.CheckChaos(object); err != nil {
		return refused(fmt.Errorf("%s: %w", source, err))
	}
	return Sequence(func(now faulttest.State) (fault.Fault, error) {
		ctx, cancel := context.WithTimeout(context.Background(), chooseTimeout)
		defer cancel()
		scope := fault.ChaosScope{IsApplication: now.IsApplication, Ignored: labels.SelectorFromSet(probe.FaultProxyLabels())}
		for _, s := range now.Pods {
			scope.Vault = append(scope.Vault, s.Pod.Name)
		}
		chosen, err := fault.NewChaos(ctx, now.Faults, object, scope)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", source, err)
		}
		return chosen, nil
	})
}

// withParts returns the state with which a combination keeps the measurement informed of its parts.
func (m *measurement) withParts(now faulttest.State) faulttest.State {
	now.IsApplication = m.isApplication
	pacing := measure.Pacing{Timeout: m.timeout}
	pacing.Prepare = func(part fault.Fault) {
		m.parts = append(m.parts, part)
		if rolling, ok := part.(*rollingRestart); ok {
			rolling.podDeleted = m.startDuring
		}
	}
	blocked := false // the application is then served only by its cache, which must not end the part
	pacing.Served = func(since time.Time) bool {
		for _, a := range m.apps {
			if !a.served(since) {
				return false
			}
		}
		return !blocked
	}
	hold := m.Hold
	pacing.OnChange = func(parts measure.InEffect) {
		m.blocksAll = slices.ContainsFunc(parts.Faults, blocksAllClients)
		m.unreachable.Store(m.blocksAll)
		blocked = slices.ContainsFunc(parts.Faults, blocksOnlyApplication)
		// This outlasts its part, because the prober's outages do not show when the application was blocked.
		m.blocksSome = m.blocksSome || blocked
		m.expiry, m.Hold = parts.Expires, hold
		if parts.Timed {
			m.Hold = cmp.Or(hold, time.Until(parts.Expires))
		}
	}
	return measure.WithPacing(now, pacing)
}

// injected reports whether the fault, or one of its parts, has a kind.
func (m *measurement) injected(i measure.Injection, kind string) bool {
	return i.Kind == kind || slices.ContainsFunc(m.parts, func(part fault.Fault) bool { return part.Kind() == kind })
}

func blocksAllClients(f fault.Fault) bool {
	partition, ok := f.(*fault.ClientPartition)
	return ok && partition.Clients == allClients
}

// blocksOnlyApplication reports whether a fault can keep the application from Vault while the prober is served.
func blocksOnlyApplication(f fault.Fault) bool {
	switch f := f.(type) {
	case *fault.ClientPartition:
		return f.Clients != allClients
	case *fault.Chaos:
		return f.Duration > 0 && f.AffectsApplication()
	}
	return false
}
