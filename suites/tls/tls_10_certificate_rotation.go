package tls

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// servedWithin is how long the kubelet may take to update a Secret volume with its default settings (60 s sync
	// period plus jitter, 60 s cache), and Vault to reload the certificate.
	servedWithin = 150 * time.Second
	// volumeRefreshInterval is how often the kubelets are prompted to refresh the volume.
	volumeRefreshInterval = 5 * time.Second
)

var tls10 = conformance.Check{
	ID: "TLS-10", Area: area, Level: conformance.Must,
	Title:     "a certificate is renewed without a failed request",
	NotIn:     conformance.ProfileAny,
	Assertion: "every pod serves a renewed certificate without a restart or a failed request",
	Source:    "hashicorp/vault#10442, hashicorp/vault#5387, hashicorp/vault#12923",
	Observe: "renews the certificate in the Secret with the CA that clients trust; checks the serial number that each pod serves in verified handshakes, container restarts, and every request of an open-loop load of 100 requests per second. " +
		"Runs only on a Vault that vaultproof created for testing, or with --renew-certificate",
	Timeout:  servedWithin + 2*trial.Calm + trial.HealthyTimeout,
	Breaks:   "renews Vault's certificate",
	Lasting:  conformance.RenewedCertificate,
	Duration: 15 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Certificate renewal causes failed requests or requires a restart",
		Impact:  "Every certificate renewal causes an outage.",
		Fix:     "Send SIGHUP to Vault when the certificate file changes, so that it reloads the certificate.",
	},
	Injections: conformance.Injections{Fixed: 1}, KeepsVaultRunning: true,
}

// No rollback is needed, because the new certificate has the same root and lifetime.
var _ = conformance.Assert(tls10, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("running the load against a healthy Vault")
	if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
		return r.Inconclusive("Vault was not healthy before the renewal: %w", err)
	}
	before := conformance.Observe(r.Target.Pods(ctx))
	span := timeline.Span{Start: time.Now()}
	conformance.Prepare(r.Traffic.Flow(ctx, trial.Calm))
	span.Fault = time.Now()
	if err := trial.NoneFailed(r, during(r.Traffic.Ops(), span.Start, span.Fault)); err != nil {
		return r.Inconclusive("requests were already failing before the certificate was renewed: %w", err)
	}

	r.By("renewing the certificate")
	leaf, err := stack.RenewCertificate(ctx, r.Target)
	if errors.Is(err, stack.ErrNoRenewal) {
		return r.Skip("%v", err)
	}
	conformance.Prepare(err)
	r.Note("the Secret now contains certificate %s, serial %s", fingerprint(leaf), leaf.SerialNumber)

	r.By("waiting until every pod serves it")
	rollout := certificateRollout{r: r, config: conformance.Observe(r.Target.TLS()), pods: before, start: time.Now(), served: map[string]*x509.Certificate{}}
	limited, cancel := context.WithTimeout(ctx, servedWithin)
	defer cancel()
	err = r.Intercept(limited, func(g Gomega) { // not final, because a lost cluster also makes the pods unreachable
		g.Eventually(rollout.poll).Within(servedWithin).WithPolling(100 * time.Millisecond).Should(serveEverywhere(rollout.start, leaf, before))
	})
	r.Measure("handshakes_total", float64(rollout.handshakes))
	if err != nil {
		return err
	}
	span.Recovered = time.Now()

	r.By("checking for restarts and failed requests")
	conformance.Prepare(errors.Join(r.Traffic.Flow(ctx, trial.Calm), r.Traffic.Sync(ctx)))
	span.End = time.Now()
	r.Measure("served_everywhere_ms", float64(span.Recovered.Sub(rollout.start).Milliseconds()))
	g.Expect(r.Target.Pods(ctx)).To(haveNoRestartSince(before))
	ops := during(r.Traffic.Ops(), span.Fault, span.End)
	r.Measure("operations_total", float64(len(ops)))
	r.Measure("operations_per_second", float64(len(ops))/span.End.Sub(span.Fault).Seconds())
	if err := trial.NoneFailed(r, ops); err != nil {
		return fmt.Errorf("during certificate renewal, %w", err)
	}
	return r.ObservationError(trial.InconclusiveIfBusy(r, r.Log.Since(span.Start), span.Fault, span.End, enough(ops, span, r.Traffic.Rate())))
})

// certificateRollout tracks which certificate each pod serves after a renewal.
type certificateRollout struct {
	r               *conformance.Case
	config          *tls.Config
	pods            []corev1.Pod
	start, hastened time.Time
	served          map[string]*x509.Certificate
	handshakes      int
}

// poll returns the last certificate that each pod served. A verified handshake that fails is a violation.
func (c *certificateRollout) poll(ctx context.Context) (map[string]*x509.Certificate, error) {
	if time.Since(c.hastened) >= volumeRefreshInterval {
		// Without permission for this, the kubelets refresh at their normal interval.
		if err := stack.HastenCertificate(ctx, c.r.Target); err != nil {
			c.r.Note("cannot trigger an early refresh of the Secret volume by the kubelets: %v", err)
		}
		c.hastened = time.Now()
	}
	for _, pod := range c.pods {
		switch state, err := handshake(ctx, toPod(c.r.Target, pod.Name, c.r.Target.Port()), c.config, nil); {
		case ctx.Err() != nil:
			return c.served, nil
		case isUnreachable(err): // a port-forward failure is not Vault's fault
			c.r.Note("cannot reach pod %s: %v", pod.Name, err)
		case err != nil:
			return nil, conformance.Violation(fmt.Errorf("a verified TLS handshake with pod %s failed %s after the certificate in the Secret was renewed: %w", pod.Name, trial.Round(time.Since(c.start)), err))
		default:
			c.served[pod.Name] = state.PeerCertificates[0]
			c.handshakes++
		}
	}
	return c.served, nil
}

// serveEverywhere succeeds if every pod serves leaf, and otherwise lists the pods that serve another certificate.
func serveEverywhere(start time.Time, leaf *x509.Certificate, pods []corev1.Pod) OmegaMatcher {
	return conformance.Matcher(func(seen map[string]*x509.Certificate) error {
		if !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return !leaf.Equal(seen[p.Name]) }) {
			return nil
		}
		var old []string
		for _, p := range pods {
			if cert := seen[p.Name]; cert != nil && !cert.Equal(leaf) {
				old = append(old, fmt.Sprintf("%s serves serial %s, valid until %s", p.Name, cert.SerialNumber, cert.NotAfter.UTC().Format(time.RFC3339)))
			}
		}
		if len(old) == 0 {
			old = []string{"at least one pod was never reached"}
		}
		return fmt.Errorf("%s after the Secret was updated to the certificate with serial %s, not every pod serves it: %s; Vault reloads certificates only on SIGHUP, so check that the signal is sent (hashicorp/vault#10442)",
			trial.Round(time.Since(start)), leaf.SerialNumber, strings.Join(old, ", "))
	})
}

// haveNoRestartSince succeeds if no pod was replaced and no container restarted.
func haveNoRestartSince(before []corev1.Pod) OmegaMatcher {
	return conformance.Matcher(func(after []corev1.Pod) error {
		for _, p := range before {
			i := slices.IndexFunc(after, func(now corev1.Pod) bool { return now.Name == p.Name && now.UID == p.UID })
			if i < 0 {
				return fmt.Errorf("pod %s was replaced during certificate renewal; the new certificate must be loaded without a restart", p.Name)
			}
			for _, c := range after[i].Status.ContainerStatuses {
				old, found := kube.ContainerStatus(&p, c.Name)
				if found && c.RestartCount != old.RestartCount {
					return fmt.Errorf("container %s of pod %s restarted during certificate renewal (restart count %d, previously %d); the new certificate must be loaded without a restart", c.Name, p.Name, c.RestartCount, old.RestartCount)
				}
			}
		}
		return nil
	})
}

// during returns the operations that started between from and to.
func during(ops []history.Op, from, to time.Time) []history.Op {
	return slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool {
		at := time.Unix(0, op.Call)
		return at.Before(from) || !at.Before(to)
	})
}

// enough verifies that the load reached at least 90% of the requested rate.
func enough(ops []history.Op, span timeline.Span, rate float64) error {
	want := int(0.9 * rate * span.End.Sub(span.Fault).Seconds())
	if len(ops) < want {
		return fmt.Errorf("%w: %d operations during certificate renewal, expected at least %d", timeline.ErrTraffic, len(ops), want)
	}
	return nil
}
