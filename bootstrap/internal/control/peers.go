package control

import (
	"strings"
	"time"
)

// The paths at which a supervisor without its sidecar contacts the sidecars of its peers; see package degraded.
const (
	// ReportPath returns a peer's fitness.
	ReportPath = "/v1/peer-report"
	// AlonePath notifies a peer that the caller's sidecar is down. It succeeds if that peer could lead.
	AlonePath = "/v1/peer-alone"
	// StepDownPath makes a peer request the step-down of a leader whose sidecar is down.
	StepDownPath = "/v1/replace-leader"
)

// aloneFor is how long a notification at AlonePath holds. It is repeated every second.
const aloneFor = 5 * time.Second

// SetPeers records the HTTPS addresses of the other pods' sidecars.
func (d Dir) SetPeers(addresses []string) error {
	return d.Update(func(s *State) { s.Peers = strings.Join(addresses, ",") })
}

// PeerAddresses reverses SetPeers.
func (s State) PeerAddresses() []string {
	return strings.FieldsFunc(s.Peers, func(r rune) bool { return r == ',' })
}

// SetPeerAlone records that a peer's sidecar is down.
func (d Dir) SetPeerAlone() error {
	if time.Since(d.State().PeerAloneAt).Abs() < aloneFor/8 { // a flood of requests must not hold the lock
		return nil
	}
	return d.Update(func(s *State) { s.PeerAloneAt = time.Now() })
}

// PeerAlone reports whether SetPeerAlone was called recently.
func (s State) PeerAlone() bool { return time.Since(s.PeerAloneAt) < aloneFor }
