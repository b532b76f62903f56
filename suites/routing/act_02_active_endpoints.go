package routing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/pkg/vaultmatch"
)

var act02 = conformance.Check{
	ID: "ACT-02", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "the Service routes to the active pod",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick | conformance.ProfileFailover,
	Assertion: "the only ready address in the active Service's EndpointSlices is the active pod's IP",
	Source:    "vault-helm#326",
	Observe: "EndpointSlices of every Service that selects the active label or is named *-active, " +
		"compared with sys/leader of every pod; if none selects on the label, a request to each pod; " +
		"warns about an Ingress, a route or a load balancer that bypasses the active Service",
	Needs: conformance.NeedStandby,

	RepeatAfterFaults: true,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The Service does not route to the active pod alone",
		Impact:  "Some requests go to pods that are sealed, no longer exist or only forward them.",
		Fix: "The Service has no endpoint while no pod has the active label, so first check that the active pod has " +
			"it. Then add the label to the Service's selector.",
		Example: `selector:
  vault-active: "true"
`,
	},
}

var (
	serviceMissing = conformance.Cause{
		ID: "no-client-service", Blocks: conformance.BlocksIfPending, Legacy: true,
		Problem: "No Service selects the Vault pods",
	}
	routesToStandbys = conformance.Cause{ID: "active-service-selects-standbys", Legacy: true}
	wrongEndpoints   = conformance.Cause{ID: "wrong-endpoints", Formerly: report.OtherCause, Legacy: true, Fix: trial.RoutingLost.Fix}
)

var _ = conformance.Assert(act02, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	unmatched := checkSelectors(ctx, r)
	if unmatched != nil {
		return unmatched
	}

	r.By("finding the active pod")
	states := conformance.Observe(r.Target.State(ctx))
	active, err := target.OnlyActive(states)
	if err != nil {
		for _, s := range states {
			if s.Err != nil { // this pod may be the active one
				return r.Inconclusive("%w; pod %s: %w", err, s.Pod.Name, s.Err)
			}
		}
		return err
	}

	r.By("reading the endpoints of the active Service")
	endpoints := conformance.Observe(r.Target.ActiveEndpoints(ctx))
	activeOnly := trial.LeadsToActive(trial.TraitsOf(ctx, r))
	names := conformance.Observe(r.Target.ActiveServices(ctx))
	shared := noOtherPods(ctx, r.Target, names)
	g.Expect(shared).To(Succeed(), shared)
	if activeOnly {
		g.Expect(endpoints).To(routeOnlyTo(active.Pod.Name, r.Traits.ReadinessRoute))
	}

	r.By("reading the endpoints of every Service for the active pod")
	for _, name := range names {
		g.Expect(r.Target.Endpoints(ctx, name)).To(excludeStandbys(name, active.Pod.Name))
	}
	if activeOnly {
		r.By("following the routes and the load balancers to their Services")
		warnOfBypasses(ctx, r)
		return nil
	}

	if len(endpoints) != 1 || endpoints[0].Pod.Name != active.Pod.Name {
		r.PassesAs("every endpoint of the Service serves requests")
	}
	// This failure is not final, because requests also fail if the connection to the cluster is lost.
	r.By("sending a request to every endpoint")
	return r.Intercept(ctx, func(g Gomega) {
		g.Expect(requestEach(ctx, r.Target, states, endpoints)).To(serveRequests(r.Target.ActiveService))
	})
})

var _ = conformance.Lint(act02, conformance.Static{
	Body: staticActiveService, Remaining: "the endpoints of the active Service", Settings: []string{"selector", "backend"},
})

func staticActiveService(ctx context.Context, r *conformance.Case) error {
	unmatched := checkSelectors(ctx, r)
	if unmatched != nil {
		return unmatched
	}
	if r.Traits.ActiveRoute || r.Traits.ReadinessRoute {
		warnOfBypasses(ctx, r)
		return nil
	}
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	services, err := r.Target.Services(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	var errs []error
	for _, s := range services {
		if !strings.HasSuffix(s.Name, activeSuffix) {
			continue
		}
		var endpoints []target.Endpoint
		for _, pod := range pods {
			if kube.ServiceSelects(&s, pod.Labels) {
				endpoints = append(endpoints, target.Endpoint{Service: s.Name, Pod: pod})
			}
		}
		errs = append(errs, noStandby(s.Name, endpoints, pods[0].Name))
	}
	return errors.Join(errs...)
}

func noService(t *target.Target) error {
	return serviceMissing.Errorf("",
		"no Service in namespace %s selects the Vault pods; want one that routes clients to the active pod", t.Namespace)
}

// noOtherPods reports the Services that also route to a pod of another workload, such as the active pod of a second
// Vault. A Service of all pods may lead to a second StatefulSet of the same cluster, so only another active pod counts
// for it. active has the names of the Services for the active pod.
func noOtherPods(ctx context.Context, t *target.Target, active []string) error {
	services := conformance.Observe(t.Services(ctx))
	var errs []error
	for _, pod := range conformance.Observe(t.Client.CoreV1().Pods(t.Namespace).List(ctx, metav1.ListOptions{})).Items {
		if t.Selector.Matches(labels.Set(pod.Labels)) || pod.Labels[target.RunLabel] != "" || kube.PodEnded(&pod) || pod.DeletionTimestamp != nil {
			continue
		}
		unready := slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionFalse
		})
		for _, s := range services {
			matters := slices.Contains(active, s.Name) || slices.Contains(t.ClientServices, s.Name) && pod.Labels[t.ActiveLabel] == "true"
			if matters && !unready && kube.ServiceSelects(&s, pod.Labels) && receivesRequests(t, s, pod.Spec) {
				errs = append(errs, selectsOtherPods.Errorf("Service "+s.Name, "the selector of Service %s also matches pod %s, which does not "+
					"belong to %s, so some requests for this Vault go to that pod", s.Name, pod.Name, t.Workload()))
			}
		}
	}
	return errors.Join(errs...)
}

// receivesRequests reports whether a pod that a Service selects gets requests for Vault's API. It is an endpoint of a
// named port only if it declares that name.
func receivesRequests(t *target.Target, s corev1.Service, pod corev1.PodSpec) bool {
	return slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool {
		return podspec.Port(podspec.TargetOf(p), pod.Containers...) == t.Port()
	})
}

// activeSuffix ends the name of the Service that the common charts create for the active pod.
const activeSuffix = "-active"

// noStandby checks that a Service routes to no standby. Endpoints of another Vault have an empty Pod.
func noStandby(service string, endpoints []target.Endpoint, active string) error {
	var standbys []string
	for _, e := range endpoints {
		if e.Pod.Name != "" && e.Pod.Name != active {
			standbys = append(standbys, e.Pod.Name)
		}
	}
	if len(standbys) == 0 {
		return nil
	}
	cause, hint := withStraySlice(routesToStandbys, endpoints, active)
	hint = cmp.Or(hint, fmt.Sprintf(`: its selector must have %s: "true"`, target.ActiveLabel))
	return cause.Errorf("Service "+service, "Service %s routes to the standbys %s, want only the active pod %s%s",
		service, strings.Join(standbys, ", "), active, hint)
}

func routeOnlyTo(active string, byReadiness bool) OmegaMatcher {
	return conformance.Matcher(func(endpoints []target.Endpoint) error {
		matcher := vaultmatch.RouteOnlyTo(active)
		ok, err := matcher.Match(endpoints)
		if ok || err != nil {
			return err
		}
		cause := wrongEndpoints
		if byReadiness {
			cause.Fix = promisecheck.ReadinessFix
		}
		cause, hint := withStraySlice(cause, endpoints, active)
		return cause.Errorf("", "%s%s", matcher.FailureMessage(endpoints), hint)
	})
}

// withStraySlice names the EndpointSlice of a wrong endpoint that no change of the selector would remove.
func withStraySlice(cause conformance.Cause, endpoints []target.Endpoint, active string) (_ conformance.Cause, hint string) {
	for _, e := range endpoints {
		if e.Pod.Name != active && e.StraySlice != "" {
			cause.Fix = promisecheck.StraySlice(e.StraySlice)
			return cause, ": EndpointSlice " + e.StraySlice + " lists " + e.Address
		}
	}
	return cause, ""
}

func excludeStandbys(service, active string) OmegaMatcher {
	return conformance.Matcher(func(endpoints []target.Endpoint) error { return noStandby(service, endpoints, active) })
}

// checkSelectors reports a Service that is meant for Vault's clients, but selects a label that no Vault pod has.
func checkSelectors(ctx context.Context, r *conformance.Case) error {
	t := r.Target
	pods, services := conformance.Observe(r.Pods(ctx)), conformance.Observe(t.Services(ctx))
	workload := t.StatefulSet + t.Deployment
	var errs []error
	for _, s := range services {
		key := unmatchedLabel(s.Spec.Selector, pods, t.ActiveLabel)
		if key == "" || len(pods) == 0 || s.Spec.ClusterIP == corev1.ClusterIPNone {
			continue
		}
		problem := fmt.Sprintf("the selector of Service %s has %s=%s, but the Vault pods have the labels %s, so it has no endpoints",
			s.Name, key, s.Spec.Selector[key], labels.Set(conformance.Observe(t.Template(ctx)).Labels))
		// A Service without the active label may select one that a sidecar sets instead.
		followsActive := s.Spec.Selector[t.ActiveLabel] != ""
		_, otherValue := pods[0].Labels[key] // ACT-03 reports that if there is another Service
		switch {
		case t.ActiveService == "" && (followsActive || s.Name == workload || s.Name == workload+activeSuffix):
			cause := serviceMissing
			cause.Fix = "Change the Service's selector to labels of the pod template."
			errs = append(errs, cause.Errorf("", "%s", problem))
		case s.Name == workload+activeSuffix && followsActive && !otherValue:
			errs = append(errs, selectsNoPod.Errorf("Service "+s.Name, "%s", problem))
		}
	}
	if len(errs) == 0 && t.ActiveService == "" {
		return noService(t)
	}
	return errors.Join(errs...)
}

// unmatchedLabel returns the first key of a selector that no pod has, or can get, with that value.
func unmatchedLabel(selector map[string]string, pods []corev1.Pod, activeLabel string) string {
	for _, key := range slices.Sorted(maps.Keys(selector)) {
		has := func(pod corev1.Pod) bool { return pod.Labels[key] == selector[key] }
		if key != activeLabel && !target.IsRuntimeLabel(key) && !slices.ContainsFunc(pods, has) {
			return key
		}
	}
	return ""
}
