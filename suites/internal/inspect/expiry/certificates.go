package expiry

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// caNotice is longer than notice, because every client must receive a new CA.
const caNotice = 90 * assess.Day

// lastDays is the longest time before an end date at which a check fails.
const lastDays = 7 * assess.Day

var (
	endsSoon  = conformance.Cause{ID: "expires-within-days"}
	expired   = conformance.Cause{ID: "expired", Legacy: true}
	exhausted = conformance.Cause{ID: "quota-exhausted", Legacy: true}
)

// Overdue reports whether something that is valid from start to end should have been renewed. It is the one threshold
// from which an end date is a failure: 7 days before it, or the last tenth of a shorter lifetime.
func Overdue(start, end, now time.Time) bool {
	return end.Sub(now) < min(lastDays, end.Sub(start)/10)
}

// Certificate is a certificate and the place where it is used.
type Certificate struct {
	*x509.Certificate
	// Place is the object that holds it, such as "Secret vault/vault-tls".
	Place string
	// Manual means that no controller renews it, so a short lifetime does not imply a timely renewal.
	Manual bool
	// InUse means that requests are known to fail once it has expired.
	InUse bool
	// Fix is the action that the warning recommends.
	Fix string
}

// Evaluate returns the certificate's row, and a warning or defect if it expires soon or has expired.
func (c Certificate) Evaluate(now time.Time) (result assess.Result) {
	kind := "certificate"
	if c.IsCA {
		kind = "CA certificate"
	}
	name := cmp.Or(c.Subject.String(), strings.Join(c.DNSNames, ", "))
	result.Row(report.Expiry{Kind: kind, Name: c.Place, At: c.NotAfter, Detail: name})
	message := func(verb string) string {
		return fmt.Sprintf("the %s %q of %s %s on %s: %s", kind, name, c.Place, verb, assess.When(c.NotAfter, now), c.Fix)
	}
	switch {
	case now.After(c.NotAfter):
		result.FailIf(expired.Of(c.Place), c.InUse, "%s", message("expired"))
	case c.overdue(now):
		result.FailIf(endsSoon.Of(c.Place), c.InUse, "%s", message("expires"))
	case c.due(now):
		result.Warn("%s", message("expires"))
	}
	return result
}

func (c Certificate) overdue(now time.Time) bool { return Overdue(c.NotBefore, c.NotAfter, now) }

// due reports whether the renewal is due. Controllers renew after two thirds of the lifetime, so a warning in the last
// quarter means that one has failed.
func (c Certificate) due(now time.Time) bool {
	left, window := c.NotAfter.Sub(now), notice
	if c.IsCA {
		window = caNotice
	}
	return left < min(window, c.NotAfter.Sub(c.NotBefore)/4) || c.Manual && left < notice
}

// Last returns the certificate that expires last, or nil for an empty list. A trust bundle keeps old CAs during a
// rotation, so only the last one proves that the bundle runs out.
func Last(bundle []*x509.Certificate) *x509.Certificate {
	if len(bundle) == 0 {
		return nil
	}
	return slices.MaxFunc(bundle, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// InFiles returns the certificates whose end matters in the keys of a Secret or ConfigMap: all of a chain, and of a
// bundle the one that expires last, preferably among those that issued a certificate in the same object.
func InFiles(object string, files map[string][]byte) (all []Certificate) {
	parsed := map[string][]*x509.Certificate{}
	var issued []*x509.Certificate
	for key, data := range files {
		parsed[key] = issuer.Certificates(data)
		issued = append(issued, slices.DeleteFunc(slices.Clone(parsed[key]), func(c *x509.Certificate) bool { return issuedBy(c, c) })...)
	}
	for _, key := range slices.Sorted(maps.Keys(parsed)) {
		found := parsed[key]
		if len(found) > 1 && (issuedBy(found[0], found[0]) || !issuedBy(found[0], found[1])) {
			issuers := slices.DeleteFunc(slices.Clone(found), func(ca *x509.Certificate) bool {
				return !slices.ContainsFunc(issued, func(c *x509.Certificate) bool { return issuedBy(c, ca) })
			})
			found = []*x509.Certificate{cmp.Or(Last(issuers), Last(found))}
		}
		for _, c := range found {
			if !slices.ContainsFunc(all, func(other Certificate) bool { return other.Equal(c) }) {
				all = append(all, Certificate{Certificate: c, Place: object + ", key " + key, Fix: "renew it, and reload whatever uses it"})
			}
		}
	}
	return all
}

// issuedBy compares only the names, because a bundle can have hundreds of certificates.
func issuedBy(c, ca *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, ca.RawSubject) }

// Managed reports whether a controller, such as cert-manager, renews the certificate in a Secret.
func Managed(secret metav1.Object) bool {
	return len(secret.GetOwnerReferences()) > 0 || secret.GetAnnotations()["cert-manager.io/certificate-name"] != "" ||
		secret.GetAnnotations()["service.beta.openshift.io/originating-service-name"] != ""
}
