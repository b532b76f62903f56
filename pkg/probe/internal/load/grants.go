package load

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
)

const (
	// grantsAlive is the maximum number of live tokens or leases. Half as many are created at the start.
	grantsAlive = 20
	// grantsEnded is how many revoked grants are kept to verify that they stay revoked. At the rate of a run, that
	// covers grantTTL, after which a restored token has expired.
	grantsEnded = 200
	// grantTTL is the TTL of each grant, longer than any fault. Renewals keep older grants alive.
	grantTTL = 30 * time.Minute
)

// grantor issues, uses and revokes one kind of grant.
type grantor interface {
	// name returns the prefix of the grants' names in records.
	name() string
	// issue creates a grant and returns its ID as the reply's value.
	issue(ctx context.Context) reply
	// use looks up a grant, or renews it if that is requested and supported. The reply to a renewal has the new TTL.
	use(ctx context.Context, id string, renew bool) reply
	revoke(ctx context.Context, id string) reply
}

// grants are tokens or leases. Each is used by one operation at a time.
type grants struct {
	*stream
	grantor grantor
	count   int // arrivals so far
	issued  int // grants named so far

	mu    sync.Mutex
	alive []grant
	ended []grant // revocation confirmed by Vault
	// missing were reported missing, possibly by a lagging standby, so the final lookup decides.
	missing []grant
}

// grant is one token or lease.
type grant struct {
	name string // used in records
	id   string // assigned by Vault; a secret
	// verified is the arrival that last used the grant successfully.
	verified int
}

// next cycles through: use, revoke, use a revoked grant, use, issue. A step that is not possible yet is replaced by an
// issue or a use.
func (g *grants) next() task {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.issued < grantsAlive/2 && len(g.alive) > 1 && len(g.ended) == 0 { // even a short run needs a revocation
		return g.revoke(g.take(&g.alive))
	}
	if len(g.alive) == 0 || g.issued < grantsAlive/2 {
		return g.issue()
	}
	g.count++
	switch g.count % 5 {
	case 1:
		// Revoking a lost grant would hide the loss, so revoke the one that was just used.
		i := slices.IndexFunc(g.alive, func(one grant) bool { return one.verified > 0 && one.verified == g.count-1 })
		if i >= 0 && len(g.alive) >= grantsAlive/2 {
			one := g.alive[i]
			g.alive = slices.Delete(g.alive, i, i+1)
			return g.revoke(one)
		}
	case 2:
		if len(g.ended) > 0 {
			return g.use(g.take(&g.ended), &g.ended)
		}
	case 4:
		if len(g.alive) < grantsAlive {
			return g.issue()
		}
	}
	return g.use(g.take(&g.alive), &g.alive)
}

// take removes a random grant from a non-empty list.
func (g *grants) take(from *[]grant) grant {
	list := *from
	i, last := g.rng.IntN(len(list)), len(list)-1
	one := list[i]
	list[i] = list[last]
	*from = list[:last]
	return one
}

// put adds a grant to a list. The oldest revoked and missing grants are discarded.
func (g *grants) put(one grant, to *[]grant) {
	g.mu.Lock()
	defer g.mu.Unlock()
	*to = append(*to, one)
	if to != &g.alive && len(*to) > grantsEnded {
		*to = (*to)[1:]
	}
}

func (g *grants) issue() task {
	g.issued++
	// Avoid slashes, which would make the name look like a lease ID.
	name := strings.ReplaceAll(g.key(fmt.Sprintf("%s-%d", g.grantor.name(), g.issued)), "/", "-")
	op := history.Op{Kind: history.Issue, Key: name}
	return task{op: op, do: func(ctx context.Context, t turn) history.Outcome {
		op := t.begin(op)
		got := g.grantor.issue(ctx)
		got.into(&op)
		if got.outcome == history.OK {
			op.Expires = expires(op, got)
			g.put(grant{name: name, id: got.value}, &g.alive)
		}
		t.end(op, false)
		return op.Outcome
	}}
}

// use uses a grant and puts it back, unless Vault has lost it. Every other use of a live grant renews it.
func (g *grants) use(one grant, from *[]grant) task {
	isAlive, arrival := from == &g.alive, g.count
	renew := isAlive && g.count%2 == 0
	op := history.Op{Kind: history.Use, Key: one.name}
	return task{op: op, drop: func() { g.put(one, from) }, do: func(ctx context.Context, t turn) history.Outcome {
		got := g.look(ctx, t, one, useOptions{renew: renew})
		if got.outcome == history.OK {
			one.verified = arrival
		}
		if isAlive && got.denied {
			g.put(one, &g.missing)
		} else {
			g.put(one, from)
		}
		return got.outcome
	}}
}

// useOptions holds the options of a use.
type useOptions struct {
	renew bool
	aux   bool // outside the schedule
	// settled is set once a lagging standby can no longer explain an unknown token.
	settled bool
}

func (g *grants) look(ctx context.Context, t turn, one grant, how useOptions) reply {
	op := t.begin(history.Op{Kind: history.Use, Key: one.name})
	got := one.redact(g.grantor.use(ctx, one.id, how.renew))
	if how.settled && got.err == unknownToOpenBao {
		got.denied, got.outcome = true, history.Fail
	}
	got.into(&op)
	if got.outcome == history.OK && got.ttlSeconds > 0 {
		op.Expires = expires(op, got)
	}
	t.end(op, how.aux)
	return got
}

// redact replaces the grant's ID with its name in Vault's error message.
func (one grant) redact(r reply) reply {
	r.err = strings.ReplaceAll(r.err, one.id, one.name)
	return r
}

// revoke revokes a grant. Without a response the outcome is unknown; the grant is then no longer used, and ends with
// the load's token.
func (g *grants) revoke(one grant) task {
	op := history.Op{Kind: history.Revoke, Key: one.name}
	return task{op: op, drop: func() { g.put(one, &g.alive) }, do: func(ctx context.Context, t turn) history.Outcome {
		op := t.begin(op)
		got := one.redact(g.grantor.revoke(ctx, one.id))
		got.into(&op)
		switch got.outcome {
		case history.OK:
			g.put(one, &g.ended)
		case history.Fail:
			g.put(one, &g.alive)
		}
		t.end(op, false)
		return op.Outcome
	}}
}

// expires returns the earliest time at which a grant can expire. Vault started its TTL after the call.
func expires(op history.Op, r reply) int64 { return op.Call + r.ttlSeconds*int64(time.Second) }

// final uses every live and every revoked grant once more.
func (g *grants) final(ctx context.Context, _ *history.Final) error {
	g.mu.Lock()
	all, liveCount := slices.Concat(g.alive, g.missing, g.ended), len(g.alive)+len(g.missing)
	g.mu.Unlock()
	caughtUp := time.Now().Add(catchUp)
	for i, one := range all {
		err := g.load.retryUntilOK(ctx, one.name, func(ctx context.Context) reply {
			slot := <-g.slots
			got := g.look(ctx, turn{g.stream, time.Now(), slot}, one, useOptions{aux: true, settled: i >= liveCount || time.Now().After(caughtUp)})
			g.slots <- g.successor(slot, got.outcome)
			unexpected := i < liveCount && got.denied || i >= liveCount && got.outcome == history.OK
			if unexpected && time.Now().Before(caughtUp) {
				return reply{outcome: history.Fail, err: "the responding pod may not have caught up"}
			}
			if got.denied { // a denial is also a conclusive response
				got.outcome = history.OK
			}
			return got
		})
		if err != nil {
			return err
		}
	}
	return nil
}
