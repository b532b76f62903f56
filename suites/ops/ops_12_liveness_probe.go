package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var ops12 = conformance.Check{
	ID: "OPS-12", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "probes do not kill a sealed or standby Vault",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the probes connect to a listener of Vault, liveness and startup probes do not kill a Vault that is sealed, uninitialized, a standby or unresponsive for a few seconds, and no start or rollout waits for a standby that is never Ready",
	Source:    "Vault API documentation, sys/health: a sealed Vault returns 503, an uninitialized Vault 501, and a standby 429, 473 or 474",
	Observe: "reads the probes of the Vault container in the pod template, and compares their ports and schemes with the listeners in Vault's configuration. " +
		"If a Service routes by readiness, it warns about a readiness probe that takes more than " + formerLeaderBound.String() +
		" (periodSeconds × failureThreshold) to remove a former active pod. " +
		"With Raft, lint also warns about a probe that allows less than a minute for the start",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A liveness or startup probe can kill a working Vault",
		Impact:  "A sealed or slow pod is restarted in a loop and is never unsealed.",
		Fix:     "Remove the liveness probe, or configure it to succeed on sealed and standby pods.",
		Example: `livenessProbe:
  httpGet: {scheme: HTTPS, port: 8200, path: "/v1/sys/health?standbyok=true&perfstandbyok=true&drsecondarycode=200&sealedcode=200&uninitcode=200&removedcode=200&haunhealthycode=200"}
  initialDelaySeconds: 300   # a large Raft database takes minutes to open
`,
	},
}

// minProbeTolerance is how long probes must tolerate an unresponsive Vault. Vault stalls during a leadership change
// with many leases, and on a slow disk.
const minProbeTolerance = 10 * time.Second

var probeKillsVault = conformance.Cause{ID: "probe-kills-vault", Blocks: conformance.BlocksIfPending, Legacy: true}

var _ = conformance.Assert(ops12, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	failure, hidden := checkProbes(ctx, r)
	if err := nextstart.RequestFailure(hidden); err != nil {
		r.Unchecked("the ports of the probes", err)
	} else if hidden != nil {
		r.Omit("the ports of the probes, because %v", hidden)
	}
	return failure
})

var _ = conformance.Lint(ops12, conformance.Static{
	Body: nextstart.UnlessHidden(checkDeclaredProbes), Decisive: true, Settings: []string{"livenessProbe", "startupProbe", "readinessProbe"},
})

// checkDeclaredProbes also warns about a short time for the start: Vault opens Raft's database before it listens.
func checkDeclaredProbes(ctx context.Context, r *conformance.Case) (failure, hidden error) {
	failure, hidden = checkProbes(ctx, r)
	start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	if failure == nil {
		failure = start.CheckClients(ctx, r.Target, r.Traits, start.OwnClients(podspec.Startup, podspec.Readiness, podspec.Liveness)).RecordAll(r)
	}
	vault := start.Vault()
	kind, p := "startup", vault.StartupProbe
	if p == nil {
		kind, p = "liveness", vault.LivenessProbe
	}
	if to, connects := destinationOf(p, vault); failure == nil && connects && r.Traits.Raft() && podspec.Port(to.port, vault) == r.Target.Port() {
		if seconds := int64(p.InitialDelaySeconds) + int64(cmp.Or(p.PeriodSeconds, 10))*int64(cmp.Or(p.FailureThreshold, 3)); seconds < 60 {
			r.Warn("the %s probe allows %d s for the start, so Vault is killed at each start once its Raft database has grown and takes longer to open: allow several minutes with a startupProbe or initialDelaySeconds", kind, seconds)
		}
	}
	return failure, hidden
}

func checkProbes(ctx context.Context, r *conformance.Case) (failure, hidden error) {
	template := conformance.Observe(r.Target.Template(ctx))
	c := kube.Container(template.Spec, r.Target.Container)
	if c.Name != "" {
		tolerates := func(kind string, probe *corev1.Probe) error {
			if probe != nil && probe.Exec != nil && !plainStatus(probe.Exec.Command) {
				r.PassesAs("probes allow Vault enough time to respond")
				r.Omit("what the command of the %s probe returns for a sealed or standby Vault", kind)
			}
			return r.Proven(r.Intercept(ctx, func(g Gomega) { g.Expect(probe).To(tolerateEveryState(kind, r.Traits)) }))
		}
		states := errors.Join(tolerates("liveness", c.LivenessProbe), tolerates("startup", c.StartupProbe))
		failure, hidden = probeAddresses(ctx, r, c)
		return errors.Join(states, r.Proven(failure), r.Proven(checkUnreadyStandbys(ctx, r, template.Spec))), hidden
	}
	return r.Inconclusive("StatefulSet %s no longer has a container named %s", r.Target.StatefulSet, r.Target.Container), nil
}

// safeProbePath succeeds in every state of Vault.
const safeProbePath = "/v1/sys/health?standbyok=true&perfstandbyok=true&drsecondarycode=200&sealedcode=200&uninitcode=200&removedcode=200&haunhealthycode=200"

// tolerateEveryState evaluates a liveness or startup probe, which may be nil, for a Vault with the given traits.
func tolerateEveryState(kind string, traits target.Traits) OmegaMatcher {
	return conformance.Matcher(func(probe *corev1.Probe) error {
		if probe == nil {
			return nil
		}
		var ends, details []string
		var failures []error
		switch {
		case probe.HTTPGet != nil:
			ends, details = failsFor(probe.HTTPGet.Path, traits)
		case probe.Exec != nil && plainStatus(probe.Exec.Command):
			ends, details = []string{"sealed or uninitialized (exit code 2)"}, []string{"sealedcode", "uninitcode"}
		}
		if len(ends) > 0 {
			failures = append(failures, probeKillsVault.Of(kind).WithEach(details...).Errorf("", "the %s probe fails when Vault is %s, so the kubelet kills the container before it can be unsealed or diagnosed; probe %s instead",
				kind, strings.Join(ends, ", "), safeProbePath))
		}
		if _, tolerance := podspec.ProbeDelays(probe); tolerance < minProbeTolerance {
			failures = append(failures, probeKillsVault.Of(kind).With(tolerance.String()).Errorf("", "the %s probe kills a Vault that is unresponsive for %s (periodSeconds × failureThreshold); allow at least %s, because a slow disk or a leadership change can take that long", kind, tolerance, minProbeTolerance))
		}
		return errors.Join(failures...)
	})
}

// healthStates lists the states in which sys/health returns an error status by default.
var healthStates = []struct {
	is string // description of the state
	// The query parameter named parameter overrides code. The one named taken, if any, turns it into a success.
	code             int
	parameter, taken string
	// known reports whether a Vault with these traits can report this state.
	known func(target.Traits) bool
}{
	{"sealed", 503, "sealedcode", "", func(target.Traits) bool { return true }},
	{"uninitialized", 501, "uninitcode", "", func(target.Traits) bool { return true }},
	{"a standby", 429, "standbycode", "standbyok", hasStandbys},
	{"a performance standby", 473, "performancestandbycode", "perfstandbyok", func(t target.Traits) bool { return isEnterprise(t) && hasStandbys(t) }},
	{"a standby while no pod is active", 474, "haunhealthycode", "", func(t target.Traits) bool { return reportsConnection(t) && hasStandbys(t) }},
	{"removed from the Raft cluster", 530, "removedcode", "", func(t target.Traits) bool { return reportsConnection(t) && hasStandbys(t) && t.Raft() }},
	{"a disaster recovery secondary", 472, "drsecondarycode", "", isEnterprise},
}

func hasStandbys(t target.Traits) bool { return !t.Standalone }

func isEnterprise(t target.Traits) bool { return target.IsEnterprise(t.Version) }

// isVaultSince reports whether the product is Vault in at least version 1.minor. An unknown version counts as recent.
func isVaultSince(t target.Traits, minor uint) bool {
	have, err := version.ParseGeneric(t.Version)
	return t.Product != target.ProductOpenBao && (err != nil || have.AtLeast(version.MajorMinor(1, minor)))
}

// reportsConnection is true if standbys report whether they can reach the active pod and whether they were removed.
func reportsConnection(t target.Traits) bool { return isVaultSince(t, 19) }

// servedWhileSealed matches the API paths that a sealed Vault may serve.
var servedWhileSealed = regexp.MustCompile(`^v1/sys/(seal-status|seal-backend-status|init|metrics|in-flight-req|pprof|replication)`)

// failsFor returns the states in which path returns an error status on a Vault with these traits, and the query
// parameters that identify them.
func failsFor(path string, traits target.Traits) (states, parameters []string) {
	u, err := url.Parse(path)
	if err != nil {
		return nil, nil
	}
	switch at := strings.Trim(u.Path, "/"); at {
	case "v1/sys/health":
		query := u.Query()
		for _, s := range healthStates {
			taken := s.taken != "" && query.Has(s.taken) && query.Get(s.taken) != "false"
			code, err := strconv.Atoi(cmp.Or(query.Get(s.parameter), strconv.Itoa(s.code)))
			passes := err != nil || code >= 200 && code < 400 // the kubelet's definition of success
			if s.known(traits) && !taken && !passes {
				states, parameters = append(states, fmt.Sprintf("%s (%d)", s.is, s.code)), append(parameters, s.parameter)
			}
		}
	default:
		if strings.HasPrefix(at, "v1/") && !servedWhileSealed.MatchString(at) {
			return []string{"sealed (503)"}, []string{"sealedcode"}
		}
	}
	return states, parameters
}

// plainStatus reports whether a command only runs `vault status`, which exits with 2 if Vault is sealed. Scripts that
// handle the exit code are not evaluated.
func plainStatus(command []string) bool {
	text := strings.Join(command, " ")
	return (strings.Contains(text, "vault status") || strings.Contains(text, "bao status")) &&
		!slices.ContainsFunc([]string{"||", ";", "$?", "if ", "case ", "|"}, func(s string) bool { return strings.Contains(text, s) })
}
