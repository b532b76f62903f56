//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

// leaseTTL is short enough to expire during a rehearsal. Only the original's lease is renewed.
const leaseTTL = 30 * time.Second

// database is PostgreSQL in a pod.
type database struct {
	vault    *target.Target
	pod      *corev1.Pod
	password string
}

// startDatabase runs PostgreSQL next to the key service, so that a policy for the whole namespace would allow both.
func startDatabase(t *testing.T, vault *target.Target, namespace string) *database {
	t.Helper()
	harness.Must(t, kindenv.Environment(t).LoadPostgreSQL(t.Context()))

	db, pods := &database{vault: vault, password: rand.Text()}, vault.Client.CoreV1().Pods(namespace)
	var err error
	db.pod, err = pods.Create(t.Context(), &corev1.Pod{Name: "postgres", Spec: corev1.PodSpec{
		NodeSelector: map[string]string{"vaultproof.dev/role": "services"},
		Containers: []corev1.Container{{
			Name: "postgres", Image: images.PostgresRef, Args: []string{"postgres", "-c", "listen_addresses=*", "-c", "log_connections=on"},
			Env: []corev1.EnvVar{
				{Name: "POSTGRES_USER", Value: "vault"}, {Name: "POSTGRES_PASSWORD", Value: db.password}, {Name: "PGPASSWORD", Value: db.password},
				{Name: "PGDATA", Value: "/var/lib/postgresql/data/main"},
			},
		}},
	}}, metav1.CreateOptions{})
	harness.Must(t, err)
	harness.Must(t, harness.Poll(t.Context(), time.Second, 2*time.Minute, func(ctx context.Context) error {
		_, err := db.users(ctx) // fails until PostgreSQL has started
		return err
	}))
	db.pod, err = pods.Get(t.Context(), db.pod.Name, metav1.GetOptions{})
	harness.Must(t, err)
	return db
}

func (db *database) users(ctx context.Context) ([]string, error) {
	output, err := kube.Command{
		Namespace: db.pod.Namespace, Pod: db.pod.Name, Container: "postgres",
		Args: []string{"psql", "-h", "127.0.0.1", "-U", "vault", "-At", "-c", "SELECT rolname FROM pg_roles"},
	}.Output(ctx, db.vault.Config, db.vault.Client)
	return strings.Fields(output), err
}

func (db *database) hasUser(t *testing.T, lease *api.Secret) bool {
	t.Helper()
	users, err := db.users(t.Context())
	harness.Must(t, err)
	return slices.Contains(users, fmt.Sprint(lease.Data["username"]))
}

// lease creates a database user. Vault connects by IP address, so that a copy's lack of DNS does not protect it.
func (db *database) lease(t *testing.T, root *api.Client) *api.Secret {
	t.Helper()
	harness.Must(t, root.Sys().Mount("database", &api.MountInput{Type: "database"}))
	_, err := root.Logical().Write("database/config/app", map[string]any{
		"plugin_name": "postgresql-database-plugin", "allowed_roles": "app", "username": "vault", "password": db.password,
		"connection_url": "postgres://{{username}}:{{password}}@" + net.JoinHostPort(db.pod.Status.PodIP, "5432") + "/vault?sslmode=disable",
	})
	harness.Must(t, err)
	_, err = root.Logical().Write("database/roles/app", map[string]any{
		"db_name": "app", "default_ttl": leaseTTL.String(), "max_ttl": "1h", "creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`,
	})
	harness.Must(t, err)
	lease, err := root.Logical().Read("database/creds/app")
	harness.Must(t, err)
	return lease
}

// keepRenewing renews a lease until stop is called.
func keepRenewing(t *testing.T, root *api.Client, id string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var renewing sync.WaitGroup
	renewing.Go(func() {
		wait.UntilWithContext(ctx, func(ctx context.Context) {
			if _, err := root.Sys().RenewWithContext(ctx, id, int(leaseTTL.Seconds())); err != nil && ctx.Err() == nil {
				t.Logf("renewing the lease: %v", err)
			}
		}, 3*time.Second)
	})
	return func() {
		cancel()
		renewing.Wait()
	}
}

// awaitExpiry waits until a copy has had five seconds to revoke an expired lease. The lease must still exist then.
func awaitExpiry(ctx context.Context, copied *api.Client, id string) error {
	began := time.Now()
	return wait.PollUntilContextTimeout(ctx, time.Second, 2*leaseTTL, true, func(ctx context.Context) (bool, error) {
		lease, err := copied.Sys().LookupWithContext(ctx, id)
		if err != nil {
			return false, fmt.Errorf("looking up the lease in a copy, which cannot have revoked it: %w", err)
		}
		expires, err := time.Parse(time.RFC3339Nano, fmt.Sprint(lease.Data["expire_time"]))
		return min(time.Since(expires), time.Since(began)) > 5*time.Second, err
	})
}
