package tenancy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/tenant/journal"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// tenantsFile is the file in the run's directory that holds all evaluated tenant operations, as a timeline.
const tenantsFile = "tenants.ndjson"

// maxClockSkew is the tolerated difference between the clocks of the tenants' node and this machine.
const maxClockSkew = time.Second

// keepRecord opens the log of tenant operations.
func (f *tenantLoad) keepRecord() error {
	file, err := os.OpenFile(filepath.Join(f.r.Dir, tenantsFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("opening the log of tenant operations: %w", err)
	}
	f.record = timeline.New(file)
	f.r.DeferCleanup(func(context.Context) error { return f.record.Close() })
	return nil
}

// collect returns the tenants' operations during a trial, and extends the trial until they have recovered.
func (f *tenantLoad) collect(ctx context.Context, res *trial.Result) ([]series, error) {
	since := f.collectedUntil
	timeout := max(time.Minute, f.r.Budget)
	all, err := extendUntilServed(res, timeout, func() ([]series, error) { return f.operations(ctx, *res, since) })
	if err != nil {
		return nil, err
	}
	f.keep(all...)
	return all, f.note(ctx)
}

// extendUntilServed moves the end of a trial, by about timeout at most, while a tenant is not served. The trial waited
// only for the prober, which can recover sooner. read returns the operations up to the current end.
func extendUntilServed(res *trial.Result, timeout time.Duration, read func() ([]series, error)) ([]series, error) {
	limit := res.End.Add(timeout)
	stillOut := func(s series) bool { return !s.independent && probe.Outage(s.prompt(), began(*res), res.End).Open }
	for {
		all, err := read()
		if err != nil || !slices.ContainsFunc(all, stillOut) || !res.End.Before(limit) {
			return all, err
		}
		res.End = res.End.Add(clientTimeout)
	}
}

// operations waits until the operations of a trial have returned, and reads them.
func (f *tenantLoad) operations(ctx context.Context, res trial.Result, since time.Time) ([]series, error) {
	if err := trial.FlowUntil(ctx, f.r, res.End.Add(clientTimeout)); err != nil {
		return nil, err
	}
	if err := f.logins.Err(); err != nil {
		return nil, err
	}
	logins := series{
		name: "login", what: "the tenants' logins through the ingress", rate: f.loginRate,
		events: probe.Events(f.logins.Between(began(res), res.End), probe.LoginKind),
	}
	all, err := f.collectAppOperations(ctx, since)
	return append(all, logins), err
}

// collectAppOperations returns the operations that the applications logged since a time, and updates collectedUntil.
func (f *tenantLoad) collectAppOperations(ctx context.Context, since time.Time) ([]series, error) {
	f.collectedUntil = time.Now()
	var all []series
	for _, app := range f.apps {
		entries, err := app.Entries(ctx, since)
		if err != nil {
			return nil, err
		}
		if err := checkClockSkew(entries, time.Now()); err != nil {
			return nil, fmt.Errorf("the application of tenant %s: %w", app.Tenant.Name, err)
		}
		f.ledger.used(app.Tenant, entries)
		for _, kind := range []struct {
			kind        journal.Kind
			what        string
			rate        float64
			independent bool
		}{
			{journal.KV, "secret reads by", appRate, false},
			{journal.Transit, "encryptions for", appRate, false},
			{journal.Postgres, "PostgreSQL connections by", connectRate, true},
		} {
			all = append(all, series{
				name: app.Tenant.Mount + "_" + string(kind.kind), what: kind.what + " tenant " + app.Tenant.Name,
				rate: kind.rate, independent: kind.independent, since: since, events: journal.Events(entries, kind.kind),
			})
		}
	}
	return all, nil
}

// keep appends operations to the log.
func (f *tenantLoad) keep(all ...series) {
	for _, s := range all {
		for _, e := range s.events {
			e.Subject = s.name
			f.record.Append(e)
		}
	}
}

// checkClockSkew verifies that the application's clock matches ours: its last operation must have just ended.
func checkClockSkew(entries []journal.Entry, now time.Time) error {
	if len(entries) == 0 {
		return errors.New("it reported no operations")
	}
	var last time.Time
	for _, e := range entries {
		last = timeline.Later(last, e.End())
	}
	if last.After(now.Add(maxClockSkew)) || last.Before(now.Add(-maxClockSkew-clientTimeout)) {
		return fmt.Errorf("its last reported operation ended at %s, but the local time is %s: either it has stopped, or its node's clock is wrong", trial.Clock(last), trial.Clock(now))
	}
	return nil
}
