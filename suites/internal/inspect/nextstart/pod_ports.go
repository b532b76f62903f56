package nextstart

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// PortUse is what a connection to a port of the pod's IP address reaches.
type PortUse int

const (
	// UnknownPort means that the configuration was not seen in full.
	UnknownPort PortUse = iota
	// APIPort is a listener of Vault.
	APIPort
	// ClusterPort is the port for Raft and request forwarding.
	ClusterPort
	// SidecarPort is a port that another container declares or mentions.
	SidecarPort
	// UndeclaredPort is not a port of Vault, but another container could listen on it without declaring it.
	UndeclaredPort
	// ClosedPort is a port on which nothing listens, or only a listener on loopback.
	ClosedPort
)

// Ports describes the ports of a pod.
type Ports struct {
	// Hidden explains why Vault may have more listeners; nil if all are known.
	Hidden    error
	listeners []vaulthcl.Listener
	sidecars  []corev1.Container
	meshed    bool
}

// PortsOf returns the ports at the next start. meshed means that a service mesh adds a proxy to the pod.
func PortsOf(start *Start, meshed bool) Ports {
	config, hidden := start.Config().Parse()
	p := Ports{hidden, vaulthcl.TCPListeners(config.Listeners), start.Sidecars(), meshed}
	switch {
	case hidden != nil:
	case start.DevMode():
		p.Hidden = errors.New("dev mode adds a listener")
	case len(p.listeners) == 0:
		p.Hidden = errors.New("Vault's configuration has no TCP listener")
	case slices.ContainsFunc(p.listeners, func(l vaulthcl.Listener) bool { return l.Port == 0 || l.ClusterPort == 0 }):
		p.Hidden = errors.New("the port of a listener is filled in at startup")
	case !meshed && len(p.sidecars) == 0 && !slices.ContainsFunc(p.listeners, func(l vaulthcl.Listener) bool { return !l.Loopback }):
		p.Hidden = errors.New("Vault listens only on loopback") // OPS-18 reports that, for all probes and Services
	}
	return p
}

// Listener returns Vault's listener on a port, for a client inside or outside the pod.
func (p Ports) Listener(port int, inside bool) (vaulthcl.Listener, bool) {
	l, found := ListenerOn(p.listeners, port, inside)
	return l, found && (inside || !l.Loopback)
}

// Use returns what a client outside the pod reaches on a port.
func (p Ports) Use(port int) PortUse {
	if _, found := p.Listener(port, p.meshed); found {
		return APIPort
	}
	number := regexp.MustCompile(fmt.Sprintf(`\b%d\b`, port))
	switch {
	case slices.ContainsFunc(p.listeners, func(l vaulthcl.Listener) bool { return l.ClusterPort == port }):
		return ClusterPort
	case slices.ContainsFunc(p.sidecars, func(c corev1.Container) bool { return number.MatchString(portsAndSettings(c)) }):
		return SidecarPort
	case p.Hidden != nil:
		return UnknownPort
	case len(p.sidecars) > 0 || p.meshed && port >= 15000: // the ports of Istio's and Kuma's proxies
		return UndeclaredPort
	}
	return ClosedPort
}

func portsAndSettings(c corev1.Container) string {
	words := slices.Concat(c.Command, c.Args)
	for _, p := range c.Ports {
		words = append(words, strconv.Itoa(int(p.ContainerPort)))
	}
	for _, e := range c.Env {
		words = append(words, e.Value)
	}
	return strings.Join(words, " ")
}

// Addresses lists the addresses of Vault's listeners for messages.
func (p Ports) Addresses() string {
	var all []string
	for _, l := range p.listeners {
		all = append(all, l.Address)
	}
	return strings.Join(all, " and ")
}
