package tenancy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/tenant/journal"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/fixtures/tenant/workload"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// settleFor is how long Vault may take to drop the accounts whose leases have ended.
	settleFor = 90 * time.Second
	// settleEvery is the poll interval during that time.
	settleEvery = 3 * time.Second
	// lateDrop is how long an account may remain after it expires. Vault revokes leases asynchronously, some of them
	// right after an unseal.
	lateDrop = 30 * time.Second
)

// ledger tracks the PostgreSQL accounts of each tenant, by tenant name.
type ledger map[string]*accountHistory

// accountHistory tracks one tenant's accounts.
type accountHistory struct {
	until    map[string]time.Time // last observed expiry of each account
	current  string               // the account that the application last connected with
	changes  int                  // how often current changed
	renewals int
	// changedAt is when current was first used. Earlier entries can be read again, and must not count twice.
	changedAt time.Time
}

func (l ledger) of(t tenancy.Tenant) *accountHistory {
	if l[t.Name] == nil {
		l[t.Name] = &accountHistory{until: map[string]time.Time{}}
	}
	return l[t.Name]
}

// used records the accounts that the application connected with.
func (l ledger) used(t tenancy.Tenant, entries []journal.Entry) {
	b := l.of(t)
	for _, e := range entries {
		if e.Kind != journal.Postgres || !e.OK || e.Account == b.current || e.End().Before(b.changedAt) {
			continue
		}
		if b.current != "" {
			b.changes++
		}
		b.current = e.Account
		b.changedAt = e.End()
	}
}

// recordExpiries records when the accounts expire. A later expiry than before counts as a lease renewal.
func (b *accountHistory) recordExpiries(accounts []workload.Account) {
	for _, a := range accounts {
		if before, known := b.until[a.Name]; known && a.ValidUntil.After(before) {
			b.renewals++
		}
		b.until[a.Name] = a.ValidUntil
	}
}

// note records the accounts of all tenants.
func (f *tenantLoad) note(ctx context.Context) error {
	for _, app := range f.apps {
		accounts, err := f.database.Accounts(ctx, app.Tenant)
		if err != nil {
			return err
		}
		f.ledger.of(app.Tenant).recordExpiries(accounts)
	}
	return nil
}

// measureLeaseChanges reports how often leases were renewed or replaced, and returns the total.
func (f *tenantLoad) measureLeaseChanges() (total int) {
	for _, app := range f.apps {
		b := f.ledger.of(app.Tenant)
		f.r.Measure(app.Tenant.Mount+"_leases_renewed_total", float64(b.renewals))
		f.r.Measure(app.Tenant.Mount+"_credentials_changed_total", float64(b.changes))
		total += b.renewals + b.changes
	}
	return total
}

// revokeLeases removes the applications and revokes their leases.
func (f *tenantLoad) revokeLeases(ctx context.Context, root *api.Client) error {
	for _, app := range f.apps {
		if err := app.Remove(ctx); err != nil {
			return err
		}
		if err := f.env.revokeLeases(ctx, root, app.Tenant); err != nil {
			return err
		}
	}
	return nil
}

// checkIndependentOperations evaluates the operations that do not use Vault, from the last trial until now.
func (f *tenantLoad) checkIndependentOperations(ctx context.Context) error {
	all, err := f.collectAppOperations(ctx, f.collectedUntil)
	if err != nil {
		return f.r.ObservationError(err)
	}
	f.keep(all...)
	for _, one := range all {
		if !one.independent {
			continue
		}
		if err := one.untouched(f.r, f.r.Log.Events()); err != nil {
			return fmt.Errorf("%s, after the last fault: %w", one.what, err)
		}
	}
	return nil
}

// awaitLeases polls until every tenant satisfies the rule, for at most settleFor.
func (f *tenantLoad) awaitLeases(ctx context.Context, root *api.Client, rule func(*accountHistory, leaseState) error) error {
	polling, cancel := context.WithTimeout(ctx, settleFor)
	defer cancel()
	err := withPrefix(settleFor.String()+" after the last fault", f.r.Intercept(polling, func(g Gomega) {
		g.Eventually(func() ([]leaseState, error) { return f.leaseStates(polling, root) }).
			Within(settleFor).ProbeEvery(settleEvery).Should(conformance.Matcher(func(states []leaseState) (err error) {
			for i, s := range states {
				err = errors.Join(err, rule(f.ledger.of(f.apps[i].Tenant), s))
			}
			return err
		}))
	}))
	if ctx.Err() != nil { // Vault did not get the full time
		return f.r.ObservationError(err)
	}
	return f.r.Proven(err)
}

// leaseState holds a tenant's leases and PostgreSQL accounts.
type leaseState struct {
	tenant   string
	leases   []string
	accounts []workload.Account
}

// leaseStates returns the state of each application's tenant.
func (f *tenantLoad) leaseStates(ctx context.Context, root *api.Client) (states []leaseState, err error) {
	for _, app := range f.apps {
		// The agent may have switched to a new account, in which case the old one is legitimately gone.
		if entries, err := app.Entries(ctx, time.Now().Add(-clientTimeout)); err == nil {
			f.ledger.used(app.Tenant, entries)
		}
		s := leaseState{tenant: app.Tenant.Name}
		if s.leases, err = workload.Leases(ctx, root, app.Tenant); err != nil {
			return nil, err
		}
		if s.accounts, err = f.database.Accounts(ctx, app.Tenant); err != nil {
			return nil, err
		}
		states = append(states, s)
	}
	return states, nil
}

// accounted checks that each lease has an account and each account has a lease. current is the account that the
// application uses.
func (s leaseState) accounted(current string, now time.Time) error {
	names := namesOf(s.accounts)
	var old []string
	for _, a := range s.accounts {
		if a.ValidUntil.Before(now.Add(-lateDrop)) {
			old = append(old, a.Name+" (valid until "+trial.Clock(a.ValidUntil)+")")
		}
	}
	switch {
	case len(old) > 0:
		return fmt.Errorf("tenant %s: accounts %s are left behind in PostgreSQL at %s; want each dropped when its lease expires", s.tenant, strings.Join(old, ", "), trial.Clock(now))
	case len(s.accounts) > len(s.leases):
		return fmt.Errorf("tenant %s: PostgreSQL has %d accounts (%s) and Vault has %d leases (%s); want no account left behind without a lease",
			s.tenant, len(s.accounts), strings.Join(names, ", "), len(s.leases), strings.Join(s.leases, ", "))
	case len(s.accounts) < len(s.leases):
		return fmt.Errorf("tenant %s: Vault has %d leases (%s) and PostgreSQL has %d accounts (%s); want no lease whose account is lost",
			s.tenant, len(s.leases), strings.Join(s.leases, ", "), len(s.accounts), strings.Join(names, ", "))
	case current != "" && !slices.Contains(names, current):
		return fmt.Errorf("tenant %s: account %s, which the application uses, is not among the PostgreSQL accounts (%s)", s.tenant, current, strings.Join(names, ", "))
	}
	return nil
}

// emptied checks that no lease or account remains after all leases were revoked.
func (s leaseState) emptied() error {
	if len(s.accounts) == 0 && len(s.leases) == 0 {
		return nil
	}
	return fmt.Errorf("tenant %s: all leases were revoked, but leases %q and accounts %q remain; want none",
		s.tenant, s.leases, namesOf(s.accounts))
}

func namesOf(accounts []workload.Account) (names []string) {
	for _, a := range accounts {
		names = append(names, a.Name)
	}
	return names
}
