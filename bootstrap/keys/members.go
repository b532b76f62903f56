package keys

import (
	"slices"
	"strings"
	"time"
)

// member is a deployment that uses or once used the keys.
type member struct {
	Claim             // with which it last started to use them
	names    []string // the current one, and those that it is proven to have had
	formerly []string // the names under which its data served before, which may belong to other deployments
	since    int      // the version with which it last took over
	heard    int      // the version of its last sign of life
	watches  bool     // its sidecars stop it when it is superseded
	doubtful bool     // a version is missing after its last sign of life
	retired  bool     // it no longer needs the keys
	removed  bool     // its data is known to be deleted
	stopped  Supersession
}

// Supersession is the signature that stopped a deployment. It is zero unless the deployment is superseded.
type Supersession struct {
	By      string `json:"by"` // a deployment
	Version int    `json:"version"`
}

// mayServe reports whether the deployment is listed, and neither retired nor superseded.
func (m member) mayServe() bool { return m.Found() && !m.retired && m.stopped.By == "" }

func (m member) is(deployment string) bool { return slices.Contains(m.names, deployment) }

func (m member) descendsFrom(other member) bool { return slices.ContainsFunc(m.formerly, other.is) }

// roster is the result of replaying a history.
type roster []member

func (r roster) index(deployment string) int {
	return slices.IndexFunc(r, func(m member) bool { return m.is(deployment) })
}

// get returns the zero value if the deployment never used the keys.
func (r roster) get(deployment string) member {
	i := r.index(deployment)
	if i < 0 {
		return member{}
	}
	return r[i]
}

// with returns the roster with the holder of a claim.
func (r roster) with(c Claim) roster {
	if r.index(c.Deployment()) >= 0 {
		return r
	}
	return append(r, member{Claim: c, names: []string{c.Deployment()}})
}

func (h History) roster() (r roster) {
	if initial := h.initializer(); initial.Found() {
		r = r.with(initial.Claim)
	}
	for _, s := range h {
		switch {
		case !s.Found():
			// The missing version may have reversed a supersession, so only the note on a volume still upholds one.
			for i := range r {
				r[i].doubtful, r[i].stopped = true, Supersession{}
			}
		case s.Event == Asking, r.index(s.Deployment()) < 0 && !s.Restored:
		default:
			r = r.with(s.Claim).apply(s)
		}
	}
	return r
}

// apply applies the signature of a member.
func (r roster) apply(s Signature) roster {
	switch {
	case s.Event == Superseding:
		r = r.supersede(s)
	case s.Formerly != "":
		r = r.succeed(s)
	}
	m := &r[r.index(s.Deployment())]
	switch {
	case s.Event == Serving, s.Event == Superseding:
		m.watches, m.doubtful, m.heard = true, false, s.number()
	case s.Retired:
		m.retired, m.removed = true, s.Event == Removed
	case s.Restored: // by an earlier release
		m.retired, m.removed = false, false
	}
	return r
}

func (r roster) supersede(s Signature) roster {
	for _, name := range s.Supersedes { // its own signatures may be missing
		r = r.with(Claim{Holder: strings.TrimSuffix(s.Holder, s.Deployment()) + name, Phase: Stored})
	}
	for i, m := range r {
		switch {
		case m.is(s.Deployment()):
			r[i] = member{Claim: s.Claim, names: m.names, formerly: m.formerly, since: s.number()}
		case s.Supersedes == nil, slices.ContainsFunc(s.Supersedes, m.is), !m.mayServe():
			r[i].stopped = Supersession{By: s.Deployment(), Version: s.number()}
		}
	}
	return r
}

// succeed records that the signer's data served under another name before.
func (r roster) succeed(s Signature) roster {
	i, former := r.index(s.Deployment()), r.get(s.Formerly)
	if former.is(s.Deployment()) || !former.mayServe() {
		return r
	}
	own := r[i]
	if s.Renamed {
		former.Holder = s.Holder
		former.names, former.formerly = slices.Concat(own.names, former.names), slices.Concat(own.formerly, former.formerly)
		r[r.index(s.Formerly)] = former
		return slices.Delete(r, i, i+1)
	}
	if own.retired || !own.mayServe() && former.descendsFrom(own) { // see User.returned
		r[i] = member{Claim: s.Claim, names: own.names, since: s.number()}
	}
	r[i].formerly = slices.Concat(own.formerly, former.names, former.formerly)
	return r
}

// rivals returns the deployments that may serve, other than the given one.
func (r roster) rivals(deployment string) (rivals roster) {
	for _, m := range r {
		if m.mayServe() && !m.is(deployment) {
			rivals = append(rivals, m)
		}
	}
	return rivals
}

// names returns each member's current name.
func (r roster) names() (names []string) {
	for _, m := range r {
		names = append(names, m.Deployment())
	}
	return names
}

// Users returns the signature of the deployment, which is zero unless it uses the keys, and those of the other users.
func (h History) Users(deployment string) (own Claim, others []Claim) {
	for _, m := range h.roster() {
		switch {
		case m.retired:
		case m.is(deployment):
			own = m.Claim
		default:
			others = append(others, m.Claim)
		}
	}
	return own, others
}

// CurrentName returns the name that a deployment has after the changes of its cluster's CA.
func (h History) CurrentName(deployment string) string {
	m := h.roster().get(deployment)
	if !m.Found() {
		return deployment
	}
	return m.Deployment()
}

// Outdated reports whether a deployment was superseded or retired, or has restored a snapshot since a time.
func (h History) Outdated(deployment string, at time.Time) bool {
	m := h.roster().get(deployment)
	return m.Found() && (!m.mayServe() || m.FromSnapshot && at.Before(m.At))
}
