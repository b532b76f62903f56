package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/migrationtest"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/migration"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// emptyCopy returns a stack as `vaultproof migrate` deploys it.
func emptyCopy(t *testing.T, pods int, binary string) *rig {
	r := newRig(t, pods)
	r.copy = keys.User{Ring: r.Ring, Holder: keys.Holder("vault-0", "vault", "new"), Copy: true}
	for _, p := range r.pods {
		p.Binary = binary
		p.Configure("raw_storage_endpoint = true", r.pods[0].Vault)
		p.startVault()
		p.startSidecar()
	}
	r.pods[0].await("empty-copy")
	return r
}

var errCrashed = errors.New("crashed")

// migrate migrates a source, or crashes at a moment.
func (r *rig) migrate(plan migration.Plan, crashAt string) (err error) {
	var input bytes.Buffer
	must(r.T, plan.Send(&input))
	ctx, cancel := context.WithTimeout(r.T.Context(), time.Minute)
	defer cancel()
	go r.deleteUpgradeKey(ctx)
	a := attempt(r, nil, "")
	a.user, a.keyStore = r.copy, r.Store
	a.hit = func(moment string) {
		if moment == crashAt {
			panic(crashed{})
		}
	}
	defer func() {
		if cause := recover(); cause == (crashed{}) {
			err = errCrashed
		} else if cause != nil {
			panic(cause)
		}
	}()
	return a.migrate(ctx, &input)
}

// deleteUpgradeKey saves the two minutes after which Vault deletes it. The rotation waits until an attempt succeeds.
func (r *rig) deleteUpgradeKey(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		root, _ := r.Ring.Get(ctx, r.Ring.Root())
		_, _ = r.pods[0].Client(string(root)).Logical().DeleteWithContext(ctx, "sys/raw/core/upgrade/1")
	}
}

// awaitWipe waits until the sidecar has deleted the data of a failed migration.
func (r *rig) awaitWipe() {
	testutil.Retry(r.T, "an empty Vault", func() error {
		turn, ready := r.pods[0].state()
		NewWithT(r.T).Expect(ready).To(BeFalse(), "clients must not reach data that will be deleted")
		if turn.Decision.Name != "empty-copy" {
			return fmt.Errorf("it is in %s", turn.Decision.Name)
		}
		return nil
	})
	r.pods[0].stopSidecar() // as in the replacement pod
	r.pods[0].startSidecar()
}

// expectMigrated verifies that the stack serves the source's data with its own keys.
func (r *rig) expectMigrated(source *migrationtest.Source) {
	g, p := NewWithT(r.T), r.pods[0]
	p.await("open-active")
	g.Expect(r.voters(len(r.pods))).To(HaveEach(HavePrefix("vault-")))
	app := r.active().Client(source.Token)
	g.Expect(app.Logical().Read("kv/app")).To(HaveField("Data", HaveKeyWithValue("password", "correct horse")))
	g.Expect(app.Sys().GetPolicy("admin")).To(Equal(migrationtest.Admin))
	g.Expect(app.Sys().KeyStatus()).To(HaveField("Term", 2))
	g.Expect(app.Sys().SealStatus()).To(And(HaveField("N", 5), HaveField("T", 3)))
	clean(r.T, r)

	claim, err := r.Ring.ReadClaim(r.T.Context())
	must(r.T, err)
	g.Expect(claim.Phase).To(Equal(keys.Stored))
	stored, err := r.Ring.AllShares(r.T.Context())
	must(r.T, err)
	g.Expect(stored).To(HaveLen(5), "the keys of an interrupted attempt must be disabled")
	for i, secret := range append(source.Init.KeysB64, source.Init.RootToken, source.Token) {
		g.Expect(stored).NotTo(ContainElement([]byte(secret)))
		g.Expect(strings.Contains(p.log.String(), secret)).To(BeFalse(), "secret %d is in the log", i)
	}
}

// The source needs more keys than the stack has, and its only audit device would block every request.
func TestMigrateToThreePods(t *testing.T) {
	t.Parallel()
	g, source := NewWithT(t), migrationtest.Start(t, testprogram.Vault(t), 9, 7)
	collector, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	must(t, source.Root.Sys().EnableAuditWithOptions("siem", &api.EnableAuditOptions{
		Type: "socket", Options: map[string]string{"address": collector.Addr().String()},
	}))
	plan := source.Plan()
	must(t, collector.Close())
	plan.Token, plan.RevokeRootTokens, plan.RemoveAuditDevices = []byte("expired"), true, true

	r := emptyCopy(t, 3, testprogram.Vault(t))
	g.Expect(r.migrate(plan, "")).To(MatchError(ContainSubstring("--admin-token-file")))
	r.awaitWipe()
	plan.Token = []byte(source.Token)
	must(t, r.migrate(plan, ""))
	r.expectMigrated(source)
	g.Expect(r.active().Client(source.Token).Sys().ListAudit()).To(BeEmpty())
	_, err = r.active().Client(source.Init.RootToken).Auth().Token().LookupSelf()
	g.Expect(err).To(MatchError(ContainSubstring("403")))
	g.Expect(r.migrate(plan, "")).To(MatchError(ErrHasData))
}

// The source has one key and no admin token, and the operator consents to nothing.
func TestInterruptedMigrationIsRepeated(t *testing.T) {
	t.Parallel()
	g, source := NewWithT(t), migrationtest.Start(t, testprogram.OldVault(t), 1, 1)
	must(t, source.Root.Sys().EnableAuditWithOptions("out", &api.EnableAuditOptions{
		Type: "file", Options: map[string]string{"file_path": "discard"},
	}))
	plan, r := source.Plan(), emptyCopy(t, 1, testprogram.OldVault(t))
	g.Expect(r.migrate(plan, "migrate-rekeyed")).To(MatchError(errCrashed))
	r.awaitWipe()
	g.Expect(r.migrate(plan, "migrate-settled")).To(MatchError(errCrashed))
	r.expectMigrated(source)
	g.Expect(r.pods[0].Client(source.Init.RootToken).Sys().ListAudit()).To(HaveKey("out/"))
}

func TestMigrationKeepsTheKeysOfAnotherVault(t *testing.T) {
	t.Parallel()
	const own = "vault-0.vault@new"
	for name, store := range map[string]func(context.Context, *keys.Ring) error{
		"a key":   func(ctx context.Context, r *keys.Ring) error { return r.Put(ctx, r.Share(4), []byte("theirs")) },
		"a token": func(ctx context.Context, r *keys.Ring) error { return r.Put(ctx, r.Provisioner(), []byte("theirs")) },
		"another claim": func(ctx context.Context, r *keys.Ring) error {
			_, err := r.Take(ctx, "vault-0.vault@other", time.Now())
			return err
		},
		"an earlier Vault in this namespace": func(ctx context.Context, r *keys.Ring) error {
			_, err := r.Sign(ctx, keys.Claim{Holder: own, Phase: keys.Stored})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			g, r := NewWithT(t), newRig(t, 0)
			must(t, store(t.Context(), r.Ring))
			a := &restore{ring: r.Ring, user: keys.User{Holder: own}}
			g.Expect(a.claimKeys(t.Context())).To(MatchError(errKeysInUse))
		})
	}
}
