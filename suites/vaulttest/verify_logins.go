package vaulttest

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"
	"k8s.io/apimachinery/pkg/util/sets"
)

// noteLogins compares the tenant's tokens before and after a second of requests. A client that logs in for each one
// survives the faults, but fills Vault with leases. A token that is revoked at once is not counted.
func (a *App) noteLogins(ctx context.Context, withProvisioner provisioner) {
	prefix := "auth/" + a.Tenant.AuthMount + "/"
	policy := fmt.Sprintf(`path "%s*" { capabilities = ["list", "sudo"] }`, leaseIndex+prefix)
	err := withProvisioner.withPolicy(ctx, policy, func(c *api.Client) error {
		ctx, abort := context.WithCancel(ctx)
		defer abort()
		g, requests := guard{abort: abort}, 0
		defer g.finish()
		before, err := listAll(ctx, c, leaseIndex, prefix)
		for end := time.Now().Add(time.Second); err == nil && time.Now().Before(end); time.Sleep(callInterval) {
			for _, call := range a.calls {
				requests, err = requests+1, cmp.Or(err, g.call(ctx, call))
			}
		}
		after, afterErr := listAll(ctx, c, leaseIndex, prefix)
		if err != nil || afterErr != nil {
			return cmp.Or(err, afterErr)
		}
		logins := sets.New(after...).Delete(before...).Len()
		a.note(fmt.Sprintf("logins per request: %.1f (%d in %d)", float64(logins)/float64(requests), logins, requests))
		return nil
	})
	if err != nil {
		a.note("its logins were not counted: " + shorten(err.Error()))
	}
}
