package nextstart

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// tcpListeners returns false if the port or the TLS mode of a listener is filled in at startup.
func tcpListeners(all vaulthcl.Blocks) (listeners []vaulthcl.Listener, known bool) {
	listeners = vaulthcl.TCPListeners(all)
	return listeners, !slices.ContainsFunc(listeners, func(l vaulthcl.Listener) bool { return l.Port == 0 || !podspec.Literal(l.Attributes["tls_disable"]) })
}

// listenerOn returns the listener on a port, and prefers one that other pods can reach.
func listenerOn(all []vaulthcl.Listener, port int) (vaulthcl.Listener, bool) {
	i := slices.IndexFunc(all, func(l vaulthcl.Listener) bool { return l.Port == port && !l.Loopback })
	if i < 0 {
		i = slices.IndexFunc(all, func(l vaulthcl.Listener) bool { return l.Port == port })
	}
	if i < 0 {
		return vaulthcl.Listener{}, false
	}
	return all[i], true
}

// runningListeners returns the listeners of the current pod; nil if they are not known.
func (live *Running) runningListeners() []vaulthcl.Listener {
	loaded := live.listeners
	if current := live.current(); current.hasConfig() {
		loaded = current.config.Listeners
	}
	return vaulthcl.TCPListeners(loaded)
}

// checkReachable reports a configuration without a listener for other pods. A running Vault has checkListeners instead.
func (s *Start) checkReachable(r *Report, next stanzas, live *Running) {
	all := vaulthcl.TCPListeners(next.Listeners)
	if next.incomplete != nil || len(next.Storage) == 0 || s.DevMode() || s.proxied(live) || slices.ContainsFunc(all, func(l vaulthcl.Listener) bool { return !l.Loopback || s.substitutes(l.Address) }) {
		return
	}
	if len(next.Listeners) == 0 {
		r.failFor(noListener, Settings, "Vault's configuration", "has no listener, so clients could not reach Vault")
	} else if len(all) > 0 && len(s.Spec.Containers) == 1 {
		r.failFor(noListener, Settings, all[0].File.Name, "the listener's address is %s, which accepts only local connections, so clients could not reach Vault", all[0].Address)
	}
}

// checkListeners compares the listener of Vault's API with the one that responds now.
func checkListeners(r *Report, next stanzas, live *Running) {
	all, known := tcpListeners(next.Listeners)
	if !known || next.incomplete != nil {
		return // the caller reports an incomplete configuration
	}
	port := live.traits.Port
	l, found := listenerOn(all, port)
	before, hadListener := listenerOn(live.runningListeners(), port)
	switch {
	case !found && len(all) == 0:
		r.fail("listener-removed", Settings, "Vault's configuration", "has no TCP listener, but the pods listen on port %d, so clients could not reach a restarted pod", port)
	case !found:
		r.fail("listener-address-changed", Settings, all[0].File.Name, "the listener's address is %q, but the pods listen on port %d, so clients could not reach a restarted pod", all[0].Address, port)
	case l.Plaintext != live.traits.Plaintext:
		r.fail("listener-protocol-changed", Settings, l.File.Name, "tls_disable of the listener on port %d is %t, but the pods run with %t, so clients would use the wrong protocol with a restarted pod", port, l.Plaintext, live.traits.Plaintext)
	case l.Loopback && hadListener && !before.Loopback && live.traits.Mesh == "":
		r.fail("listener-address-changed", Settings, l.File.Name, "the listener's address is %q, but the pods run with %q, so clients could not reach a restarted pod", l.Address, before.Address)
	case !l.Plaintext && l.Enabled("tls_require_and_verify_client_cert"): // the pods have just responded to a client without one
		r.fail("client-certificate-required", Settings, l.File.Name, "tls_require_and_verify_client_cert of the listener on port %d is true, but the pods run with false, so a restarted pod would reject clients without a certificate", port)
	}
}

var cannotConnect = conformance.Cause{
	ID: "client-cannot-connect", Risk: conformance.RiskOutage, Problem: "Every request of a client or a route fails",
	Fix: "Use the scheme of Vault's listener (backend-protocol in ingress-nginx), a port of its Service and a name in its certificate.",
}

// Client is an object in the manifests that connects to Vault.
type Client struct {
	// Port is a port of the Service in Host. It is 0 for a route to Vault's API, whose Host is the public name.
	Object, Host string
	Port         int
	// Verifies means that the certificate must cover Host. Without Certain, another setting may make the client work.
	TLS, Verifies, Certain bool
}

// CheckClient reports a client that cannot work with the Service, the listener or the certificate that it reaches.
func (s *Start) CheckClient(r *Report, c Cluster, traits target.Traits, client Client) {
	listeners, known := tcpListeners(s.stanzas().Listeners)
	// A proxy in the pod may change the scheme, and a route may lead to another listener.
	certain := client.Certain && !s.proxied(NotRunning(traits))
	to, err := destination{port: traits.Port}, error(nil)
	if client.Port != 0 {
		to, err = s.resolve(c, NotRunning(traits), client.Host, client.Port)
		certain = certain && len(to.pods) > 0 // other manifests may have the Service
	}
	switch l, found := listenerOn(listeners, to.port); {
	case errors.Is(err, errUnknown), errors.Is(err, errNoClusterDNS), err == nil && (!known || !found):
		return
	case err != nil:
	case l.Plaintext == client.TLS:
		uses := map[bool]string{true: "TLS", false: "plain HTTP"}
		err = fmt.Errorf("it connects with %s, but the listener on port %d uses %s", uses[client.TLS], l.Port, uses[!l.Plaintext])
		certain = certain && (client.Port != 0 || len(listeners) == 1)
	case client.TLS && client.Verifies:
		err, certain = s.requestedCertificate(c, l).lacks(client.Host), certain && client.Port == 0
	}
	if err != nil && certain {
		r.failFor(cannotConnect.Of(client.Object), Settings, client.Object, "%v, so every request fails", err)
	} else if err != nil {
		r.Warn("%s: %v, so its requests fail unless a setting that lint does not see corrects that", client.Object, err)
	}
}
