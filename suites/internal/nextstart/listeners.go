package nextstart

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
)

// listener is a TCP listener.
type listener struct {
	stanza
	address           string
	port, clusterPort int
	loopback, plain   bool
}

// tcpListeners returns false if the port or the TLS mode of a listener is filled in at startup.
func tcpListeners(all []stanza) (listeners []listener, known bool) {
	known = true
	for _, one := range all {
		if one.kind != "tcp" {
			continue
		}
		l := listener{stanza: one, address: cmp.Or(one.block["address"], "127.0.0.1:8200"), plain: one.enabled("tls_disable")}
		var host string
		host, l.port = splitAddress(l.address)
		l.loopback, l.clusterPort = isLoopback(host), l.port+1
		if address := one.block["cluster_address"]; address != "" {
			_, l.clusterPort = splitAddress(address)
		}
		known = known && l.port != 0 && literal(one.block["tls_disable"])
		listeners = append(listeners, l)
	}
	return listeners, known
}

// splitAddress accepts any host, such as a placeholder. The port is 0 if it is not a number.
func splitAddress(address string) (host string, port int) {
	i := strings.LastIndexByte(address, ':')
	port, _ = strconv.Atoi(address[i+1:])
	return strings.Trim(address[:max(i, 0)], "[]"), port
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// listenerOn returns the listener on a port, and prefers one that other pods can reach.
func listenerOn(all []listener, port int) (listener, bool) {
	i := slices.IndexFunc(all, func(l listener) bool { return l.port == port && !l.loopback })
	if i < 0 {
		i = slices.IndexFunc(all, func(l listener) bool { return l.port == port })
	}
	if i < 0 {
		return listener{}, false
	}
	return all[i], true
}

// runningListeners returns the listeners of the current pod; nil if they are not known.
func (live *Running) runningListeners() []listener {
	loaded := live.listeners
	if current := live.current(); current.hasConfig() {
		loaded = current.config.listeners
	}
	all, _ := tcpListeners(loaded)
	return all
}

// checkListeners compares the listener of Vault's API with the one that responds now.
func checkListeners(r *Report, next stanzas, live *Running) {
	all, known := tcpListeners(next.listeners)
	if !known || next.incomplete != nil {
		return // the caller reports an incomplete configuration
	}
	port := live.traits.Port
	l, found := listenerOn(all, port)
	before, hadListener := listenerOn(live.runningListeners(), port)
	switch {
	case !found && len(all) == 0:
		r.fail(Settings, "Vault's configuration", "has no TCP listener, but the pods listen on port %d, so clients could not reach a restarted pod", port)
	case !found:
		r.fail(Settings, all[0].file.Name(), "the listener's address is %q, but the pods listen on port %d, so clients could not reach a restarted pod", all[0].address, port)
	case l.plain != live.traits.Plaintext:
		r.fail(Settings, l.file.Name(), "tls_disable of the listener on port %d is %t, but the pods run with %t, so clients would use the wrong protocol with a restarted pod", port, l.plain, live.traits.Plaintext)
	case l.loopback && hadListener && !before.loopback && live.traits.Mesh == "":
		r.fail(Settings, l.file.Name(), "the listener's address is %q, but the pods run with %q, so clients could not reach a restarted pod", l.address, before.address)
	case !l.plain && l.enabled("tls_require_and_verify_client_cert"): // the pods have just responded to a client without one
		r.fail(Settings, l.file.Name(), "tls_require_and_verify_client_cert of the listener on port %d is true, but the pods run with false, so a restarted pod would reject clients without a certificate", port)
	}
}
