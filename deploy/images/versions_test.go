package images

import (
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var updateManifests = flag.Bool("update-manifests", false, "write the version of Vault into the manifests instead of comparing it")

// vaultTag matches the tag of Vault's image, in manifests and in commands to copy.
var vaultTag = regexp.MustCompile(`(\bhashicorp/vault:)[A-Za-z0-9_][A-Za-z0-9_.-]*`)

// TestManifestsHaveVaultVersion compares the manifests with the constant, or writes them. They name the
// version themselves because "kubectl apply -k" takes them as they are.
func TestManifestsHaveVaultVersion(t *testing.T) {
	const tree, version = "..", DefaultVault
	found := 0
	err := filepath.WalkDir(tree, func(path string, entry fs.DirEntry, err error) error {
		if path == "../images" || filepath.Base(path) == "testdata" { // the builder's inputs, and earlier releases
			return fs.SkipDir
		}
		if err != nil || !entry.Type().IsRegular() || filepath.Ext(path) == ".go" {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		tags := vaultTag.FindAllString(string(text), -1)
		found += len(tags)
		if *updateManifests && len(tags) > 0 {
			return os.WriteFile(path, vaultTag.ReplaceAll(text, []byte("${1}"+version)), 0o644)
		}
		for _, tag := range tags {
			if tag != "hashicorp/vault:"+version {
				t.Errorf("%s names %s, want %s: go test ./deploy/images -run ManifestsHaveVaultVersion -args -update-manifests", path, tag, version)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if found == 0 {
		t.Errorf("nothing in %s names Vault's image", tree)
	}
}

func TestKindOverlaysSelectTheVersionsThatNodesGet(t *testing.T) {
	for component, version := range map[string]string{"vault": KindVault, "ingress": TraefikVersion} {
		text, err := os.ReadFile("../" + component + "/overlays/kind/kustomization.yaml")
		if err != nil || !strings.Contains(string(text), "newTag: "+version+"}") {
			t.Errorf("the kind overlay of %s does not select %s (%v)", component, version, err)
		}
	}
}
