package behavior

import (
	"context"
	"errors"
	"time"
)

// StandIn is a server that replaces a system that the copies cannot reach.
type StandIn string

// The stand-ins.
const (
	// PostgreSQL is an empty database server with the superuser postgres, without TLS.
	PostgreSQL StandIn = "PostgreSQL"
	// TokenReview is the server of package tokenreview, without TLS.
	TokenReview StandIn = "TokenReview"
)

// Endpoint is how a copy connects to a stand-in.
type Endpoint struct{ Host, Port, Password string }

// StandIns starts a stand-in unless it is running, and verifies that the copy reaches it. It may be nil.
type StandIns func(context.Context, StandIn) (Endpoint, error)

// standInState is the last result of StandIns.
type standInState struct {
	Endpoint
	err error
}

func (s *session) standIn(kind StandIn) standInState {
	state, known := s.standInStates[kind]
	if known {
		return state
	}
	state.err = errors.New("none is configured")
	if s.standIns != nil {
		state.Endpoint, state.err = s.standIns(s.ctx, kind)
	}
	s.standInStates[kind] = state
	return state
}

// unavailable explains why a stand-in cannot be used. It returns "" if it can, or if kind is empty.
func (s *session) unavailable(kind StandIn) string {
	if kind == "" || s.standIn(kind).err == nil {
		return ""
	}
	return "the " + string(kind) + " stand-in is unavailable: " + s.standIn(kind).err.Error()
}

// requireStandIn reports whether the current role can be tested. The startup does not count toward the time limit.
func (r *recorder) requireStandIn(kind StandIn) bool {
	begin := time.Now()
	why := r.unavailable(kind)
	r.started = r.started.Add(time.Since(begin))
	if why != "" {
		r.skip(why)
	}
	return why == ""
}
