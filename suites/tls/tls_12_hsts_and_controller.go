package tls

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// hstsAtLeast is the minimum max-age: half a year, the least that browsers' preload lists require.
const hstsAtLeast = 180 * 24 * time.Hour

// onlyHSTS is what a pass has verified unless every ingress controller is known to be maintained.
const onlyHSTS = "HSTS is on"

var tls12 = conformance.Check{
	ID: "TLS-12", Area: area, Level: conformance.Should, Concurrency: conformance.ReadOnly, Needs: conformance.NeedOwnTLS,
	Title:     "HSTS is on, and the ingress controller is maintained",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "every pod sends the Strict-Transport-Security header, and the ingress controller runs a maintained release",
	Source:    "HashiCorp production hardening, HTTP Strict Transport Security; ingress-nginx README, retirement in March 2026",
	Observe:   "reads the response headers of each pod and the images of the ingress controller's pods",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "HSTS is not enabled, or the ingress controller is unmaintained",
		Impact:  "A browser can be downgraded to plain HTTP, and an unmaintained controller receives no security fixes.",
		Fix:     "Send the Strict-Transport-Security header, and run a maintained ingress controller.",
		Example: `listener "tcp" {   # the existing listener
  custom_response_headers {
    "default" = { "Strict-Transport-Security" = ["max-age=31536000"] }
  }
}
`,
	},
}

var (
	shortHSTS    = conformance.Cause{ID: "short-hsts", Legacy: true}
	unmaintained = conformance.Cause{ID: "unmaintained-controller", Legacy: true}
)

var _ = conformance.Assert(tls12, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if err := blockedByPlaintext(r.Target, "browsers honor Strict-Transport-Security only over TLS"); err != nil {
		return err
	}

	r.By("reading the response headers of every pod")
	for _, pod := range vaultPods(ctx, g, r) {
		got, _, err := overTLS(ctx, toPod(r.Target, pod.Name, r.Target.Port()), unverified(r.Target.ServerName), "GET /v1/sys/health?standbyok=true HTTP/1.0\r\nHost: vault\r\n\r\n")
		if err != nil {
			return r.ObservationError(fmt.Errorf("reading sys/health from pod %s: %w", pod.Name, err))
		}
		// This failure is not final, because a lost connection to the cluster looks like a response without headers.
		if err := r.Intercept(ctx, func(g Gomega) { g.Expect(got.header).To(enforceHSTS(pod.Name)) }); err != nil {
			return err
		}
	}

	r.By("reading the image of each ingress controller")
	discovered := conformance.Observe(routesTo(ctx, r))
	own := conformance.Observe(certificateForLoadBalancers(ctx, r.Target))
	controllers := 0
	for _, d := range discovered.Doors {
		if conformance.Observe(passesAll(ctx, d, own)) {
			continue // a load balancer has no controller
		}
		g.Expect(d).To(haveMaintainedController(r))
		controllers++
	}
	if controllers == 0 {
		r.PassesAs(onlyHSTS)
	}
	return nil
})

var _ = conformance.Lint(tls12, conformance.Static{
	Body: nextstart.OfConfig(staticHSTS), Remaining: "the headers of the responses, and the ingress controller's version", Settings: []string{hstsHeader},
})

const hstsHeader = "Strict-Transport-Security"

// staticHSTS evaluates only a header that the configuration sets, because Vault sends a sufficient one by default.
func staticHSTS(r *conformance.Case, start *nextstart.Start) error {
	if err := blockedByPlaintext(r.Target, "browsers honor Strict-Transport-Security only over TLS"); err != nil {
		return err
	}
	for _, headers := range start.APIListener(r.Target.Port()).Blocks.Named("custom_response_headers") {
		for _, ofStatus := range slices.Concat(headers.Blocks, vaulthcl.Blocks{headers}) { // the status may be a label
			if values := ofStatus.Lists[strings.ToLower(hstsHeader)]; len(values) > 0 {
				return strict(nextstart.FirstPod(r.Target), http.Header{hstsHeader: {strings.Join(values, "; ")}})
			}
		}
	}
	return nil
}

// haveMaintainedController succeeds if a route's controller is maintained.
func haveMaintainedController(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(d ingress.Route) error {
		if isExternalPassthrough(d) {
			r.PassesAs(onlyHSTS)
			r.Omit("the controller of %s, whose pods were not found", d.Object)
			return nil
		}
		if len(d.Pods) == 0 {
			return r.Inconclusive("cannot determine whether the controller of %s is maintained because its pods were not found: %s", d.Object, showPods)
		}
		for i := range d.Pods {
			known, err := maintained(&d.Pods[i])
			if err != nil {
				return unmaintained.Errorf(d.Object, "%s: %w", d.Object, err)
			}
			if !known { // no warning, because Vault's operators do not control the image name
				r.PassesAs(onlyHSTS)
				r.Omit("the ingress controller %s, whose release is not known", imagesOf(&d.Pods[i]))
			}
		}
		return nil
	})
}

var maxAge = regexp.MustCompile(`(?i)max-age="?([0-9]+)"?`)

func enforceHSTS(pod string) OmegaMatcher {
	return conformance.Matcher(func(header http.Header) error { return strict(pod, header) })
}

// strict verifies the Strict-Transport-Security header of a response.
func strict(pod string, header http.Header) error {
	value := header.Get(hstsHeader)
	match := maxAge.FindStringSubmatch(value)
	if match == nil {
		return shortHSTS.With("0").Errorf("", "pod %s responds with Strict-Transport-Security %q, expected a max-age of at least %d; set it in the listener's custom_response_headers", pod, value, int(hstsAtLeast.Seconds()))
	}
	seconds, err := strconv.ParseInt(match[1], 10, 64)
	if err != nil || seconds < int64(hstsAtLeast.Seconds()) {
		return shortHSTS.With(match[1]).Errorf("", "pod %s responds with Strict-Transport-Security %q, expected a max-age of at least %d: the policy expires too soon in browsers", pod, value, int(hstsAtLeast.Seconds()))
	}
	return nil
}

// release records which versions of a controller image were maintained when this table was last updated.
type release struct {
	image *regexp.Regexp
	// since is the oldest supported major version, or 0 if no version is supported.
	since int
	why   string
}

var releases = []release{
	{regexp.MustCompile(`(^|/)ingress-nginx/controller$`), 0, "ingress-nginx was retired in March 2026 and no longer receives security fixes"},
	{regexp.MustCompile(`(^|/)(mirrored-library-)?traefik$`), 3, "Traefik 1 and 2 no longer receive security fixes"},
	{regexp.MustCompile(`(^|/)nginx/nginx-ingress$`), 4, "older releases of F5's controller no longer receive security fixes"},
	{regexp.MustCompile(`(^|/)envoyproxy/gateway$`), 1, ""},
	{regexp.MustCompile(`(^|/)envoyproxy/envoy$`), 1, ""},
	{regexp.MustCompile(`(^|/)haproxytech/kubernetes-ingress$`), 3, "older releases of HAProxy's controller no longer receive security fixes"},
	{regexp.MustCompile(`(^|/)projectcontour/contour$`), 1, ""},
}

// imageForm splits a reference into its name and the version in its tag.
var imageForm = regexp.MustCompile(`^([^@]+?)(?::v?([0-9]+)[^@/]*)?(?:@.*)?$`)

// maintained checks the images of a controller pod against releases. known is false if no image is recognized.
func maintained(pod *corev1.Pod) (known bool, err error) {
	for _, c := range pod.Spec.Containers {
		parts := imageForm.FindStringSubmatch(c.Image)
		if parts == nil {
			continue
		}
		for _, r := range releases {
			if !r.image.MatchString(parts[1]) {
				continue
			}
			major, err := strconv.Atoi(parts[2])
			switch {
			case r.since == 0:
				return true, fmt.Errorf("pod %s/%s runs %s: %s; migrate to a maintained controller, such as Traefik with its kubernetesIngressNGINX provider", pod.Namespace, pod.Name, c.Image, r.why)
			case err != nil:
				return false, nil // the tag has no version
			case major < r.since:
				return true, fmt.Errorf("pod %s/%s runs %s: %s", pod.Namespace, pod.Name, c.Image, r.why)
			}
			known = true
		}
	}
	return known, nil
}

func imagesOf(pod *corev1.Pod) string {
	var images []string
	for _, c := range pod.Spec.Containers {
		images = append(images, c.Image)
	}
	slices.Sort(images)
	return strings.Join(images, ", ")
}
