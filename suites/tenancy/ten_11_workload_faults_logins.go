package tenancy

import (
	"context"
	"fmt"
	"maps"

	"github.com/vaultproof/vaultproof/fixtures/tenant/workload"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/tenancy"
)

const (
	// totalLoginRate is the number of logins per second for all tenants together.
	totalLoginRate = 50
	// storedRate is how many logins per second and tenant use the tenant's own role and get a stored token. The others
	// get batch tokens. Storing and later revoking a token takes about eight raft log entries: 400 per second at 50
	// logins, compared with 160 for all other load. That would measure the disks instead of the fault's effect.
	storedRate = 1
	// batchTokenTTL is the TTL of the batch tokens in seconds. They are never used.
	batchTokenTTL = 60
)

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
		for role, rate := range map[string]float64{batch: totalLoginRate/float64(len(f.apps)) - storedRate, t.Role: storedRate} {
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
