package tenancy

import (
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/fixtures/tenant/workload"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// appRate is how many Vault operations of each kind an application starts per second, and connectRate is how many
	// PostgreSQL connections. Both must match deploy/tenant.
	appRate, connectRate = 2, 1
	// accountTTL and accountMaxTTL are a PostgreSQL account's lifetime in seconds, without and with renewal. They are
	// short so that accounts are renewed and replaced during the faults. The agent renews after 0.7 of the TTL. The
	// remaining 26 s, and the 33 s that remain when renewal no longer extends the lease, outlast a zone partition
	// (cutFor) and the agent's next retry.
	accountTTL, accountMaxTTL = 100, 180
)

// tenantLoad is the tenants' workload during the faults.
type tenantLoad struct {
	r              *conformance.Case
	env            *Env
	database       *workload.Database
	apps           []*workload.App
	logins         *probe.Prober
	loginRate      float64 // per second, for all tenants together
	ledger         ledger
	record         *timeline.Log
	collectedUntil time.Time // the applications' operations have been collected up to this time
}

// startTenantLoad gives each tenant a database, an application and a part of the logins. All of them are removed when
// the check ends.
func (e *Env) startTenantLoad(ctx context.Context, r *conformance.Case) (*tenantLoad, error) {
	database, err := e.openDatabase(ctx, r)
	if err != nil {
		return nil, err
	}
	f := &tenantLoad{r: r, env: e, database: database, loginRate: scaledLoginRate(r.Traffic.Rate()), ledger: ledger{}}
	r.Measure("logins_per_second", f.loginRate)
	if err := f.keepRecord(); err != nil {
		return nil, r.ObservationError(err)
	}
	endpoint, err := workload.FindEntrance(ctx, r.Target, e.Door.Host)
	if err != nil {
		return nil, r.ObservationError(err)
	}
	for _, t := range e.both() {
		if err := f.deployApp(ctx, t, endpoint); err != nil {
			return nil, r.ObservationError(err)
		}
	}
	if err := halveLoad(ctx, f.r); err != nil {
		return nil, r.ObservationError(err)
	}
	if err := f.startLogins(ctx, endpoint); err != nil {
		return nil, r.ObservationError(err)
	}
	f.collectedUntil = time.Now() // ignore operations during startup
	if err := f.note(ctx); err != nil {
		return nil, r.ObservationError(err)
	}
	// The first fault needs the same baseline of logins as the others.
	return f, trial.FlowUntil(ctx, r, f.collectedUntil.Add(trial.Calm))
}

// deployApp connects a tenant's database and deploys the tenant's application.
func (f *tenantLoad) deployApp(ctx context.Context, t tenancy.Tenant, endpoint workload.Entrance) error {
	if err := f.env.place(ctx, f.r, f.database, t); err != nil {
		return err
	}
	if err := f.shortenTTLs(ctx, t); err != nil {
		return err
	}
	app, err := workload.DeployApp(ctx, f.env.Cluster, t, workload.Means{Entrance: endpoint, CA: f.r.Target.CA, Database: f.database, Registry: f.r.Registry})
	if app != nil {
		f.apps = append(f.apps, app)
		f.r.DeferCleanup(app.Remove)
	}
	return err
}

// shortenTTLs lowers the TTLs of the tenant's PostgreSQL accounts so that their leases are renewed and replaced during
// the faults. The TTLs are restored when the check ends.
func (f *tenantLoad) shortenTTLs(ctx context.Context, t tenancy.Tenant) error {
	path := t.Database + "/roles/" + t.Role
	before, err := readMap(ctx, f.r, path)
	if err != nil {
		return err
	}
	f.r.DeferCleanup(func(ctx context.Context) error {
		return write(ctx, f.r, path, map[string]any{"default_ttl": before["default_ttl"], "max_ttl": before["max_ttl"]})
	})
	return write(ctx, f.r, path, map[string]any{"default_ttl": accountTTL, "max_ttl": accountMaxTTL})
}

// running checks that no container of the applications has restarted.
func (f *tenantLoad) running(ctx context.Context) error {
	for _, app := range f.apps {
		text, err := app.Restarted(ctx)
		if err != nil {
			return f.r.ObservationError(err)
		}
		if text != "" {
			return fmt.Errorf("%s, want the application and its agent to keep running during a Vault fault", text)
		}
	}
	return nil
}
