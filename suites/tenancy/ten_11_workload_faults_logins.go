package tenancy

import (
	"context"
	"fmt"
	"maps"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/fixtures/tenant/workload"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
)

const (
	// maxLoginRate is the number of logins per second for all tenants together, if the machine sustains the full load.
	maxLoginRate = 50
	// minLoginRate leaves each tenant two batch logins per second. With fewer than one, a single success could pass for
	// the end of an outage (probe.Calm).
	minLoginRate = 6
	// storedRate is how many logins per second and tenant use the tenant's own role and get a stored token. The others
	// get batch tokens. Storing and later revoking a token takes about eight raft log entries: 400 per second at 50
	// logins, compared with 160 for all other load. That would measure the disks instead of the fault's effect.
	storedRate = 1
	// batchTokenTTL is the TTL of the batch tokens in seconds. They are never used.
	batchTokenTTL = 60
)

// scaledLoginRate returns the login rate for a machine that sustains loadRate of the run's own requests. On a saturated
// machine, logins time out and each timeout costs a new TLS handshake, which keeps a new leader overloaded. The rate is
// chosen before the check's first fault, so a slow recovery cannot lower it.
func scaledLoginRate(loadRate float64) float64 {
	return min(max(maxLoginRate*loadRate/probe.DefaultRate, minLoginRate), maxLoginRate)
}

// startLogins starts a prober in the tenant cluster that logs in as each tenant.
func (f *tenantLoad) startLogins(ctx context.Context, endpoint workload.Entrance) error {
	var logins []probe.Login
	for _, app := range f.apps {
		t := app.Tenant
		batch, err := f.batchRole(ctx, t)
		if err != nil {
			return err
		}
		jwt, err := f.env.Cluster.Token(ctx, t.Namespace, t.ServiceAccount, t.Audience, ten11.Timeout)
		if err != nil {
			return err
		}
		batchRate := f.loginRate/float64(len(f.apps)) - storedRate
		for role, rate := range map[string]float64{batch: batchRate, t.Role: storedRate} {
			logins = append(logins, probe.Login{
				Route: role, Address: endpoint.URL(), ServerName: endpoint.Host, Via: endpoint.Address.String(),
				Mount: t.Mount, Role: role, JWT: jwt, Rate: rate,
			})
		}
	}
	vault, err := f.r.Target.HelperPlacement(ctx)
	if err != nil {
		return err
	}
	image := f.r.ProberImage
	if image == probe.DefaultImage { // it is preloaded in Vault's cluster, but the tenant cluster may lack it
		image = ""
	}
	prober, err := probe.Start(ctx, f.env.Cluster.Config, probe.Options{
		RunID: f.r.ID, Image: image, Placement: kube.Placement{Image: vault.Image},
		Address: endpoint.URL(), ServerName: endpoint.Host, CA: f.r.Target.CA, Rate: -1, Logins: logins, Log: f.r.Log,
	})
	if err != nil {
		return fmt.Errorf("starting the logins from the tenant cluster: %w", err)
	}
	f.logins = prober
	f.r.DeferCleanup(prober.Stop)
	return nil
}

// batchRole creates a copy of the tenant's role that issues batch tokens. It is deleted when the check ends.
func (f *tenantLoad) batchRole(ctx context.Context, t tenancy.Tenant) (string, error) {
	changes := map[string]any{"token_ttl": batchTokenTTL, "token_max_ttl": batchTokenTTL}
	maps.Copy(changes, batchTokens)
	return roleLike(ctx, f.r, t, changes)
}
