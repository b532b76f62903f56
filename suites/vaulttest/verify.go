package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// The defaults of Verify. Tokens and leases outlast an election, but not the longer faults.
const shortTokenTTL, shortLeaseTTL, defaultResumeLimit = 10 * time.Second, 15 * time.Second, 10 * time.Second

const defaultRefreshLimit = 30 * time.Second

// App describes an application for [Vault.Verify].
type App struct {
	// Name labels its results. The default is Pod, or else the tenant's namespace.
	Name string
	// Tenant is its tenant. If applications share one, the tokens, leases and secrets of each count for all.
	Tenant Tenant
	// Manifest is applied to the tenant's namespace. If you deploy it yourself instead, set TenantOptions.TokenTTL.
	Manifest string
	// Pod is a pod's name or deployment/NAME. A GET request for each of the Paths at its Port must return 2xx.
	Pod   string
	Port  int
	Paths []string
	// Call makes any other request, in addition to Paths or instead of them.
	Call func(context.Context) error
	// ResumeWithin is how long it may fail while Vault serves. The default is 10 s.
	ResumeWithin time.Duration
	// Encode returns the text with which a response reflects a secret value, such as a signature. It is called with each
	// value of the tenant's KV secrets. Verify finds a value without it if it is plain, escaped, in base64 or
	// hexadecimal, or a common digest.
	Encode func(value string) string
	// RefreshWithin is how long Verify waits to see whether it follows a rotated secret. The default is 30 s.
	RefreshWithin time.Duration
	// Allow lists intended behavior, such as [Restarted]. It is reported, but does not fail the test.
	Allow []Problem
	// NoProxy leaves its pods without the host alias that sends their connections through a proxy. The steps that need
	// the proxy then do not apply.
	NoProxy bool

	subject subject
	calls   Apps
	wrong   map[string]*wrongResponses // by the name of a call

	objects      kube.Objects // of Manifest
	workload     string       // as workloadOf returns it
	restartable  bool
	replicas     int           // that served before the faults
	deployed     time.Time     // zero unless Verify deployed it
	started      time.Time     // by then, its pods were ready
	startup      time.Duration // until they were
	startFailure string

	proxy       *appProxy
	proxyErr    error
	proxied     bool     // it has connected to its proxy
	direct      string   // otherwise, why not
	noColdStart bool     // neither its proxy nor SealAll can seal Vault for it
	retries     []string // its attempts per second in each step
	logs        logSearch

	secrets   *tenantSecrets
	served    []*servedValue
	responses []replica // some of its earlier ones

	measured   bool   // it has served before a fault
	crashed    bool   // a container exited in the latest step
	needsVault bool   // its calls failed until a fault ended
	usedVault  bool   // a fault has reached it
	heldToken  bool   // it kept a token through a fault
	idle       bool   // a fault found it without a token
	stoppedBy  string // the step from which it did not recover
	notes      []string
}

// Verify tests whether applications survive Vault's faults, in about six minutes. It shortens their tenants' tokens and
// database leases, deploys each behind a proxy, and runs subtests with these faults: a token at its maximum TTL,
// [KillActive], refused connections, a sealed Vault, a rate limit, [Unreachable] and [Tenant.RevokeTokens]. For a tenant
// with a database, the last one revokes the leases instead. Only KillActive and Unreachable affect other tenants, and
// [SealAll], which replaces the proxy on the hardened stack if an application does not use one.
//
// Where a response contains a value of the tenant's KV secrets, Verify requires that value throughout. It rotates the
// value before and after the faults, and restores it. Finally, it replaces the pods while Vault is sealed. It
// searches the pods' logs for tokens and secret values throughout.
//
// Verify prints a table and each application's logins per request, and fails the test for each [Problem] that the
// application does not allow. A fault that does not apply to this Vault or application is no failure.
func (v *Vault) Verify(t T, apps ...App) {
	t.Helper()
	v.verify(t, apps, func(t T, f Finding) { t.Errorf("%s", f) })
}

// Findings is like [Vault.Verify], but returns the problems instead of failing the test.
func (v *Vault) Findings(t T, apps ...App) (findings []Finding) {
	t.Helper()
	v.verify(t, apps, func(_ T, f Finding) { findings = append(findings, f) })
	return findings
}

func (v *Vault) verify(t T, described []App, fail func(T, Finding)) {
	t.Helper()
	v.Confirm(t)
	apps := v.deployApps(t, described)
	pods := &podSampler{client: v.Target.Client, transports: map[podPort]*http.Transport{}}
	pods.dial = func(ctx context.Context, pod *corev1.Pod, port int) (net.Conn, error) {
		return portforward.Dial(ctx, v.Target.Config, v.Target.Client, pod.Namespace, pod.Name, port)
	}
	defer pods.closeConnections()
	v.change(t, "checking the applications before the faults", func(ctx context.Context) error {
		defer pods.closeConnections() // the faults take minutes
		return learnValues(ctx, pods.sample, filter(apps, (*App).hasStarted), max(v.opts.RecoveryTimeout, time.Minute))
	})
	v.change(t, "counting the logins", func(ctx context.Context) error {
		for _, a := range filter(apps, (*App).hasStarted) {
			a.noteLogins(ctx, v.Target.WithProvisioner)
		}
		return context.Cause(ctx)
	})
	results := &table{apps: apps, fail: fail, cells: map[*App][]string{}}
	defer func() {
		t.Logf("results, with the time to start, to resume after Vault, or to follow the rotation:\n%s", results)
	}()
	results.afterStep = func(step string) { searchLogs(v.scope.ctx, v.Target.Client, apps, step) }
	results.record(t, startStep, v.withEvidence(t, apps, (*App).evaluateStart))
	results.afterStep(startStep)
	defer results.record(t, logsStep, v.withEvidence(t, apps, (*App).evaluateLogs))
	for _, s := range steps(apps) {
		results.run(t, s.name, s.appliesTo, "-", func(t T, running []*App) map[*App]outcome {
			v.resetBackoff(t, pods.sample, running)
			return v.runStep(t, s, running)
		})
	}
	// The rotation comes first, because a restart would repair an application that has stopped refreshing.
	results.run(t, rotateStep, (*App).follows, notChecked, func(t T, running []*App) (outcomes map[*App]outcome) {
		v.change(t, "rotating the secrets", func(ctx context.Context) (err error) {
			outcomes, err = checkRotation(ctx, pods.sample, apps, running)
			return err
		})
		return outcomes
	})
	v.change(t, "restoring the secrets", func(ctx context.Context) error { return restoreSecrets(ctx, apps) })
	for _, a := range apps {
		if !a.restartable && a.hasStarted() {
			a.note(coldStartStep + " was not run, because App.Pod names no pod in the tenant's namespace")
		}
	}
	restartable := func(a *App) bool { return a.restartable }
	results.run(t, coldStartStep, restartable, notRun, func(t T, running []*App) map[*App]outcome {
		return v.runColdStart(t, pods.sample, running)
	})
}

// withEvidence gives the findings of a step without a fault one page, with the applications' redacted logs.
func (v *Vault) withEvidence(t T, apps []*App, evaluate func(*App) outcome) func(*App) outcome {
	save := sync.OnceValue(func() Result {
		results := map[string]Result{"": {noApp: true}}
		// It returns only the error that it was given.
		_ = v.saveTenantEvidence(v.scope.ctx, t, step{}.measurement(apps), measure.Injection{}, results, nil)
		return results[""]
	})
	return func(a *App) outcome {
		o := evaluate(a)
		if len(o.findings) > 0 {
			o.result = save()
		}
		return o
	}
}

// withDefaults validates the applications, and returns complete copies.
func withDefaults(described []App) (apps []*App, err error) {
	if len(described) == 0 {
		return nil, errors.New("pass at least one App")
	}
	for _, a := range described {
		a.Name = cmp.Or(a.Name, strings.TrimPrefix(a.Pod, "deployment/"), a.Tenant.Namespace)
		a.ResumeWithin = cmp.Or(a.ResumeWithin, defaultResumeLimit)
		a.RefreshWithin = cmp.Or(a.RefreshWithin, defaultRefreshLimit)
		a.wrong = map[string]*wrongResponses{}
		switch {
		case a.Tenant.state == nil:
			return nil, fmt.Errorf("App %q: set Tenant to a result of Vault.Tenant", a.Name)
		case len(a.Paths) == 0 && a.Call == nil, len(a.Paths) > 0 && (a.Pod == "" || a.Port <= 0):
			return nil, fmt.Errorf("App %q: set Pod, Port and Paths, or Call", a.Name)
		case strings.Contains(strings.TrimPrefix(a.Pod, "deployment/"), "/"):
			return nil, fmt.Errorf("App %q: set Pod to deployment/NAME, or to a pod's name such as web-0", a.Name)
		case a.ResumeWithin < 0, a.ResumeWithin > maxRecoveryTimeout, slices.Contains(a.Allow, NotResumed):
			return nil, fmt.Errorf("App %q: to allow a slow recovery, set ResumeWithin to at most %s", a.Name, maxRecoveryTimeout)
		case a.RefreshWithin < 0:
			return nil, fmt.Errorf("App %q: set RefreshWithin to the refresh interval of its cache, or omit it", a.Name)
		case a.Encode != nil && len(a.Paths) == 0:
			return nil, fmt.Errorf("App %q: Encode describes the responses for Paths: set them too", a.Name)
		case slices.ContainsFunc(apps, func(other *App) bool { return other.Name == a.Name }):
			return nil, fmt.Errorf("App %q appears twice: set different names", a.Name)
		}
		a.subject = subject{tenants: []Tenant{a.Tenant}, direct: true}
		for _, other := range apps {
			if other.Tenant == a.Tenant {
				a.subject.workload, other.subject.workload = a.Pod, other.Pod
			}
		}
		apps = append(apps, &a)
	}
	return apps, nil
}

// checkedCall returns a call that also records a wrong value. That is not an error, which would count as an outage.
func (a *App) checkedCall(path string, get func(context.Context) (string, error)) func(context.Context) error {
	wrong := &wrongResponses{}
	a.wrong[a.Name+" "+path] = wrong
	return func(ctx context.Context) error {
		body, err := get(ctx)
		if err == nil {
			wrong.add(time.Now(), a.wrongValue(path, body, time.Now()))
		}
		return a.secrets.safeError(err)
	}
}
