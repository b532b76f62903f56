package nextstart

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// tcpListeners returns false if the port or the TLS mode of a listener is filled in at startup.
func tcpListeners(all vaulthcl.Blocks) (listeners []vaulthcl.Listener, known bool) {
	listeners = vaulthcl.TCPListeners(all)
	return listeners, !slices.ContainsFunc(listeners, func(l vaulthcl.Listener) bool { return l.Port == 0 || !podspec.Literal(l.Attributes["tls_disable"]) })
}

// ListenerOn returns the listener on a port. Of two, only a client in the pod gets the one on loopback.
func ListenerOn(all []vaulthcl.Listener, port int, inside bool) (chosen vaulthcl.Listener, found bool) {
	for _, l := range all {
		if l.Port == port && (!found || l.Loopback == inside && chosen.Loopback != inside) {
			chosen, found = l, true
		}
	}
	return chosen, found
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
	l, found := ListenerOn(all, port, false)
	before, hadListener := ListenerOn(live.runningListeners(), port, false)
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
