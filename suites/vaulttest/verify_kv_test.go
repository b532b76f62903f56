package vaulttest

import (
	"encoding/json"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

func TestRotationChangesOnlyWhatVerifyOwns(t *testing.T) {
	t.Parallel()
	g, ctx := startShopVault(t), t.Context()
	tenant, cleanup, err := g.startTest()
	g.Expect(err).NotTo(HaveOccurred())
	mount, err := tenant.mount(tenant.names.KV)
	g.Expect(err).NotTo(HaveOccurred())
	root, withProvisioner := g.root, g.module.withProvisioner
	kv := root.KVv2(mount.Path)
	put := func(data map[string]any) error {
		_, err := kv.Put(ctx, "team/db", data)
		return err
	}
	stored := func() map[string]any {
		secret, err := kv.Get(ctx, "team/db")
		g.Expect(err).NotTo(HaveOccurred())
		return secret.Data
	}
	original := map[string]any{"password": password, "pool": map[string]any{"size": json.Number("42"), "tls": true}}
	g.Eventually(put, "10s").WithArguments(original).Should(Succeed(), "a new KV engine first upgrades its storage")
	secrets, err := readSecrets(ctx, kvStore{withProvisioner, mount})
	g.Expect(err).NotTo(HaveOccurred())
	rotate := func(size string) error {
		secrets.valueOf("42").set(size)
		return secrets.save(ctx)
	}

	g.Expect(rotate("57")).To(Succeed())
	g.Expect(stored()).To(HaveKeyWithValue("pool", map[string]any{"size": json.Number("57"), "tls": true}))
	g.Expect(secrets.restore(ctx)).To(Succeed())
	g.Expect(stored()).To(Equal(original))

	// Vault applies a write whose response is lost.
	secrets.secrets[0].unconfirmed = map[string]any{"password": "rotated"}
	g.Expect(put(secrets.secrets[0].unconfirmed)).To(Succeed())
	g.Expect(secrets.restore(ctx)).To(Succeed())
	g.Expect(stored()).To(Equal(original))

	// An operator changes the rotated secret.
	g.Expect(rotate("58")).To(Succeed())
	operators := map[string]any{"password": "precious"}
	g.Expect(put(operators)).To(Succeed())
	err = secrets.restore(ctx)
	g.Expect(owned.IsKept(err)).To(BeTrue(), "%v", err)
	g.Expect(err).To(MatchError(ContainSubstring("vault kv rollback -mount=tenant-shop-kv -version=1 team/db")))
	g.Expect(stored()).To(Equal(operators))

	// An operator recreates the mount.
	mount.Accessor = "kv_earlier"
	err = kvStore{withProvisioner, mount}.replace(ctx, &storedSecret{path: "tenant-shop-kv/team/db"}, original)
	g.Expect(err).To(MatchError(ContainSubstring("its accessor is")))
	g.Expect(stored()).To(Equal(operators))
	g.Expect(cleanup()).To(Succeed())
}
