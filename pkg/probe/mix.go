package probe

import (
	"math"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/load"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

// Names that lease and transit operations require in their secrets engines.
const (
	// LeaseRole is a role of an ssh secrets engine that issues one-time passwords for LeaseHost.
	LeaseRole = load.LeaseRole
	LeaseHost = load.LeaseHost
	// TransitKey is the key in a transit secrets engine. The load creates it if its token is allowed to.
	TransitKey = load.TransitKey
)

// Mix divides the rate among the kinds of operations, by weight. The zero value selects registers only.
//
// Outages are computed from the registers, so give them a large weight.
type Mix struct {
	// Registers are reads and check-and-set writes of keys.
	Registers float64
	// Journals are append-only lists of entries.
	Journals float64
	// Transit alternates between encryption and decryption.
	Transit float64
	// Tokens are created, looked up, renewed and revoked.
	Tokens float64
	// Leases are created, looked up and revoked.
	Leases float64
}

// Total is the sum of the weights.
func (m Mix) Total() float64 { return m.Registers + m.Journals + m.Transit + m.Tokens + m.Leases }

// Engines are the mount paths of the secrets engines that kinds other than registers need. Journals use the same
// engine as registers.
type Engines struct {
	Transit string
	// SSH issues leases.
	SSH string
}

// DirectRoute is a route to Vault that bypasses the Service: to one pod, or through an ingress. It writes its own
// registers, and does not count toward outages. A route to a pod reads the key last written through the Service.
type DirectRoute struct {
	// Route names the route in measurements.
	Route string
	// Pod is the destination pod, one of Options.Pods. Standbys forward requests to the active pod.
	Pod string
	// Address, ServerName and Via describe a route that does not lead to a specific pod: the base URL, the name that
	// the certificate must be valid for, and the host:port to dial.
	Address, ServerName, Via string
	// Rate is the number of operations started per second.
	Rate float64
}

// Login is a load of logins with a Kubernetes service account token. Each login requests a new Vault token and
// discards it; the role determines its TTL.
type Login struct {
	// Route names the route in measurements.
	Route string
	// Address is the base URL of Vault on this route, ServerName the name that its certificate must be valid for,
	// and Via the host:port to dial. If Via is empty, Address is dialed.
	Address, ServerName, Via string
	// Mount is the path of the auth method, without surrounding slashes. Role is the role to log in with.
	Mount, Role string
	// JWT is the service account token. It is sent to the prober through a port-forward and kept only in memory.
	JWT string
	// Rate is the number of logins started per second.
	Rate float64
}

// rates divides the rate. It returns the register rate and a stream for each other kind.
func (o Options) rates() (registers float64, others []wire.Stream) {
	if o.Mix.Total() == 0 {
		return o.Rate, nil
	}
	part := o.Rate / o.Mix.Total()
	for _, kind := range []struct {
		kind, mount string
		weight      float64
	}{
		{wire.Journal, "", o.Mix.Journals},
		{wire.Transit, o.Engines.Transit, o.Mix.Transit},
		{wire.Token, "", o.Mix.Tokens},
		{wire.Lease, o.Engines.SSH, o.Mix.Leases},
	} {
		if kind.weight > 0 && o.Rate > 0 {
			others = append(others, wire.Stream{Kind: kind.kind, Mount: kind.mount, Rate: kind.weight * part})
		}
	}
	return math.Max(0, o.Mix.Registers*part), others
}

// directStreams returns the streams that bypass the Service.
func (o Options) directStreams() []wire.Stream {
	var streams []wire.Stream
	for _, w := range o.Ways {
		streams = append(streams, wire.Stream{
			Kind: wire.Register, Route: w.Route, Address: w.Address, ServerName: w.ServerName, Via: w.Via, Pod: w.Pod, Rate: w.Rate,
		})
	}
	return streams
}

// logins returns the login streams.
func (o Options) logins() []wire.Stream {
	var streams []wire.Stream
	for _, l := range o.Logins {
		streams = append(streams, wire.Stream{
			Kind: wire.Login, Route: l.Route, Address: l.Address, ServerName: l.ServerName, Via: l.Via,
			Mount: l.Mount, Role: l.Role, JWT: l.JWT, Rate: l.Rate,
		})
	}
	return streams
}
