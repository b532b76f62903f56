package provision

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/access/accesstest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// loadVault is a real Vault with a client for the current shipped policy, and one for that of 2a22b93b, which may not
// read policies or roles.
type loadVault struct {
	*WithT
	root, current, released *api.Client
	own                     string
}

func startLoadVault(t *testing.T) loadVault {
	t.Parallel()
	v := loadVault{WithT: NewWithT(t), root: testvault.Start(t).Root()}
	v.current = withToken(t, v.root, accesstest.Token(t, v.root, access.Failover))
	policy, err := os.ReadFile("testdata/2a22b93b.hcl")
	v.Expect(err).NotTo(HaveOccurred())
	v.Expect(v.root.Sys().PutPolicy("released", string(policy))).To(Succeed())
	token := v.write("auth/token/create", map[string]any{"policies": []string{"released"}, "no_default_policy": true})
	v.released = withToken(t, v.root, token.Auth.ClientToken)
	v.own, err = target.OwnName(t.Context(), v.root, Name)
	v.Expect(err).NotTo(HaveOccurred())
	return v
}

func (v loadVault) write(path string, data map[string]any) *api.Secret {
	response, err := v.root.Logical().Write(path, data)
	v.Expect(err).NotTo(HaveOccurred())
	return response
}

// objects returns the mounts, policies and token roles whose names start with Name.
func (v loadVault) objects() map[string]string {
	found := map[string]string{}
	mounts, err := v.root.Sys().ListMounts()
	v.Expect(err).NotTo(HaveOccurred())
	for path, mount := range mounts {
		if strings.HasPrefix(path, Name) {
			found[path] = mount.Accessor
		}
	}
	for _, collection := range []string{"sys/policies/acl/", "auth/token/roles/"} {
		list, err := v.root.Logical().List(collection)
		v.Expect(err).NotTo(HaveOccurred())
		if list == nil {
			continue
		}
		for _, name := range list.Data["keys"].([]any) {
			if strings.HasPrefix(name.(string), Name) {
				stored, err := v.root.Logical().Read(collection + name.(string))
				v.Expect(err).NotTo(HaveOccurred())
				found[collection+name.(string)] = fmt.Sprint(stored.Data)
			}
		}
	}
	return found
}

func TestAForeignMountIsNeverUnmounted(t *testing.T) {
	v := startLoadVault(t)
	v.write("sys/mounts/"+transitMount, map[string]any{"type": "transit"})
	before := v.objects()
	p := &Access{run: time.Hour}
	v.Expect(p.prepare(t.Context(), v.released)).To(Succeed())
	v.Expect(p.LeftOut).To(ConsistOf(ContainSubstring("vault secrets disable " + transitMount)))
	v.Expect(p.removeOnce(t.Context(), v.released)).To(Succeed())
	v.Expect(v.objects()).To(Equal(before))

	v.write("sys/mounts/"+Name, map[string]any{"type": "kv", "description": "results of our probes"})
	before = v.objects()
	p = &Access{run: time.Hour}
	v.Expect(p.prepare(t.Context(), v.released)).To(MatchError(ContainSubstring("the test load needs the path " + Name)))
	v.Expect(p.removeOnce(t.Context(), v.released)).To(Succeed())
	v.Expect(v.objects()).To(Equal(before))
}

func TestForeignPoliciesAndRolesAreNotOverwritten(t *testing.T) {
	v := startLoadVault(t)
	for _, name := range []string{Name, v.own} {
		v.write("sys/policies/acl/"+name, map[string]any{"policy": `path "shop/*" { capabilities = ["read"] }`})
		v.write("auth/token/roles/"+name, map[string]any{"allowed_policies": name})
	}
	before := v.objects()
	for _, c := range []*api.Client{v.current, v.released} {
		p := &Access{run: time.Hour}
		v.Expect(p.prepare(t.Context(), c)).To(Succeed())
		v.Expect(p.removeOnce(t.Context(), c)).To(Succeed())
		v.Expect(v.objects()).To(Equal(before))
	}
}

func TestWhatAnOperatorChangedDuringTheRunIsKept(t *testing.T) {
	v := startLoadVault(t)
	role, policy := "auth/token/roles/"+v.own, "sys/policies/acl/"+v.own
	for _, change := range []func(){
		func() { v.write(role, map[string]any{"token_explicit_max_ttl": "5m"}) },
		func() { v.write(role, map[string]any{"allowed_policies_glob": "shop-*"}) },
		func() {
			text, err := v.root.Sys().GetPolicy(v.own)
			v.Expect(err).NotTo(HaveOccurred())
			v.write(policy, map[string]any{"policy": `path "shop/*" { capabilities = ["read"] }` + "\n" + text})
		},
	} {
		p := &Access{run: time.Hour}
		v.Expect(p.prepare(t.Context(), v.current)).To(Succeed())
		change()
		v.Expect(v.root.Sys().Unmount(sshMount)).To(Succeed())
		v.write("sys/mounts/"+sshMount, map[string]any{"type": "ssh", "description": mountDescription})
		changed := v.objects()
		v.Expect(p.removeOnce(t.Context(), v.current)).To(Succeed())
		v.Expect(v.objects()).To(Equal(map[string]string{
			role: changed[role], policy: changed[policy], sshMount + "/": changed[sshMount+"/"],
		}))
		for _, path := range []string{role, policy} {
			v.Expect(v.root.Logical().Delete(path)).Error().NotTo(HaveOccurred())
		}
	}
}

func TestTheNextRunRemovesWhatAKilledRunLeft(t *testing.T) {
	v := startLoadVault(t)
	for _, clients := range [][2]*api.Client{{v.current, v.current}, {v.released, v.released}, {v.released, v.current}} {
		v.Expect((&Access{run: 2 * time.Hour}).prepare(t.Context(), clients[0])).To(Succeed())
		p := &Access{run: time.Hour}
		v.Expect(p.prepare(t.Context(), clients[1])).To(Succeed())
		v.Expect(p.LeftOut).To(BeEmpty())
		v.Expect(p.removeOnce(t.Context(), clients[1])).To(Succeed())
		v.Expect(v.objects()).To(BeEmpty())
	}
}

func TestWhatEarlierReleasesLeftIsRemoved(t *testing.T) {
	v := startLoadVault(t)
	v.write("sys/mounts/"+Name, map[string]any{"type": "kv-v2", "description": "load of vaultproof, safe to delete"})
	v.write("sys/policies/acl/"+v.own, map[string]any{"policy": probePolicy})
	v.write("auth/token/roles/"+v.own, map[string]any{
		"allowed_policies": v.own, "orphan": true, "renewable": false, "token_explicit_max_ttl": "4h",
		"token_type": "service", "token_no_default_policy": true,
	})
	// RemoveRole does not know the text, and recognizes it by its digest.
	v.Expect(target.RemoveRole(t.Context(), v.current, Name)).To(Succeed())
	v.Expect(v.objects()).NotTo(HaveKey("sys/policies/acl/" + v.own))
	p := &Access{run: time.Hour}
	v.Expect(p.prepare(t.Context(), v.current)).To(Succeed())
	v.Expect(p.removeOnce(t.Context(), v.current)).To(Succeed())
	v.Expect(v.objects()).To(BeEmpty())
}
