package tls

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

var tls02 = conformance.Check{
	ID: "TLS-02", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedEntrance,
	Title:     "the ingress holds no private key for Vault",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the ingress holds no private key for Vault's public host",
	Source:    "Traefik, kubernetesIngressNGINX provider: loads the Secret in spec.tls even for a passthrough Ingress",
	Observe:   "checks for TLS Secrets referenced by the Ingress or Gateway, and for a certificate for the host in the Secrets that the controller's pods mount and the Secrets in the Ingress's namespace",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "The ingress holds a private key for Vault's hostname",
		Impact:  "Anyone who obtains the key can impersonate Vault.",
		Fix: "Clients get the controller's default certificate if the ingress still terminates TLS, so first pass TLS " +
			"through (TLS-01). Then remove the Secret from the Ingress or Gateway, and mount the certificate and key " +
			"only in the Vault pods.",
	},
}

var keyAtIngress = conformance.Cause{ID: "ingress-holds-key", Legacy: true}

var _ = conformance.Assert(tls02, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("discovering the routes to Vault")
	routes := conformance.Observe(classifyRoutes(r, conformance.Observe(routesTo(ctx, r))))
	own := conformance.Observe(certificateForLoadBalancers(ctx, r.Target))

	r.By("searching the Secrets of each route for a private key")
	var unseen []string
	for _, d := range routes.open {
		if conformance.Observe(passesAll(ctx, d, own)) {
			r.Note("%s passes TLS through for any server name, so it needs no private key", d.Object)
			continue
		}
		if r.Proven(unlessPlaintext(r, namesNoSecret(d), d)) != nil {
			continue // the check fails, and reports the other routes too
		}
		held, err := secretsNear(ctx, r.Target, d)
		r.Unchecked("the Secrets of the ingress", err)
		g.Expect(held).To(holdNoKeyFor(d))
		switch {
		case len(d.Pods) > 0:
		case isExternalPassthrough(d):
			r.PassesAs("the route to Vault references no private key")
			r.Omit("the Secrets that the controller of %s mounts, because its pods were not found", d.Object)
		default:
			unseen = append(unseen, fmt.Sprintf("cannot check the Secrets mounted by the controller of %s because its pods were not found: %s", d.Object, showPods))
		}
		reads := conformance.Observe(mayReadKeys(ctx, r.Target, d))
		if reads != "" {
			r.PassesAs("the ingress mounts no private key for Vault, but may read its Secrets")
			r.Note("%s can list the Secrets in namespace %s, including Vault's private key: restrict the controller to its own namespace", reads, r.Target.Namespace)
		}
	}
	conformance.Prepare(routes.all())
	if len(unseen) > 0 {
		return r.Undecidable("no private key for Vault's public host was found, but some locations could not be checked: %s", strings.Join(unseen, "; "))
	}
	return nil
})

var _ = conformance.Lint(tls02, conformance.Static{
	Body:      ofIngresses(func(r *conformance.Case, d ingress.Route) error { return unlessPlaintext(r, namesNoSecret(d), d) }),
	Remaining: "the Secrets that the ingress controller mounts", Settings: []string{"secretName", "tls"},
})

// namesNoSecret verifies that the route does not reference a TLS Secret.
func namesNoSecret(d ingress.Route) error {
	if len(d.Secrets) == 0 {
		return nil
	}
	cause := keyAtIngress
	if !d.Passthrough {
		cause = tlsTerminated // it needs the key for that
	}
	advice := "remove the TLS section, because TLS must terminate in the Vault pod"
	if d.Issues {
		advice = "cert-manager renews that Secret only because of the TLS section, so replace the section by a Certificate with the same secretName"
		cause.Fix = "First request the Secret with a cert-manager Certificate, so that it is still renewed. Then pass TLS through to Vault, without a Secret in the Ingress."
	}
	return onRoute(cause, d).Errorf(d.Object, "%s references Secret %s for host %q, so its controller loads a private key for Vault's public hostname; %s", d.Object, d.Secrets[0], d.Host, advice)
}

// unlessPlaintext makes a route's key a consequence of TLS-05 if Vault has no TLS, because the route then needs that key.
func unlessPlaintext(r *conformance.Case, err error, d ingress.Route) error {
	if err == nil || !r.Target.Plaintext || r.Traits.Mesh != "" {
		return err
	}
	return onRoute(tlsTerminated, d).Wrap(d.Object, report.BlockedError{By: tls05.ID, Reason: err.Error()})
}

// held is a Secret and a description of its holder.
type held struct {
	by     string
	secret corev1.Secret
}

// secretsNear returns the Secrets that the controller's pods use and those in the route's namespace, unless that is
// Vault's namespace. On error, it also returns the Secrets read so far.
func secretsNear(ctx context.Context, t *target.Target, d ingress.Route) ([]held, error) {
	var near []held
	for _, pod := range d.Pods {
		for _, c := range claimsOf(pod) {
			secret, err := t.Client.CoreV1().Secrets(c.namespace).Get(ctx, c.name, metav1.GetOptions{})
			if apierrors.IsNotFound(err) {
				continue
			}
			by := fmt.Sprintf("pod %s/%s %s", pod.Namespace, pod.Name, c.how)
			if err != nil {
				return near, fmt.Errorf("%s Secret %s/%s, which cannot be read: %w", by, c.namespace, c.name, err)
			}
			near = append(near, held{by: by, secret: *secret})
		}
	}
	if d.Namespace == t.Namespace || d.Namespace == "" { // a route from the target file has no namespace
		return near, nil
	}
	list, err := t.Client.CoreV1().Secrets(d.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return near, fmt.Errorf("listing the Secrets in the namespace of %s: %w", d.Object, err)
	}
	for _, s := range list.Items {
		near = append(near, held{by: "the namespace of " + d.Object + " contains", secret: s})
	}
	return near, nil
}

// claim is a controller pod's reference to a Secret.
type claim struct{ how, namespace, name string }

// byDefault matches the ingress-nginx flag that sets the default certificate.
var byDefault = regexp.MustCompile(`^--?default-ssl-certificate=([^/]+)/(.+)$`)

// claimsOf returns the Secrets that a controller pod mounts or names in its arguments.
func claimsOf(pod corev1.Pod) []claim {
	var all []claim
	for _, name := range target.SecretsIn(pod.Spec.Volumes) {
		all = append(all, claim{"mounts", pod.Namespace, name})
	}
	for _, c := range pod.Spec.Containers {
		for _, arg := range slices.Concat(c.Command, c.Args) {
			if match := byDefault.FindStringSubmatch(arg); match != nil {
				// The pod's own namespace is often given by a variable.
				all = append(all, claim{"takes its default certificate from", strings.ReplaceAll(match[1], "$(POD_NAMESPACE)", pod.Namespace), match[2]})
			}
		}
	}
	return all
}

// holdNoKeyFor succeeds if no Secret holds a private key and a certificate for the route's host.
func holdNoKeyFor(d ingress.Route) OmegaMatcher {
	return conformance.Matcher(func(near []held) error {
		for _, h := range near {
			leaf, err := issuer.Leaf(h.secret.Data[corev1.TLSCertKey])
			if err != nil || len(h.secret.Data[corev1.TLSPrivateKeyKey]) == 0 || d.Host == "" {
				continue
			}
			if leaf.VerifyHostname(d.Name()) == nil {
				return keyAtIngress.Errorf(d.Object, "%s Secret %s/%s, which holds a private key and a certificate (%s) for %s; remove it from the ingress, because anyone with that key can terminate TLS undetected",
					h.by, h.secret.Namespace, h.secret.Name, fingerprint(leaf), d.Host)
			}
		}
		return nil
	})
}

// mayReadKeys returns the controller's service account if it can list the Secrets in Vault's namespace, or else "".
func mayReadKeys(ctx context.Context, t *target.Target, d ingress.Route) (string, error) {
	var seen []string
	for _, pod := range d.Pods {
		account := "system:serviceaccount:" + pod.Namespace + ":" + pod.Spec.ServiceAccountName
		if slices.Contains(seen, account) {
			continue
		}
		seen = append(seen, account)
		list := authorizationv1.ResourceAttributes{Namespace: t.Namespace, Verb: "list", Resource: "secrets"}
		review, err := kube.ReviewAccess(ctx, t.Client, pod.Namespace, pod.Spec.ServiceAccountName, list)
		if apierrors.IsForbidden(err) {
			return "", nil // the result is only informational
		}
		if err != nil {
			return "", fmt.Errorf("checking the permissions of %s: %w", account, err)
		}
		if review.Status.Allowed {
			return account, nil
		}
	}
	return "", nil
}
