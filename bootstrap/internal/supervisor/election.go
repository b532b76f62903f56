package supervisor

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

// A Raft follower compares its last contact with the heartbeat timeout only when a random timer fires, after once to
// twice that timeout. It also refuses its vote until then, so an election waits for the slower follower. But it compares
// at once when a reload shortens the timeout. A follower whose leader is silent therefore raises the timeout, and
// restores it at the moment when it expires. The timeout is never shorter than configured, so this cannot start an
// election that Raft would not allow.
const (
	// contactPoll is the interval at which a standby reads its sockets, which takes about half a millisecond.
	contactPoll = 200 * time.Millisecond
	// steadyPolls distinguishes a leader from a candidate, whose requests are at least a second apart.
	steadyPolls = 3
	// notice is how long before the timeout the silence counts. After that, data may be the other follower's request
	// for a vote.
	notice = 300 * time.Millisecond
	// Each pod restores its timeout in its own slot of a cycle, because two simultaneous candidates would split the vote.
	slot, slots = 30 * time.Millisecond, 3
	// cycles covers a last contact that was later than the last one seen: a crash closes the connections.
	cycles = 4
	// giveWay is the delay while a peer has no sidecar. The follower that checks its timer first is refused by the other
	// one and then votes for it, so the later one wins unless it has the shorter log.
	giveWay = 400 * time.Millisecond
)

// follower is what the supervisor of a standby knows about its leader.
type follower struct {
	container
	contact time.Time
	// steady counts the consecutive polls with a contact, and hadLeader is set until the next silence.
	steady    int
	hadLeader bool
}

// followLeader never returns.
func (c container) followLeader() {
	f := follower{container: c, contact: time.Now()}
	// A failure, or the end of the previous supervisor, may have left the timeout raised.
	for restore := true; ; time.Sleep(contactPoll) {
		err := f.poll()
		if restore {
			err = errors.Join(err, c.reconfigure(restoreTimeout))
		}
		restore = err != nil
		if restore {
			c.logf("supervisor: %v", err)
		}
	}
}

func (f *follower) poll() error {
	state := f.control.State()
	contact, standby := time.Time{}, state.Process.ActiveSince.IsZero() && !state.StopBegun()
	if standby {
		contact, standby = f.lastContact()
	}
	if !standby {
		*f = follower{container: f.container, contact: time.Now()}
		return f.setLeaderless(state, false)
	}
	if contact.After(f.contact) {
		f.contact = contact
	}
	if time.Since(contact) < inContact {
		f.steady++
		f.hadLeader = f.hadLeader || f.steady >= steadyPolls
		return f.setLeaderless(state, !state.Process.LeaderlessSince.IsZero() && !f.hadLeader)
	}
	f.steady = 0
	multiplier := f.multiplier()
	timeout := f.contact.Add(time.Duration(multiplier) * time.Second)
	if time.Until(timeout) > notice {
		return nil
	}
	err := f.setLeaderless(state, true)
	if f.hadLeader {
		f.hadLeader = false
		if state.PeerAlone() {
			timeout = timeout.Add(giveWay)
		}
		err = errors.Join(err, f.checkTimerAt(timeout, multiplier))
	}
	return err
}

func (f *follower) setLeaderless(state control.State, leaderless bool) error {
	if state.Process.LeaderlessSince.IsZero() != leaderless {
		return nil
	}
	var since time.Time
	if leaderless {
		since = f.contact
	}
	return f.control.Update(func(s *control.State) { s.Process.LeaderlessSince = since })
}

// checkTimerAt makes Raft check its last contact in the first slots after a time.
func (c container) checkTimerAt(timeout time.Time, multiplier int) error {
	const cycle = slot * slots
	pod := c.getenv("VAULT_K8S_POD_NAME")
	ordinal, _ := strconv.Atoi(pod[strings.LastIndex(pod, "-")+1:]) // any slot works
	offset := slot * time.Duration(ordinal%slots)
	next := timeout.Add(-offset).Truncate(cycle).Add(cycle + offset)
	for n := 0; n < cycles && c.control.ActiveSince().IsZero(); n++ {
		err := c.reconfigure(raiseTimeout(multiplier))
		time.Sleep(time.Until(next))
		err = errors.Join(err, c.reconfigure(restoreTimeout))
		if err != nil {
			return err
		}
		time.Sleep(cycle / 2) // Vault reads the file only when it handles the signal
		next = next.Add(cycle)
	}
	c.logf("the Raft leader was silent, so Vault was reloaded to check its heartbeat timeout")
	return nil
}
