package tls

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

const (
	// impostorStart is how long the impostor pod may take to start. Its images are already on the nodes.
	impostorStart = 90 * time.Second
	// impostorWatch is the minimum time that its readiness is observed after the first connection.
	impostorWatch = 10 * time.Second
)

var tls08 = conformance.Check{
	ID: "TLS-08", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods, Needs: conformance.NeedOwnTLS,
	Title:     "clients in the Vault pod verify its certificate",
	Profiles:  conformance.ProfileSmoke,
	Assertion: "clients inside the Vault pod verify Vault's certificate: a pod that serves a certificate from another CA never becomes ready",
	Source:    "vault-helm, server-statefulset.yaml, readinessProbe with -tls-skip-verify",
	Observe: "reads the commands and environment of all containers, including values from ConfigMaps and Secrets; starts a test pod, a copy of the Vault pod in which a healthy mock with a certificate from another CA replaces Vault, and checks its readiness, the requests that it served " +
		"and its sidecar's log. A probe that accepts any certificate, as the kubelet's built-in probes do, is allowed if another probe in the pod verifies the certificate",
	Timeout:  impostorStart + impostorWatch + 90*time.Second,
	Duration: 16 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "A probe or container does not verify Vault's certificate",
		Impact:  "A pod that serves the wrong certificate receives traffic.",
		Fix: "A restarted pod never becomes Ready if its certificate does not cover the address that the probe uses, " +
			"so check that first. Then remove the setting that disables verification. If the chart sets the " +
			"readiness probe, add a container whose probe runs `vault status` with VAULT_CACERT.",
		Example: "command: [\"/bin/sh\", \"-ec\", \"VAULT_CACERT=/vault/tls/ca.crt vault status\"]\n",
	},
}

// readinessFix is a fix that also works with a third-party chart.
const readinessFix = "use a readiness probe that verifies the certificate: if the chart sets the probe, add a container whose readiness probe runs \"vault status\" with VAULT_CACERT (server.extraContainers in HashiCorp's chart)"

var skippedVerification = conformance.Cause{ID: "verification-skipped", Legacy: true}

var _ = conformance.Assert(tls08, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	if err := blockedByPlaintext(r.Target, "probes and sidecars have no certificate to verify"); err != nil {
		return err
	}

	r.By("reading the commands and the environment of every container")
	template := conformance.Observe(r.Target.Template(ctx))
	environments := conformance.Observe(environmentsOf(ctx, r.Target, template.Spec))
	caveats, err := skipsNoVerification(template.Spec, environments)
	own := readinessOf(template.Spec, r.Target.Container, environments)
	if err != nil {
		if own.trust != verifies && !othersProbed(template.Spec, r.Target.Container) {
			return errors.Join(err, own.evaluateDefinition(r))
		}
		return err
	}
	if own.trust == verifies {
		r.PassesAs("the pod template disables no client's TLS verification")
		r.Note("the Vault container's readiness probe runs %q, which verifies certificates by default, and verification is not disabled", own.command)
		return r.ObservationError(caveatsError(caveats))
	}
	if !othersProbed(template.Spec, r.Target.Container) {
		return own.evaluateDefinition(r)
	}

	r.By("watching a test pod that serves a certificate from another CA")
	i, err := startImpostor(ctx, r, template)
	if err != nil {
		return err
	}
	seen, watch := impostorResult{noSidecar: r.Target.SidecarContainer == ""}, watchFor(i.pod.Spec, r.Target.Container)
	var readErr error
	testPod := func() (impostorResult, error) {
		if err := i.refresh(ctx, &seen); seen.ready.IsZero() { // a Ready pod fails the check even without its logs
			readErr = err
		}
		return seen, conformance.Violation(readErr)
	}
	err = r.Intercept(ctx, func(g Gomega) {
		g.Eventually(testPod).Within(impostorStart + watch).Should(beProbed(r))
		g.Consistently(testPod).Within(watch).Should(stayUnready())
		g.Expect(seen).To(haveCertificateRejected(r))
	})
	conformance.Prepare(readErr)
	r.Measure("impostor_answers_total", float64(seen.answered))
	r.Measure("impostor_refusals_total", float64(seen.refused))
	if conformance.IsFailure(err) && own.command != "" && own.trust == unclear {
		return own.evaluateDefinition(r) // the test pod lacked this probe, which might have kept it unready
	}
	return cmp.Or(err, r.ObservationError(caveatsError(caveats)))
})

var _ = conformance.Lint(tls08, conformance.Static{
	Remaining: "variables from other manifests, and the probes of sidecars", Settings: append([]string{"readinessProbe", "postStart", "preStop"}, skipVariables...),
})

var unverifiedProbe = skippedVerification.Of("readinessProbe")

// errNoEvidence means that there were too few observations for a result.
var errNoEvidence = errors.New("cannot determine whether the certificate is verified")

// impostorResult records the observations of an impostor pod.
type impostorResult struct {
	// ready is when the pod became Ready, or zero if it never did.
	ready time.Time
	// answered is the number of requests that the impostor served, and refused the number of clients that rejected
	// its certificate.
	answered, refused int
	// sidecar is the sidecar's log. noSidecar is set if the pod has no sidecar.
	sidecar   string
	noSidecar bool
}

// beProbed succeeds once a client has connected to the pod, or the pod is Ready.
func beProbed(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(d impostorResult) error {
		if d.ready.IsZero() && d.answered+d.refused == 0 {
			return r.Inconclusive("%w: no client connected to the test pod", errNoEvidence)
		}
		return nil
	})
}

// stayUnready succeeds if the pod has never been Ready.
func stayUnready() OmegaMatcher {
	return conformance.Matcher(func(d impostorResult) error {
		if !d.ready.IsZero() {
			return unverifiedProbe.Errorf("", "a test pod with a certificate from another CA became Ready at %s after serving %d requests, so it would receive traffic: no readiness probe verifies the certificate (the kubelet's built-in HTTPS probes never do); %s",
				d.ready.UTC().Format("15:04:05"), d.answered, readinessFix)
		}
		return nil
	})
}

// haveCertificateRejected is inconclusive unless the certificate explains why the pod is not Ready.
func haveCertificateRejected(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(d impostorResult) error {
		if d.refused == 0 && !hasCertificateError(d.sidecar) {
			return r.Inconclusive("%w: the test pod never became ready, but no client rejected the certificate and the sidecar logged no certificate error", errNoEvidence)
		}
		return nil
	})
}

// hasCertificateError reports whether the log contains a certificate error from crypto/tls.
func hasCertificateError(log string) bool {
	return strings.Contains(log, "x509:") || strings.Contains(log, "certificate signed by unknown authority")
}

// Kubernetes' probe defaults, in seconds.
const (
	defaultPeriod  = 10
	defaultTimeout = 1
)

// mockTimeout is the most time for a response of the mock, in seconds. The mock responds immediately, while the probe
// that it inherits may allow a minute for a busy Vault.
const mockTimeout = 5

// watchFor returns how long to observe the impostor's readiness. A pod is Ready only when all probes succeed, so this
// is the time that the slowest probe needs, plus one period. mock is the container that replaces Vault.
func watchFor(spec corev1.PodSpec, mock string) time.Duration {
	longest := impostorWatch
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		if p := c.ReadinessProbe; p != nil {
			rounds := max(p.SuccessThreshold, 1) + 1
			timeout := cmp.Or(p.TimeoutSeconds, defaultTimeout)
			if c.Name == mock {
				timeout = min(timeout, mockTimeout)
			}
			seconds := p.InitialDelaySeconds + rounds*cmp.Or(p.PeriodSeconds, defaultPeriod) + timeout
			longest = max(longest, time.Duration(seconds)*time.Second)
		}
	}
	return longest
}
