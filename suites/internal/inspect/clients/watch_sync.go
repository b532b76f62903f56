package clients

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
)

// maxCopies limits the stores that are tested with a copy of an ExternalSecret.
const maxCopies = 25

// syncSource tests the secrets that operators sync. Every secret must be Ready. That condition may predate the
// disruption, so each store must also show a new sync: of a temporary copy, or else by a secret's own refresh.
type syncSource struct {
	vault  *Vault
	faults *fault.Env
	warn   func(format string, args ...any)

	disrupted   bool
	evidence    map[string]*syncEvidence // by store
	generations map[string]int64         // by secret, before the disruption
	copies      int
}

// syncEvidence is the search for a new sync through one store.
type syncEvidence struct {
	secret Secret
	// copy is nil if the secret's own refresh is the evidence.
	copy *secretCopy
	// refreshed is the secret's refresh time at the first test after the disruption.
	refreshed time.Time
	// result is the final result of the current test.
	result Status
}

func (s *syncSource) begin(disrupted bool) {
	s.disrupted = disrupted
	if !disrupted {
		s.evidence, s.generations, s.copies = map[string]*syncEvidence{}, map[string]int64{}, 0
	}
	for _, e := range s.evidence {
		e.refreshed, e.result = time.Time{}, Status{}
		if e.copy != nil {
			e.copy.created = false
		}
	}
}

func (s *syncSource) test(ctx context.Context) ([]Status, error) {
	consumers, err := s.vault.Consumers(ctx)
	if err != nil {
		return nil, err
	}
	var statuses []Status
	for _, store := range consumers.Stores {
		if store.Ownership != Ours {
			continue
		}
		store.Secrets = slices.DeleteFunc(store.Secrets, s.edited)
		sync, tested := s.testStore(ctx, store)
		if tested {
			statuses = append(statuses, sync)
		}
		if !s.disrupted && sync.State == Broken {
			continue // the Ready conditions are stale, and may change at any time
		}
		for _, secret := range store.Secrets {
			statuses = append(statuses, secret.Status)
		}
	}
	return statuses, nil
}

// edited reports whether a user has changed a secret since the test before the disruption.
func (s *syncSource) edited(secret Secret) bool {
	if !s.disrupted {
		s.generations[secret.Client] = secret.generation
	}
	return s.generations[secret.Client] != secret.generation
}

// testStore returns the state of the search for a new sync, and false if the store has nothing to search with.
func (s *syncSource) testStore(ctx context.Context, store Store) (Status, bool) {
	if s.evidence[store.Client] == nil && !s.disrupted {
		s.evidence[store.Client] = s.choose(store, s.copies < maxCopies)
	}
	e := s.evidence[store.Client]
	if e == nil || e.secret.Client == "" {
		return Status{}, false
	}
	i := slices.IndexFunc(store.Secrets, func(secret Secret) bool { return secret.Client == e.secret.Client })
	switch {
	case i < 0:
		return Status{}, false
	case e.result.State == Working, e.result.State == Broken && !s.disrupted:
		return e.result, true
	case e.copy == nil:
		e.result = s.awaitRefresh(store.Client, e, store.Secrets[i])
		return e.result, true
	}
	state, err := e.copy.test(ctx, s.vault, s.faults)
	e.result = Status{Client: store.Client, State: state}
	switch {
	case errors.Is(err, errCannotCopy) && !s.disrupted:
		s.warn("%s", oneLine(err.Error()))
		s.evidence[store.Client] = s.choose(store, false)
		return s.testStore(ctx, store)
	case err != nil:
		e.result.State, e.result.Detail = Unknown, oneLine(err.Error())
	case state == Pending:
		e.result.Detail = "the operator does not sync a copy of " + e.secret.Client
	case state == Broken:
		e.result.Detail = "a new sync of " + e.secret.Client + " fails; the operator's log and events have the reason"
	}
	return e.result, true
}

// choose selects the secret that provides the evidence for a store. The result has no secret if none can.
func (s *syncSource) choose(store Store, mayCopy bool) *syncEvidence {
	ready := slices.DeleteFunc(slices.Clone(store.Secrets), func(secret Secret) bool { return secret.State != Working })
	if len(ready) == 0 {
		return &syncEvidence{}
	}
	if mayCopy && ready[0].copy != nil {
		s.copies++
		return &syncEvidence{secret: ready[0], copy: ready[0].copy}
	}
	longest := s.vault.ClientBudget() * 2 / 3
	ready = slices.DeleteFunc(ready, func(secret Secret) bool {
		return secret.Interval <= 0 || secret.Interval > longest || time.Since(secret.Refreshed) > 2*longest
	})
	if len(ready) == 0 {
		s.warn("the Ready conditions of the secrets of %s may predate a disruption, because none of them is refreshed within %s: declare a login probe in the target file", store.Client, longest)
		return &syncEvidence{}
	}
	return &syncEvidence{secret: slices.MinFunc(ready, func(a, b Secret) int { return int(a.Interval - b.Interval) })}
}

// awaitRefresh compares refresh times with each other, because the operator's clock may differ from this machine's.
func (s *syncSource) awaitRefresh(store string, e *syncEvidence, now Secret) Status {
	if e.refreshed.IsZero() {
		e.refreshed = now.Refreshed
	}
	if !s.disrupted || now.State == Working && now.Refreshed.After(e.refreshed) {
		return Status{Client: store, State: Working}
	}
	status := Status{store, Pending, fmt.Sprintf("%s has not been refreshed, although its interval is %s", now.Client, now.Interval)}
	if now.copy == nil {
		status.State = Unknown // the Vault Secrets Operator does not promise to record its reads
	}
	return status
}
