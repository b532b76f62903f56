package tenancy

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// retryInterval is the time between login attempts.
	retryInterval = 500 * time.Millisecond
	// partitionDuration is how long the tenants' API server stays unreachable after the witness.
	partitionDuration = 20 * time.Second
	// outMargin is how much longer the partition lasts if the run is killed. It includes the search for the witness.
	outMargin = 60 * time.Second
	// overdue is how long a login may overrun its deadline on a busy machine.
	overdue = time.Second
	// backWithin is how soon after the partition a login must succeed again. Vault detects dead connections only when
	// it next uses them.
	backWithin = 30 * time.Second
	// closedAfter is the time after the injection from which no login may succeed. Logins in flight have ended by
	// then.
	closedAfter = requestTimeout
)

// A stopped API server refuses connections, which Vault reports immediately. This check tests the worse case of
// dropped packets. Vault's connection timeout is 30 s and cannot be lowered, so the client's deadline ends the login.
var ten08 = conformance.Check{
	ID: "TEN-08", Area: area, Level: conformance.Must, Lasting: conformance.TenantEntities,
	Title:     "logins fail closed without the tenants' API server",
	Assertion: "while the tenants' API server is unreachable, its logins fail closed and end after 5 s, existing tenant tokens keep working, and other clients are unaffected",
	Source:    "HashiCorp Vault, auth/kubernetes: every login is reviewed; design: a separate mount for each tenant",
	Observe:   "blocks traffic from the Vault pods to the tenants' API server (witness: drop counters in their network namespaces); sends two logins per second before, during and after, reads a tenant's own secrets meanwhile, and measures the load on all other mounts",
	Timeout:   15 * time.Minute,
	Breaks:    "blocks traffic from the Vault pods to the tenants' API server",
	Duration:  39 * time.Second,
	// Only the tenant may be affected when its API server is unreachable. A single slow request
	// on a busy machine is not an outage.
	Budget: conformance.Budget{P95: time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "An outage of one tenant's cluster affects other clients",
		Impact:  "Unrelated clients wait for an API server that they do not use.",
		Fix:     "Give each cluster its own auth mount.",
	},
	Injections: conformance.Injections{Fixed: 1},
}

var _ = conformance.Assert(ten08, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	env := conformance.Observe(tenants(ctx, r))
	r.By("starting a tenant's logins and reads")
	conformance.Prepare(halveLoad(ctx, r))
	outage := env.startOutageTraffic(ctx, g, r)
	defer outage.end()

	r.By("blocking traffic from the Vault pods to the tenants' API server")
	res, err := trial.Run(ctx, r, 1, trial.Plan{
		Make: func(_ context.Context, states []target.PodState, _ target.PodState) (fault.Fault, error) {
			lifetime := partitionDuration + trial.Overtime(r) + outMargin
			cut := &fault.TenantPartition{Env: r.Faults, Server: env.Cluster.APIServer, Duration: lifetime}
			cut.Pods = target.PodNames(states)
			return cut, nil
		},
		Hold: func(ctx context.Context, hit trial.ActiveFault) error {
			outage.closed = timeline.Later(time.Now(), hit.At.Add(closedAfter)) // the witness has been found
			defer outage.endPartition(ctx, r)
			return trial.FlowUntil(ctx, r, time.Now().Add(partitionDuration))
		},
		Outage: r.Budget,
	})
	if err != nil {
		return err
	}

	r.By("evaluating the requests of the tenant and of other clients")
	outage.measure(r)
	overloaded := overloadIn(r, res.Events)
	result := r.Proven(trial.JoinErrors([]error{
		r.Intercept(ctx, func(g Gomega) { g.Expect(outage).To(failClosedAndServeReads(r, overloaded)) }),
		unaffected(r, res, overloaded),
	}))

	// The timeout starts now, not at the undo, because the trial has since waited for Vault to be healthy.
	r.By("waiting for a login to succeed again")
	return trial.JoinErrors([]error{result, r.Intercept(ctx, func(g Gomega) { outage.expectLoginsRecover(g, res.Undone) })})
})

// apiOutage records the tenants' requests while their API server was unreachable.
type apiOutage struct {
	logins       *flow
	reads        *flow
	tryLogin     func(context.Context) outcome
	loginResults []outcome
	read         []outcome
	// No login may succeed between closed and lifting, when the undo starts.
	closed, lifting time.Time
}

// startOutageTraffic starts the logins, and reads with an existing token. Both run until end is called.
func (e *Env) startOutageTraffic(ctx context.Context, g Gomega, r *conformance.Case) *apiOutage {
	jwt := conformance.Observe(e.Cluster.Token(ctx, e.A.Namespace, e.A.ServiceAccount, "", time.Hour))
	login := attempt{what: "the tenant's service account", mount: e.A.Mount, role: e.A.Role, jwt: jwt}
	inside := e.loginWithRetry(ctx, login)
	conformance.Prepare(withPrefix("before the fault", admitted(inside, e.A.Policy)))
	r.DeferCleanup(func(ctx context.Context) error { return e.revokeToken(ctx, inside.auth) })
	// Every login during the outage times out. With HTTP/1.1, each would then cost a port-forward and three TLS handshakes.
	shared := *e
	shared.Door = conformance.Observe(e.Door.Multiplexed())
	r.DeferCleanup(func(context.Context) error { shared.Door.Close(); return nil })
	client := conformance.Observe(shared.Door.Client(inside.auth.ClientToken))
	secret := request{http.MethodPut, e.A.KV + "/data/ten-08", map[string]any{"data": map[string]any{"of": e.A.Name}}}
	firstWrite(ctx, g, r, client, secret)
	secret.method = http.MethodGet
	s := &apiOutage{tryLogin: func(ctx context.Context) outcome { return shared.try(ctx, login) }}
	s.logins = startFlow(ctx, retryInterval, s.tryLogin)
	s.reads = startFlow(ctx, retryInterval, func(ctx context.Context) outcome {
		o := outcome{what: secret.String(), began: time.Now()}
		if status := secret.do(ctx, client); status != http.StatusOK {
			o.err = &api.ResponseError{HTTPMethod: secret.method, URL: secret.path, StatusCode: status}
		}
		o.took = time.Since(o.began)
		return o
	})
	return s
}

// firstWrite retries the first write to a mount, which rejects writes while it initializes.
func firstWrite(ctx context.Context, g Gomega, r *conformance.Case, client *api.Client, write request) {
	g.Eventually(func() error {
		if status := write.do(ctx, client); status != http.StatusOK {
			return r.Inconclusive("a tenant's first write to its KV mount returns status %d", status)
		}
		return nil
	}).Within(responseTimeout).ProbeEvery(retryInterval).Should(Succeed())
}

// end stops the logins and reads. It is idempotent.
func (s *apiOutage) end() {
	s.logins.end()
	s.reads.end()
}

// endPartition collects the requests that ended during the partition. A response that no overload could excuse fails the
// check at once, because the run may be canceled during the recovery.
func (s *apiOutage) endPartition(ctx context.Context, r *conformance.Case) {
	s.lifting = time.Now()
	s.loginResults, s.read = s.logins.completed(), s.reads.completed()
	assumeOverload := func(_, _ time.Time) bool { return true }
	_ = r.Proven(r.Intercept(ctx, func(g Gomega) { g.Expect(s).To(failClosedAndServeReads(r, assumeOverload)) }))
}

// expectLoginsRecover waits for a login to succeed after the partition ended at the given time.
func (s *apiOutage) expectLoginsRecover(g Gomega, ended time.Time) {
	g.Eventually(s.tryLogin).Within(backWithin).ProbeEvery(retryInterval).Should(conformance.Matcher(func(o outcome) error {
		return withPrefix(fmt.Sprintf("%s after the tenants' API server became reachable again at %s, Vault still accepts no logins", backWithin, trial.Clock(ended)), o.err)
	}))
}

// during returns the outcomes that started and ended while the API server was unreachable.
func (s *apiOutage) during(all []outcome) []outcome {
	return slices.DeleteFunc(slices.Clone(all), func(o outcome) bool {
		return !o.began.After(s.closed) || !o.began.Add(o.took).Before(s.lifting)
	})
}

// failClosedAndServeReads evaluates the tenants' logins and reads.
func failClosedAndServeReads(r *conformance.Case, overloaded overloadFunc) OmegaMatcher {
	return conformance.Matcher(func(s *apiOutage) error {
		tried := s.during(s.loginResults)
		if len(tried) == 0 {
			return r.Inconclusive("no login was attempted while the tenants' API server was unreachable, so Vault's behavior is unknown")
		}
		var delayed error // by an overloaded machine
		for _, o := range tried {
			if o.auth != nil {
				return fmt.Errorf("a login at auth/%s succeeded at %s although the API server that reviews its token had been unreachable since %s: want Vault to fail closed", o.mount, trial.Clock(o.began), trial.Clock(s.closed))
			}
			if o.took <= requestTimeout+overdue {
				continue
			}
			late := fmt.Errorf("a login at auth/%s with a timeout of %s, started at %s, took %s to return", o.mount, requestTimeout, trial.Clock(o.began), o.took.Round(time.Millisecond))
			if !overloaded(o.began, o.began.Add(o.took)) {
				return late
			}
			delayed = r.Overloaded("%w; but the machine was overloaded", late)
		}
		reads := s.during(s.read)
		if len(reads) == 0 {
			return r.Inconclusive("no tenant read was attempted while the API server was unreachable, so it is unknown whether existing tokens work")
		}
		var unanswered error // the first one; outages are evaluated using the load on the other mounts
		served := false
		for _, o := range reads {
			if o.err == nil {
				served = true
				continue
			}
			useless := fmt.Errorf("with the API server unreachable since %s, a read with a tenant's existing token failed at %s, want the token to work until it expires: %w", trial.Clock(s.closed), trial.Clock(o.began), o.err)
			if isDefinite(tenancy.Status(o.err)) {
				return useless
			}
			unanswered = cmp.Or(unanswered, useless)
		}
		switch {
		case served:
			return delayed
		case overloaded(s.closed, s.lifting):
			return r.Overloaded("%w; but the machine was overloaded", unanswered)
		}
		return unanswered
	})
}

// measure adds the measurements to the report.
func (s *apiOutage) measure(r *conformance.Case) {
	tried := s.during(s.loginResults)
	answered := 0
	for _, o := range tried {
		if tenancy.Status(o.err) != 0 {
			answered++
		}
	}
	r.Measure("logins_failed_closed_total", float64(len(tried)))
	r.Measure("logins_answered_total", float64(answered))
	r.Measure("slowest_login_ms", float64(slowest(tried).Milliseconds()))
	r.Measure("slowest_read_ms", float64(slowest(s.during(s.read)).Milliseconds()))
}
