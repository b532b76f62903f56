package routing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/judge"
	"github.com/vaultproof/vaultproof/pkg/kube"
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
		"compared with sys/leader of every pod; if none selects on the label, a request to each pod",
	Needs: conformance.NeedStandby,

	RepeatAfterFaults: true,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The Service does not route to the active pod alone",
		Impact:  "Some requests go to pods that are sealed, no longer exist or only forward them.",
		Fix:     "Add the active label to the Service's selector.",
		Example: `selector:
  vault-active: "true"
`,
	},
}

var (
	serviceMissing   = conformance.Cause{ID: "no-client-service", Legacy: true, Problem: "No Service selects the Vault pods"}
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
	if activeOnly {
		g.Expect(endpoints).To(routeOnlyTo(active.Pod.Name, r.Traits.ReadinessRoute))
	}

	r.By("reading the endpoints of every Service for the active pod")
	for _, name := range conformance.Observe(r.Target.ActiveServices(ctx)) {
		g.Expect(r.Target.Endpoints(ctx, name)).To(excludeStandbys(name, active.Pod.Name))
	}
	if activeOnly {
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
	Body: staticActiveService, Remaining: "the endpoints of the active Service", Settings: []string{"selector"},
})

func staticActiveService(ctx context.Context, r *conformance.Case) error {
	unmatched := checkSelectors(ctx, r)
	if unmatched != nil {
		return unmatched
	}
	if r.Traits.ActiveRoute || r.Traits.ReadinessRoute {
		return nil
	}
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	services, err := listServices(ctx, r.Target)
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
			cause.Fix = judge.ReadinessFix
		}
		cause, hint := withStraySlice(cause, endpoints, active)
		return cause.Errorf("", "%s%s", matcher.FailureMessage(endpoints), hint)
	})
}

// withStraySlice names the EndpointSlice of a wrong endpoint that no change of the selector would remove.
func withStraySlice(cause conformance.Cause, endpoints []target.Endpoint, active string) (_ conformance.Cause, hint string) {
	for _, e := range endpoints {
		if e.Pod.Name != active && e.StraySlice != "" {
			cause.Fix = judge.StraySlice(e.StraySlice)
			return cause, ": EndpointSlice " + e.StraySlice + " lists " + e.Address
		}
	}
	return cause, ""
}

func excludeStandbys(service, active string) OmegaMatcher {
	return conformance.Matcher(func(endpoints []target.Endpoint) error { return noStandby(service, endpoints, active) })
}

func listServices(ctx context.Context, t *target.Target) ([]corev1.Service, error) {
	list, err := t.Client.CoreV1().Services(t.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("listing Services in namespace %s: %w", t.Namespace, err)
	}
	return list.Items, nil
}
