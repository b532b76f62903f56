package nextstart

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

func (v Revision) listener(port int) (vaulthcl.Listener, bool) {
	all, known := tcpListeners(v.config.Listeners)
	l, found := ListenerOn(all, port, false)
	return l, found && known
}

// checkServices verifies that each port of a Service that leads to Vault's API continues to do so.
func (t *transition) checkServices() {
	before, oldErr := t.old.Cluster.services(t.old.Namespace)
	after, err := t.next.Cluster.services(t.old.Namespace)
	if err = errors.Join(oldErr, err); err != nil {
		t.skip(Settings, "the Services", err)
		return
	}
	for _, old := range before {
		for _, port := range old.Spec.Ports {
			from, err := t.old.follow(old, "", int(port.Port))
			if _, listens := t.old.listener(from.port); err != nil || !listens && from.port != t.old.Traits.Port ||
				len(from.pods) < t.old.workload.replicas && !slices.ContainsFunc(from.pods, t.next.hasPod) { // it is for a removed pod
				continue
			}
			err = errors.New("the Service is removed")
			if i := slices.IndexFunc(after, func(s corev1.Service) bool { return s.Name == old.Name }); i >= 0 {
				err = t.compareService(old, after[i], port, from)
			}
			if err != nil && !errors.Is(err, errUnknown) {
				t.failFor(AddressLost.Of(fmt.Sprintf("%s:%d", old.Name, port.Port)), Settings, "Service "+old.Name, "clients of port %d no longer reach Vault: %v", port.Port, err)
			}
		}
	}
}

// compareService returns why the clients of a port could not connect, and reports a listener that would reject them.
func (t *transition) compareService(old, next corev1.Service, port corev1.ServicePort, from destination) error {
	to, err := t.next.follow(next, "", int(port.Port))
	if len(to.pods) == 0 && len(next.Spec.Selector) > 0 {
		return errors.New("its selector matches no Vault pod")
	} else if err != nil {
		return err
	}
	before, had := t.old.listener(from.port)
	l, has := t.next.listener(to.port)
	const mutual, noCerts, minimum = "tls_require_and_verify_client_cert", "tls_disable_client_certs", "tls_min_version"
	switch scheme := map[bool]string{true: "http", false: "https"}; {
	case !had || !has:
	case before.Plaintext != l.Plaintext:
		t.failFor(clientsRejected.Of(fmt.Sprintf("%s:%d", scheme[l.Plaintext], l.Port)), Settings, l.File.Name,
			"tls_disable changes the scheme on port %d from %s to %s, so a restarted pod rejects the existing clients", l.Port, scheme[before.Plaintext], scheme[l.Plaintext])
	case !l.Plaintext && l.Enabled(mutual) && !before.Enabled(mutual):
		t.failFor(clientsRejected.Of(fmt.Sprintf("client-certificate:%d", l.Port)), Settings, l.File.Name,
			"%s is new on port %d, so a restarted pod rejects the clients that have no certificate", mutual, l.Port)
	default:
		if !l.Plaintext && l.Enabled(noCerts) && !before.Enabled(noCerts) {
			t.Warn("%s: %s is new on port %d: confirm that no client uses the cert auth method", l.File.Name, noCerts, l.Port)
		}
		if !l.Plaintext && l.Attributes[minimum] == "tls13" && before.Attributes[minimum] != "tls13" {
			t.Warn("%s: %s becomes tls13 on port %d: confirm that all clients support TLS 1.3", l.File.Name, minimum, l.Port)
		}
	}
	exposure := []corev1.ServiceType{corev1.ServiceTypeNodePort, corev1.ServiceTypeLoadBalancer}
	switch _, known := tcpListeners(t.next.config.Listeners); {
	case had && !has && known && t.next.config.incomplete == nil && !t.next.DevMode() && !t.next.proxied(NotRunning(t.next.Traits)):
		return fmt.Errorf("Vault has no listener on port %d", to.port)
	case slices.Index(exposure, next.Spec.Type) < slices.Index(exposure, old.Spec.Type):
		return fmt.Errorf("its type is no longer %s, which clients outside the cluster require", old.Spec.Type)
	case port.NodePort != 0 && !slices.ContainsFunc(next.Spec.Ports, func(p corev1.ServicePort) bool {
		return p.NodePort == port.NodePort || p.Port == port.Port && p.NodePort == 0 // Kubernetes keeps an allocated port
	}):
		return fmt.Errorf("its nodePort is no longer %d", port.NodePort)
	}
	t.compareAddresses(old, next)
	return nil
}

// balancerAddress matches the annotations that select a load balancer, its network or its address.
var balancerAddress = regexp.MustCompile(`(?i)(load-?balancer|metallb|lbipam).*(internal|scheme|type|subnets?|ips?|ipv[46]|pool|allocations|name)$`)

// compareAddresses warns about the changes of a Service that may cut off some of its clients.
func (t *transition) compareAddresses(old, next corev1.Service) {
	balancer, sources := old.Spec.Type == corev1.ServiceTypeLoadBalancer, sets.New(next.Spec.LoadBalancerSourceRanges...)
	if balancer && old.Spec.LoadBalancerIP != next.Spec.LoadBalancerIP || !sets.New(next.Spec.ExternalIPs...).HasAll(old.Spec.ExternalIPs...) {
		t.Warn("Service %s: loadBalancerIP or externalIPs changes: confirm that no client uses the old address", next.Name)
	}
	if before := old.Spec.LoadBalancerSourceRanges; balancer && sources.Len() > 0 && (len(before) == 0 || !sources.HasAll(before...)) {
		t.Warn("Service %s: loadBalancerSourceRanges is new or loses a range: confirm that it allows every client", next.Name)
	}
	if families := next.Spec.IPFamilies; len(families) > 0 && !sets.New(families...).HasAll(old.Spec.IPFamilies...) {
		t.Warn("Service %s: ipFamilies loses a family: confirm that no client uses it", next.Name)
	}
	for _, name := range sets.List(sets.KeySet(old.Annotations).Union(sets.KeySet(next.Annotations))) {
		if balancer && balancerAddress.MatchString(name) && old.Annotations[name] != next.Annotations[name] {
			t.Warn("Service %s: the annotation %s changes, so the load balancer may get another address: confirm that clients follow it", next.Name, name)
		}
	}
}

// checkCertificate compares the listener's certificate, or the Certificate that cert-manager issues it from.
func (t *transition) checkCertificate(live *Running) {
	before, _ := t.old.listener(t.old.Traits.Port)
	l, _ := t.next.listener(t.next.Traits.Port)
	if chain, _ := t.next.nextChain(t.next.config, l.Port); len(chain) > 0 {
		var found Report
		ca, _ := t.old.FileAt(path.Join(path.Dir(before.Attributes[listenerTLS.cert]), "ca.crt"))
		live.clientCA = ca.Data
		live.pods[0].chain, _ = t.old.nextChain(t.old.config, before.Port)
		t.next.checkReplacement(&found, t.next.config, live, time.Now())
		t.adopt(found, certificateRejected.Of(chain[0].SerialNumber.Text(16)))
	}
	old, next := t.old.requestedCertificate(t.old.Cluster, before), t.next.requestedCertificate(t.next.Cluster, l)
	if from, to := t.old.absentSecret(before), t.next.absentSecret(l); from != "" && to != "" && from != to && next.Metadata.Name == "" {
		t.Warn("the listener's certificate now comes from Secret %s, which is not in the manifests: confirm that it has the same names and CA", to)
	}
	for _, name := range slices.Concat(old.Spec.DNSNames, old.Spec.IPAddresses) {
		switch _, err := t.next.resolve(t.next.Cluster, NotRunning(t.next.Traits), name, l.Port); {
		case slices.Contains(next.Spec.DNSNames, name) || next.lacks(name) == nil:
		case err == nil || slices.Contains(t.next.Hosts, name):
			t.failFor(certificateRejected.Of(name), TLS, "Certificate "+next.Metadata.Name, "dnsNames no longer has %s, so the clients of that name reject Vault", name)
		case errors.Is(err, errUnknown):
			t.Warn("Certificate %s no longer requests the name %s: confirm that no client uses it", next.Metadata.Name, name)
		}
	}
	if from, to := old.Spec.IssuerRef.Name, next.Spec.IssuerRef.Name; from != "" && to != "" && from != to {
		t.Warn("Certificate %s: issuerRef changes from %s to %s: confirm that all clients trust the new CA", next.Metadata.Name, from, to)
	}
}
