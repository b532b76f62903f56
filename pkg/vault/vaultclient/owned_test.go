package vaultclient_test

import (
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

func beKept(command string) OmegaMatcher {
	return And(Satisfy(owned.IsKept), MatchError(HaveSuffix("run: "+command)))
}

func write(t *testing.T, c *api.Client, path string, data map[string]any) *api.Secret {
	t.Helper()
	response, err := c.Logical().Write(path, data)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return response
}

func TestOwnershipWithARealVault(t *testing.T) {
	t.Parallel()
	v := testvault.Start(t)
	root, ctx := v.Root(), t.Context()

	t.Run("a mount is removed only with proof", func(t *testing.T) {
		g := NewWithT(t)
		for _, c := range []struct{ path, kind, command string }{
			{"team/app", "kv", "vault secrets disable team/app"}, {"auth/app", "userpass", "vault auth disable app"},
		} {
			input := &api.MountInput{Type: c.kind, Description: "test"}
			first, err := vaultclient.CreateMount(ctx, root, c.path, input)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(first.Remove(ctx, root)).To(Succeed())
			g.Expect(first.Remove(ctx, root)).To(Succeed(), "a missing mount")

			g.Expect(vaultclient.CreateMount(ctx, root, c.path, input)).Error().NotTo(HaveOccurred())
			g.Expect(first.Remove(ctx, root)).To(beKept(c.command), "a recreated mount")
			g.Expect(vaultclient.Mount{Path: c.path}.Remove(ctx, root)).To(beKept(c.command), "only a name")
			failed, err := vaultclient.CreateMount(ctx, root, c.path, &api.MountInput{Type: c.kind, Description: "other"})
			g.Expect(err).To(HaveOccurred())
			g.Expect(failed.Remove(ctx, root)).To(beKept(c.command), "after a failed creation")

			leftover := vaultclient.Mount{Path: c.path, Type: c.kind, Description: "test"}
			g.Expect(leftover.Verify(ctx, root)).To(BeTrue())
			g.Expect(leftover.Remove(ctx, root)).To(Succeed())
			g.Expect(leftover.Verify(ctx, root)).To(BeFalse())
		}
	})

	t.Run("leases are revoked only in a proven mount", func(t *testing.T) {
		g := NewWithT(t)
		mountWithLease := func(path string) (vaultclient.Mount, func() error) {
			mount, err := vaultclient.CreateMount(ctx, root, path, &api.MountInput{Type: "ssh"})
			g.Expect(err).NotTo(HaveOccurred())
			write(t, root, path+"/roles/app", map[string]any{"key_type": "otp", "default_user": "app", "cidr_list": "192.0.2.1/32"})
			id := write(t, root, path+"/creds/app", map[string]any{"ip": "192.0.2.1"}).LeaseID
			return mount, func() error { _, err := root.Sys().Lookup(id); return err }
		}
		mount, lookup := mountWithLease("shop")
		_, lookupNeighbor := mountWithLease("shop-eu")
		replaced := vaultclient.Mount{Path: "shop", Accessor: "ssh_0"}
		g.Expect(replaced.ForceRevokeLeases(ctx, root, "creds")).To(beKept("vault lease revoke -force -prefix shop/creds"))
		g.Expect(replaced.RevokeLeases(ctx, root, "")).To(beKept("vault lease revoke -prefix shop"))
		g.Expect(lookup()).To(Succeed())
		g.Expect(mount.ForceRevokeLeases(ctx, root, "")).To(Succeed())
		g.Expect(lookup()).NotTo(Succeed())
		g.Expect(lookupNeighbor()).To(Succeed())
	})

	t.Run("a foreign policy is not overwritten or deleted", func(t *testing.T) {
		g := NewWithT(t)
		const edited = `path "b" { capabilities = ["read"] }`
		policy := vaultclient.Policy("app", `path "a" { capabilities = ["read"] }`)
		g.Expect(policy.Create(ctx, root)).To(Succeed())
		g.Expect(policy.Create(ctx, root)).To(Succeed(), "a leftover")
		g.Expect(policy.Delete(ctx, root)).To(Succeed())
		g.Expect(root.Sys().GetPolicy("app")).To(BeEmpty())
		g.Expect(root.Sys().PutPolicy("app", edited)).To(Succeed())
		policy.Unique = true // it only replaces a missing permission
		g.Expect(policy.Create(ctx, root)).To(beKept("vault delete sys/policies/acl/app"))
		g.Expect(policy.Delete(ctx, root)).To(beKept("vault delete sys/policies/acl/app"))
		g.Expect(root.Sys().GetPolicy("app")).To(Equal(edited))
	})

	t.Run("an entity is deleted only as its login created it", func(t *testing.T) {
		g := NewWithT(t)
		auth, err := vaultclient.CreateMount(ctx, root, "auth/people", &api.MountInput{Type: "userpass"})
		g.Expect(err).NotTo(HaveOccurred())
		login := func(name string) (vaultclient.Entity, string) {
			write(t, root, "auth/people/users/"+name, map[string]any{"password": "p"})
			id := write(t, root, "auth/people/login/"+name, map[string]any{"password": "p"}).Auth.EntityID
			return vaultclient.Entity{ID: id, MountAccessor: auth.Accessor}, "identity/entity/id/" + id
		}
		edited, path := login("edited")
		write(t, root, path, map[string]any{"policies": "shop"})
		g.Expect(edited.Delete(ctx, root)).To(beKept("vault delete " + path))

		merged, path := login("merged")
		other, err := vaultclient.CreateMount(ctx, root, "auth/others", &api.MountInput{Type: "userpass"})
		g.Expect(err).NotTo(HaveOccurred())
		write(t, root, "identity/entity-alias", map[string]any{"name": "alice", "mount_accessor": other.Accessor, "canonical_id": merged.ID})
		g.Expect(merged.Delete(ctx, root)).To(Succeed())
		g.Expect(merged.Delete(ctx, root)).To(beKept("vault delete "+path), "only the foreign alias is left")

		own, path := login("own")
		g.Expect(auth.Remove(ctx, root)).To(Succeed())
		g.Expect(own.Delete(ctx, root)).To(Succeed())
		g.Expect(root.Logical().Read(path)).To(BeNil())
	})

	t.Run("only the given token is revoked", func(t *testing.T) {
		g := NewWithT(t)
		token := write(t, root, "auth/token/create", map[string]any{"policies": []string{"default"}}).Auth.ClientToken
		for _, revoked := range []string{"", token, token} {
			g.Expect(vaultclient.RevokeToken(ctx, root, revoked)).To(Succeed())
		}
		g.Expect(v.Alive(token)).To(BeFalse())
		g.Expect(v.Alive(root.Token())).To(BeTrue())
	})
}
