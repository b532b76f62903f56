package cli

import (
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/vaultproof/vaultproof/deploy/images"
)

func TestImagesList(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for args, want := range map[string]string{
		"images list": images.DefaultVaultRef + " ",
		"images list --registry registry.test/vaults": "registry.test/vaults/hashicorp/vault:" + images.KindVault + " ",
		"--registry registry.test images list":        "registry.test/chaos-mesh/chaos-daemon:",
	} {
		var out strings.Builder
		if err := Run(t.Context(), strings.Fields(args), &out, io.Discard); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: %v, and it printed %q, want %q in it", args, err, out.String(), want)
		}
	}
}

func TestInvalidImagesArguments(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for args, want := range map[string]string{
		"images push":                                 "requires exactly one registry",
		"images push a b":                             "requires exactly one registry",
		"images pull":                                 `unknown command "pull"`,
		"images list all":                             `unexpected argument "all"`,
		"images push team/vault":                      "Docker Hub",
		"images push registry.test --arch mips":       `"mips"`,
		"images push https://registry.test":           "omit the URL scheme",
		"images push registry.test --images forge":    "use auto, pull or build",
		"images --registry team list":                 "--registry: ",
		"images push registry.test --vault-version 2": "MAJOR.MINOR.PATCH",
		"images push registry.test -unknown":          "unknown",
	} {
		if err := Run(t.Context(), strings.Fields(args), io.Discard, io.Discard); ExitCode(err) == 0 || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want one sentence with %q", args, err, want)
		}
	}
}

// TestPushDoesNotOverwriteAnUnrelatedFile expects the command to fail before it pushes anything.
func TestPushDoesNotOverwriteAnUnrelatedFile(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	path := filepath.Join(t.TempDir(), "yarn.lock")
	if err := os.WriteFile(path, []byte("left: alone\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := Run(t.Context(), []string{"images", "push", "localhost:1", "--lock", path}, io.Discard, io.Discard)
	if text, readErr := os.ReadFile(path); ExitCode(err) != 2 || !strings.Contains(err.Error(), "yarn.lock") || readErr != nil || string(text) != "left: alone\n" {
		t.Errorf("%v, and the file holds %q", err, text)
	}
}

func TestPushAddsVersionsOfVaultToTheLock(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	host, lock := strings.TrimPrefix(server.URL, "http://"), filepath.Join(t.TempDir(), "images.lock")
	push := func(version string) error {
		args := "images push " + host + "/to --registry " + host + "/from --only hashicorp/vault --vault-version " + version
		return Run(t.Context(), append(strings.Fields(args), "--lock", lock), io.Discard, io.Discard)
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: "amd64"})
	if err != nil {
		t.Fatal(err)
	}
	versions := []string{"2.1.2", "2.2.2"}
	for _, version := range versions {
		source, err := name.NewTag(host + "/from/hashicorp/vault:" + version)
		if err != nil {
			t.Fatal(err)
		}
		if err := remote.Write(source, image); err != nil {
			t.Fatal(err)
		}
		if err := push(version); err != nil {
			t.Fatal(err)
		}
	}
	if err := push("2.9.9"); err == nil || !strings.Contains(err.Error(), "hashicorp/vault:2.9.9 was not pushed") {
		t.Errorf("a version that does not exist: %v", err)
	}
	text, err := os.ReadFile(lock)
	if err != nil {
		t.Fatal(err)
	}
	for _, version := range versions {
		if !strings.Contains(string(text), "hashicorp/vault:"+version) {
			t.Errorf("the lock file lacks Vault %s:\n%s", version, text)
		}
	}
	if got := strings.Count(string(text), "digest:"); got != len(versions) {
		t.Errorf("the lock file has %d images, want %d:\n%s", got, len(versions), text)
	}
}
