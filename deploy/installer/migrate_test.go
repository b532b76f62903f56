package installer

import (
	"testing"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestForMigration(t *testing.T) {
	for _, c := range []struct {
		source   string
		settings Settings
		want     string
	}{
		{"1.21.0", Settings{}, ""},
		{"2.2.9", Settings{VaultVersion: "2.2.9", Seal: stack.Shamir}, ""},
		{"1.20.4", Settings{}, "requires 1.21 or later"},
		{"2.3.0", Settings{}, "supports up to 2.2"},
		{"2.0.4", Settings{VaultVersion: "2.2.2"}, "set `vaultVersion: 2.0.4`"},
		{"2.0.4", Settings{Seal: stack.CloudKMS("key")}, "keeps the Shamir seal"},
	} {
		got, err := c.settings.ForMigration(version.MustParseGeneric(c.source))
		testutil.WantError(t, c.source, err, c.want)
		if err == nil && (got.VaultVersion != c.source || got.Seal != stack.Shamir || !got.Copy) {
			t.Errorf("%s: got %+v, want a copy with that version and a Shamir seal", c.source, got)
		}
	}
}
