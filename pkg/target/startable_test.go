package target

import (
	"strings"
	"testing"
)

func TestStartable(t *testing.T) {
	for image, instead := range map[string]string{
		"hashicorp/vault:2.0.1":                                 "2.0.2",
		"docker.io/hashicorp/vault:2.0.1@sha256:0123":           "2.0.2",
		"registry.example:5000/hashicorp/vault:2.0.1-ubi":       "2.0.2",
		"hashicorp/vault-enterprise:1.21.6-ent":                 "1.21.7",
		"mirror.example/vault-enterprise:v1.20.11-ent.fips1403": "1.20.12",
		"hashicorp/vault-enterprise:1.19.17-ent-ubi":            "1.19.18",
	} {
		if err := Startable(image); err == nil || !strings.Contains(err.Error(), image) || !strings.HasSuffix(err.Error(), "use Vault "+instead+" or newer") {
			t.Errorf("%s: error %v, want one that names %s", image, err, instead)
		}
	}
	for _, image := range []string{
		"hashicorp/vault:1.21.1", "hashicorp/vault:2.0.0", "hashicorp/vault:2.0.2", "hashicorp/vault:2.0.10",
		"hashicorp/vault-enterprise:1.21.60-ent",
		// No version in the tag.
		"hashicorp/vault", "hashicorp/vault:latest", "hashicorp/vault:2.0", "hashicorp/vault@sha256:0123", "registry.example:5000/vault", "",
		// Other images with the same version.
		"vaultproof/bootstrap:2.0.1", "hashicorp/vault-k8s:2.0.1",
	} {
		if err := Startable(image); err != nil {
			t.Errorf("%q: %v", image, err)
		}
	}
}
