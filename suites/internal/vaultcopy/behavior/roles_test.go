package behavior

import (
	"fmt"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

func TestRulesMatchAsInVault(t *testing.T) {
	for rule, want := range map[string]bool{
		"ssh/sign/app": true, "ssh/+/app": true, "ssh/*": true, "*": true, "+/sign/a*": true, "ssh/sign/app*": true,
		"ssh/sign": false, "ssh/+": false, "ssh/*/app": false, "ssh/sign/app/*": false, "ssh/sign/b*": false,
	} {
		NewWithT(t).Expect(vaulthcl.MatchesPath(rule, "ssh/sign/app")).To(Equal(want), rule)
	}
}

// BenchmarkEntities measures both runs for entities that may all use a templated role.
func BenchmarkEntities(b *testing.B) {
	root := testvault.Start(b).Root()
	write := func(b *testing.B, path string, data body) {
		_, err := root.Logical().Write(path, data)
		testutil.Must(b, err)
	}
	write(b, "sys/mounts/ssh", body{"type": "ssh"})
	write(b, "ssh/config/ca", body{"key_type": "ed25519"})
	write(b, "ssh/roles/app", body{
		"key_type": "ca", "allow_user_certificates": true, "allowed_users": "{{identity.entity.name}}", "allowed_users_template": true,
	})
	write(b, "sys/policies/acl/app", body{"policy": `path "ssh/sign/app" { capabilities = ["update"] }`})
	created := 0
	for _, count := range []int{300, 3000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for ; created < count; created++ {
				write(b, "identity/entity", body{"name": fmt.Sprint("user", created), "policies": "app"})
			}
			for b.Loop() {
				baseline, err := Record(b.Context(), root, nil, time.Hour)
				testutil.Must(b, err)
				result, err := baseline.Compare(b.Context(), root, nil)
				testutil.Must(b, err)
				NewWithT(b).Expect(result.Compared).To(HaveKeyWithValue(SSH, maxCallers))
			}
		})
	}
}
