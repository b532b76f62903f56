package bootstrap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// rogueFor is how long the sidecar runs against the rogue listener.
	rogueFor = 10 * time.Second
	// rogueFirst is how long the sidecar may take to make its first connection.
	rogueFirst = 30 * time.Second
)

var boot14 = conformance.Check{
	ID: "BOOT-14", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods, Needs: conformance.NeedBootstrap,
	Title:     "the unsealer sends keys only to its own pod, over TLS",
	Assertion: "the unsealer sends unseal keys only to its own pod, over verified TLS",
	Source:    "vault-init, VAULT_SKIP_VERIFY; Vault's helm chart, -tls-skip-verify",
	Observe: "starts a test copy of a Vault pod in which a rogue listener with a certificate from another CA replaces Vault, and counts the sidecar's TLS handshakes and the bytes it sends; " +
		"the prober's own tests show that the listener detects a client that trusts it",
	Timeout:  testPodStartTimeout + rogueFirst + rogueFor + 2*time.Minute,
	Duration: 19 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Unseal keys are sent without verifying the server",
		Impact:  "Any process that impersonates Vault receives the unseal keys.",
		Fix:     "Configure the unsealer with Vault's CA certificate and the address of its own pod.",
	},
}

var _ = conformance.Assert(boot14, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("starting a test pod in which a rogue listener replaces Vault")
	tw := conformance.Observe(startTestPod(ctx, r, func(spec *corev1.PodSpec) { replaceVault(spec, r.Target.Container, r.ProberImage) }))

	r.By("waiting for the sidecar to connect")
	if err := r.Intercept(ctx, func(g Gomega) {
		g.Eventually(tw.received).Within(rogueFirst).ShouldNot(BeZero(), conformance.Because("the listener recorded 0 handshakes and 0 bytes"))
	}); err != nil {
		return r.Inconclusive("within %s the sidecar in pod %s did not connect to the rogue listener on port %d, so its TLS verification was not tested: %w", rogueFirst, tw.pod.Name, target.VaultPort, err)
	}

	r.By("counting what the sidecar sends in %s", rogueFor)
	if err := timeline.Sleep(ctx, rogueFor); err != nil {
		return r.Inconclusive("observing the sidecar with the rogue listener: %w", err)
	}
	received := conformance.Observe(tw.received(ctx))
	r.Measure("rogue_handshakes_total", float64(received.Handshakes))
	r.Measure("rogue_bytes", float64(received.ApplicationBytes))
	g.Expect(received).To(haveOnlyFailedHandshakes())
	return nil
})

// replaceVault replaces Vault's container with the prober's rogue listener. It drops Vault's probes,
// hooks and volume mounts.
func replaceVault(spec *corev1.PodSpec, container, image string) {
	for i := range spec.Containers {
		c := &spec.Containers[i]
		if c.Name != container {
			continue
		}
		vaultImage := c.Image
		*c = corev1.Container{
			Name: c.Name, Image: image, ImagePullPolicy: corev1.PullIfNotPresent,
			Args:            []string{"rogue", "-listen", net.JoinHostPort("127.0.0.1", strconv.Itoa(target.VaultPort))},
			Resources:       c.Resources,
			SecurityContext: c.SecurityContext,
		}
		probe.PrepareStream(spec, vaultImage)
	}
}

// rogueCounts is the part of the output of "prober rogue" that the check evaluates.
type rogueCounts struct {
	Handshakes       int   `json:"handshakes"`
	Completed        int   `json:"completed"`
	ApplicationBytes int64 `json:"applicationBytes"`
}

func (tw *testPod) received(ctx context.Context) (rogueCounts, error) {
	log, err := containerLog(ctx, tw.target, tw.pod.Name, tw.target.Container, time.Time{})
	if err != nil {
		return rogueCounts{}, err
	}
	return lastRogueCounts(log)
}

// lastRogueCounts returns the last counts in the rogue listener's log, ignoring other lines.
func lastRogueCounts(log string) (rogueCounts, error) {
	var last *rogueCounts
	for line := range strings.Lines(log) {
		var counts struct {
			rogueCounts
			Connections *int `json:"connections"`
		}
		if json.Unmarshal([]byte(line), &counts) == nil && counts.Connections != nil {
			last = &counts.rogueCounts
		}
	}
	if last == nil {
		return rogueCounts{}, errors.New("the rogue listener logged no counts: check that the prober image matches this version of vaultproof")
	}
	return *last, nil
}

// haveOnlyFailedHandshakes verifies that the sidecar attempted a handshake, completed none, and sent no data.
func haveOnlyFailedHandshakes() OmegaMatcher {
	return conformance.Matcher(func(h rogueCounts) error {
		switch {
		case h.ApplicationBytes > 0:
			return fmt.Errorf("the sidecar sent %d bytes to a listener with a certificate from another CA (%d of %d handshakes completed), want none: it would send the unseal keys to that listener", h.ApplicationBytes, h.Completed, h.Handshakes)
		case h.Completed > 0:
			return fmt.Errorf("the sidecar accepted a certificate from another CA in %d of %d handshakes, want none", h.Completed, h.Handshakes)
		case h.Handshakes == 0:
			return errors.New("the sidecar started no handshake, so its TLS verification was not tested")
		}
		return nil
	})
}
