package clients

import (
	"context"
	"slices"

	"github.com/hashicorp/vault/api"
	"golang.org/x/sync/errgroup"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// concurrency is the number of clients that are tested at a time.
const concurrency = 8

// Logins logs in at Kubernetes auth mounts with a role that grants nothing.
type Logins struct {
	// Mounts are those that have the role.
	Mounts []Mount
	vault  *Vault
	role   string
}

// testable returns the mounts at which a ServiceAccount of this cluster can log in without any Kubernetes permission.
func testable(mounts []Mount) []Mount {
	return slices.DeleteFunc(slices.Clone(mounts), func(m Mount) bool { return m.Location == Elsewhere || m.ReviewsWithClientToken() })
}

// createLogins creates the role at the testable mounts. The journal of faults records it for the cleanup.
func (v *Vault) createLogins(ctx context.Context, faults *fault.Env, mounts []Mount) (*Logins, error) {
	l := &Logins{vault: v, Mounts: testable(mounts)}
	if len(l.Mounts) == 0 {
		return l, nil
	}
	var paths []string
	for _, m := range l.Mounts {
		paths = append(paths, m.Path)
	}
	return l, v.WithRoot(ctx, func(ctx context.Context, admin *api.Client) (err error) {
		if admin, err = walk.Limit(admin); err == nil {
			l.role, err = faults.CreateLoginRole(ctx, v.Target, admin, paths)
		}
		return err
	})
}

// Test logs in once at each mount, and returns the results in the order of l.Mounts.
func (l *Logins) Test(ctx context.Context) ([]Status, error) {
	if len(l.Mounts) == 0 {
		return nil, nil
	}
	jwt, err := l.vault.accountToken(ctx, l.vault.Namespace, fault.LoginAccount, fault.LoginAccount)
	if err != nil {
		return nil, err
	}
	client, done, err := l.vault.active(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	return testEach(l.Mounts, func(m Mount) Status {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		_, err := client.Logical().WriteWithContext(ctx, "auth/"+m.Path+"login", map[string]any{"role": l.role, "jwt": jwt})
		return vaultStatus("login at auth/"+m.Path, err)
	}), nil
}

// testEach tests clients concurrently, and returns the results in their order.
func testEach[T any](clients []T, test func(T) Status) []Status {
	statuses := make([]Status, len(clients))
	var group errgroup.Group
	group.SetLimit(concurrency)
	for i, client := range clients {
		group.Go(func() error {
			statuses[i] = test(client)
			return nil
		})
	}
	_ = group.Wait() // the errors are in the statuses
	return statuses
}
