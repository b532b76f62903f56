package wire

import (
	"errors"
	"fmt"
	"time"
)

// The kinds of streams.
const (
	Register = "register" // check-and-set registers in kv version 2
	Journal  = "journal"  // append-only entries in kv version 2
	Transit  = "transit"  // encryption and decryption
	Token    = "token"    // tokens that are created, renewed, looked up and revoked
	Lease    = "lease"    // leases that are created, looked up and revoked
	Login    = "login"    // logins with a service account's token
)

// Stream is one kind of operation on one route to Vault, at its own rate. Streams share only the token, so failures in
// one do not affect another.
type Stream struct {
	// Kind is register, journal, transit, token, lease or login.
	Kind string `json:"kind"`
	// Route names the route to Vault and prefixes key names. Empty means the route to Config.Address, in which case
	// the other route fields are also empty.
	Route string `json:"route,omitempty"`
	// Address is the base URL on that route.
	Address string `json:"address,omitempty"`
	// ServerName is the name that the certificate must be valid for on that route.
	ServerName string `json:"serverName,omitempty"`
	// Via is the host:port to dial instead of the one in Address.
	Via string `json:"via,omitempty"`
	// Pod, one of Config.Pods, is dialed at its current IP instead.
	Pod string `json:"pod,omitempty"`
	// Mount is the path of the secrets engine for transit and leases, or of the auth method for logins. Registers and
	// journals use Config.Mount, and tokens need none.
	Mount string `json:"mount,omitempty"`
	// Role and JWT are the credentials of a login. The JWT is a secret.
	Role string `json:"role,omitempty"`
	JWT  string `json:"jwt,omitempty"`
	// Rate is the number of operations started per second.
	Rate float64 `json:"rate"`
	// MaxInFlight limits the number of operations that wait for a response.
	MaxInFlight int `json:"maxInFlight"`
}

// Main returns the stream of registers at Config.Address.
func (c Config) Main() Stream {
	return Stream{
		Kind: Register, Address: c.Address, ServerName: c.ServerName, Mount: c.Mount, Rate: c.Rate, MaxInFlight: c.MaxInFlight,
	}
}

// withDefaults sets the defaults of unset fields.
func (s Stream) withDefaults(c Config) Stream {
	if s.Address == "" {
		s.Address, s.ServerName = c.Address, c.ServerName
	}
	if s.Kind == Register || s.Kind == Journal {
		s.Mount = c.Mount
	}
	if s.MaxInFlight == 0 {
		s.MaxInFlight = inFlightLimit(s.Rate, c.Timeout, 8)
	}
	return s
}

func (s Stream) validate() error {
	switch s.Kind {
	case Register, Journal, Transit, Token, Lease, Login:
	default:
		return errors.New("unknown operation kind")
	}
	if err := checkAddress(s.Address); err != nil {
		return err
	}
	switch {
	case s.Rate <= 0 || s.Rate > maxRate:
		return fmt.Errorf("a rate of %g operations per second is out of range", s.Rate)
	case s.Mount == "" && s.Kind != Token:
		return errors.New("a mount is required")
	case s.Kind == Login && (s.Role == "" || s.JWT == ""):
		return errors.New("a role and a service account token are required")
	case s.MaxInFlight < 1:
		return errors.New("the limit of operations in flight must be at least 1")
	}
	return nil
}

// inFlightLimit returns how many operations may wait for a response. During an outage, rate*timeout of them do. The
// limit is twice that, so that "overload" indicates a real problem.
func inFlightLimit(rate float64, timeout time.Duration, least int) int {
	return max(least, int(2*rate*timeout.Seconds()))
}
