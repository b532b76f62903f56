package routing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/readiness"
)

var act03 = conformance.Check{
	ID: "ACT-03", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:    "no client Service routes to a sealed pod",
	Profiles: conformance.ProfileSmoke | conformance.ProfileQuick | conformance.ProfileFailover,
	Assertion: "client Services lead to Vault's API port, and none routes to a sealed pod: client Services have " +
		"publishNotReadyAddresses=false, the headless or per-pod Services of Raft have it true, and a sealed pod is not Ready",
	Source: "vault-helm#430, vault-helm#817, vault-helm PR#902",
	Observe: "spec of every Service that selects Vault pods, except a UI Service for unsealing in a browser; " +
		"the result of the pods' readiness probes for a sealed Vault; " +
		"the port, the scheme and the PROXY protocol of each Ingress, route and load balancer, compared with Vault's listener",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A client Service routes to pods that are not Ready",
		Impact:  "Requests reach sealed or starting pods and fail.",
		Fix:     "Set publishNotReadyAddresses to true only on the headless Service, and unseal pods through that one.",
		Example: "publishNotReadyAddresses: false\n",
	},
}

var (
	publishesNotReady = conformance.Cause{ID: "service-publishes-unready-pods", Legacy: true}
	peersNotPublished = conformance.Cause{
		ID: "unready-peers-not-published", Legacy: true, Problem: "The Vault pods cannot find a peer that is not Ready",
		Fix: "Give the StatefulSet a headless Service (clusterIP: None) with publishNotReadyAddresses: true.",
	}
)

var _ = conformance.Assert(act03, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	failure, hidden := checkServices(ctx, r)
	if err := nextstart.RequestFailure(hidden); err != nil {
		r.Unchecked("the ports of the Services", err)
	} else if hidden != nil {
		r.Omit("the ports of the Services, because %v", hidden)
	}
	return failure
})

var _ = conformance.Lint(act03, conformance.Static{
	Decisive: true, Settings: []string{"publishNotReadyAddresses", "readinessProbe", "targetPort", "protocol", "selector", "backend"},
	Body: nextstart.UnlessHidden(func(ctx context.Context, r *conformance.Case) (failure, hidden error) {
		routing := r.Proven(errors.Join(declaredEndpoints(ctx, r), declaredClients(ctx, r)))
		failure, hidden = checkServices(ctx, r)
		return errors.Join(failure, routing), hidden
	}),
	BeforeRestart: nextstart.UnlessHidden(func(ctx context.Context, r *conformance.Case) (failure, hidden error) {
		services, template := conformance.Observe(r.Target.Services(ctx)), conformance.Observe(r.Target.Template(ctx))
		failure, hidden = leadToAPIPort(ctx, r, services, template.Spec)
		return errors.Join(failure, activeServiceSelects(r.Target, services, template.Labels), declaredClients(ctx, r)), hidden
	}),
})

func checkServices(ctx context.Context, r *conformance.Case) (failure, hidden error) {
	r.By("reading the Services and the pod template")
	services := conformance.Observe(r.Target.Services(ctx))
	template := conformance.Observe(r.Target.Template(ctx))
	traits := conformance.Observe(r.Target.Traits(ctx))
	for _, name := range uiServices(services, r.Target.ClientServices) {
		r.Omit("Service %s, through which operators unseal pods in the web UI", name)
	}

	r.By("checking publishNotReadyAddresses and the readiness of a sealed pod")
	raft := cmp.Or(traits.HAStorage, traits.Storage, "raft") == "raft"
	byName := !raft && needsPodNames(ctx, r, services)
	safely := keepingUnsealer(ctx, r)
	published := r.Intercept(ctx, func(g Gomega) {
		g.Expect(services).To(publishNotReadyOnlyToPeers(r.Target, raft, byName, safely))
	})
	sealed := r.Intercept(ctx, func(g Gomega) {
		g.Expect(services).To(excludeSealedPods(template.Spec, r.Target, cmp.Or(traits.ActiveLabel, target.ActiveLabel), safely))
	})

	r.By("following the ports of the Services to Vault's listeners")
	published = r.Proven(published)
	ports, hidden := leadToAPIPort(ctx, r, services, template.Spec)
	failure = errors.Join(published, ports, activeServiceSelects(r.Target, services, template.Labels))
	if errors.Is(sealed, podspec.ErrUnclearProbe) {
		sealed = r.ObservationError(sealed)
	}
	failure = r.Proven(errors.Join(failure, sealed))

	r.By("following the routes and the load balancers to Vault's listeners")
	return errors.Join(failure, r.Proven(checkEntrances(ctx, r, services))), hidden
}

// safeFix adapts the fix of a cause that removes sealed pods from some Services.
type safeFix func(cause conformance.Cause, services ...string) conformance.Cause

// keepingUnsealer returns a safeFix for a Vault whose unsealer may reach sealed pods only through those Services.
func keepingUnsealer(ctx context.Context, r *conformance.Case) safeFix {
	unsealers := sync.OnceValues(func() (*nextstart.Unsealers, error) {
		start, err := nextstart.ReadManifests(ctx, r.Target)
		if err != nil {
			return nil, err
		}
		return start.ReadUnsealers(ctx, r.Target, r.Traits), nil
	})
	return func(cause conformance.Cause, services ...string) conformance.Cause {
		all, err := unsealers()
		if err != nil {
			return cause // the check's own fix mentions unsealing
		}
		if name := all.Through(ctx, services...); name != "" {
			cause.Fix = fmt.Sprintf("First connect the unsealer (%s) to each pod by its name in the headless Service, or this fix "+
				"leaves restarted pods sealed. Then: %s", name, cmp.Or(cause.Fix, "Set publishNotReadyAddresses to false on the Service for clients."))
		}
		return cause
	}
}

// needsPodNames reports whether the pods of a StatefulSet without a headless Service advertise their DNS names.
func needsPodNames(ctx context.Context, r *conformance.Case, services []corev1.Service) bool {
	isHeadless := func(s corev1.Service) bool { return s.Name == r.Target.HeadlessService }
	if r.Target.Deployment != "" || slices.ContainsFunc(services, isHeadless) {
		return false
	}
	const subject = "whether the pods need a headless Service"
	byName, unknown := conformance.Observe(nextstart.ReadManifests(ctx, r.Target)).AdvertisesPodName()
	failed := nextstart.RequestFailure(unknown)
	if failed != nil {
		r.Unchecked(subject, failed)
	} else if unknown != nil {
		r.Omit("%s, because %v", subject, unknown)
	}
	return byName
}

// uiServices returns those of the named Services that HashiCorp's chart creates for the web UI. It returns nil if
// there are no others, because clients must then use them.
func uiServices(services []corev1.Service, names []string) []string {
	var found []string
	for _, s := range services {
		if slices.Contains(names, s.Name) && strings.HasSuffix(s.Labels[target.NameLabel], "-ui") {
			found = append(found, s.Name)
		}
	}
	if len(found) == len(names) {
		return nil
	}
	return found
}

// excludeSealedPods returns an error if a sealed pod counts as Ready and a client Service would route to it, or
// podspec.ErrUnclearProbe if that cannot be determined. Vault removes the active label from a sealed pod, so a Service
// that selects on the label is safe.
func excludeSealedPods(spec corev1.PodSpec, t *target.Target, active string, safely safeFix) OmegaMatcher {
	return conformance.Matcher(func(services []corev1.Service) error {
		why, err := podspec.ReadyWhileSealed(spec, t.Container, t.SidecarContainer)
		if why == "" && err == nil {
			return nil
		}
		forUI := uiServices(services, t.ClientServices)
		for _, s := range services {
			if slices.Contains(t.ClientServices, s.Name) && !slices.Contains(forUI, s.Name) && s.Spec.Selector[active] == "" {
				if err != nil {
					return fmt.Errorf("Service %s routes clients to every Ready pod, and %w", s.Name, err)
				}
				return safely(readiness.SealedIsReady, unpublished(services)...).Errorf("",
					"a sealed pod counts as Ready, because %s: Service %s routes clients to it", why, s.Name)
			}
		}
		return nil
	})
}

// unpublished returns the names of the Services that route only to Ready pods, or will after this check's other fix.
func unpublished(services []corev1.Service) (names []string) {
	for _, s := range services {
		if !s.Spec.PublishNotReadyAddresses || s.Spec.ClusterIP != corev1.ClusterIPNone {
			names = append(names, s.Name)
		}
	}
	return names
}

// publishNotReadyOnlyToPeers checks publishNotReadyAddresses on Vault's Services. Only Raft connects to pods that are
// not Ready. With other storage, standbys connect to the active pod, which needs a DNS name only if byName is set.
func publishNotReadyOnlyToPeers(t *target.Target, raft, byName bool, safely safeFix) OmegaMatcher {
	return conformance.Matcher(func(services []corev1.Service) error {
		specs := map[string]corev1.ServiceSpec{}
		for _, s := range services {
			specs[s.Name] = s.Spec
		}
		if len(t.ClientServices) == 0 {
			return serviceMissing.Errorf("", "no client Service selects the Vault pods")
		}
		forUI := uiServices(services, t.ClientServices)
		var errs []error
		for _, name := range t.ClientServices {
			spec, ok := specs[name]
			if !ok {
				return fmt.Errorf("Service %s no longer exists", name)
			}
			if spec.PublishNotReadyAddresses && !slices.Contains(forUI, name) {
				errs = append(errs, safely(publishesNotReady, t.ClientServices...).Errorf("Service "+name,
					"Service %s has publishNotReadyAddresses=true, want false (server.service.publishNotReadyAddresses "+
						"in HashiCorp's chart): it routes clients to sealed pods (vault-helm#430)", name))
			}
		}
		if t.Deployment != "" || t.Replicas == 1 || !raft && !byName { // no peer needs to resolve a pod's name
			return errors.Join(errs...)
		}
		spec, ok := specs[t.HeadlessService]
		if t.HeadlessService == "" || !ok {
			return errors.Join(append(errs, eachPublished(services, t))...)
		}
		if !spec.PublishNotReadyAddresses {
			errs = append(errs, peersNotPublished.Errorf("Service "+t.HeadlessService,
				"headless Service %s has publishNotReadyAddresses=false, want true: peers cannot reach sealed pods to join them",
				t.HeadlessService))
		}
		return errors.Join(errs...)
	})
}

// eachPublished checks the per-pod Services that peers use when there is no headless Service. bank-vaults creates one
// for each replica.
func eachPublished(services []corev1.Service, t *target.Target) error {
	for i := range t.Replicas {
		pod := fmt.Sprintf("%s-%d", t.StatefulSet, i)
		if !slices.ContainsFunc(services, func(s corev1.Service) bool {
			return s.Spec.PublishNotReadyAddresses && s.Spec.Selector[appsv1.StatefulSetPodNameLabel] == pod
		}) {
			return peersNotPublished.Errorf("", "no headless Service selects the Vault pods, "+
				"and no Service with publishNotReadyAddresses=true selects only pod %s: peers cannot find it until it is Ready", pod)
		}
	}
	return nil
}
