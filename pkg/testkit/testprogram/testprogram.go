// Package testprogram finds the external programs that tests run. A missing program fails the test in
// CI (CI=true) and skips it elsewhere. A test that needs more than a system tool is an [Integration] test.
// Not intended for use outside vaultproof.
//
// It is below deploy/ and imports only the standard library, so that the tests of every folder can use it.
package testprogram

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// The environment variables that name a program. `make integration` sets those that are empty.
// The lookups spell out the names, because the compatibility test searches the sources for them.
const (
	VaultEnv     = "VAULT_BINARY"
	OldVaultEnv  = "OLD_VAULT_BINARY"
	TerraformEnv = "TERRAFORM_BINARY"
	MirrorEnv    = "TERRAFORM_MIRROR"
	TraefikEnv   = "TRAEFIK_BINARY"

	GoogleMirrorEnv = "TERRAFORM_GOOGLE_MIRROR"
	ActionlintEnv   = "ACTIONLINT_BINARY"
	SeaweedFSEnv    = "SEAWEEDFS_BINARY"
)

// Integration skips a test under -short, as `make test` runs them. It is for tests that start a real program, sweep
// thousands of cases or build the repository.
func Integration(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("integration test: run `make integration`")
	}
}

// Vault returns the path of Vault.
func Vault(t testing.TB) string {
	t.Helper()
	names := []string{"vault"}
	if cache, err := os.UserCacheDir(); err == nil {
		names = append(names, filepath.Join(cache, "vaultproof", "bin", "vault"))
	}
	return supplied(t, VaultEnv, os.Getenv("VAULT_BINARY"), names...)
}

// OldVault returns the path of a Vault 1.21.4 to upgrade from, or "" if OLD_VAULT_BINARY is not set.
func OldVault(t testing.TB) string {
	t.Helper()
	value := os.Getenv("OLD_VAULT_BINARY")
	if value == "" {
		return ""
	}
	return supplied(t, OldVaultEnv, value)
}

// Terraform returns the path of Terraform or OpenTofu.
func Terraform(t testing.TB) string {
	t.Helper()
	return supplied(t, TerraformEnv, os.Getenv("TERRAFORM_BINARY"), "terraform", "tofu")
}

// Traefik returns the path of Traefik.
func Traefik(t testing.TB) string {
	t.Helper()
	return supplied(t, TraefikEnv, os.Getenv("TRAEFIK_BINARY"), "traefik")
}

// Actionlint returns the path of the linter for GitHub workflows.
func Actionlint(t testing.TB) string {
	t.Helper()
	return supplied(t, ActionlintEnv, os.Getenv("ACTIONLINT_BINARY"), "actionlint")
}

// SeaweedFS returns the path of an S3 server.
func SeaweedFS(t testing.TB) string {
	t.Helper()
	return supplied(t, SeaweedFSEnv, os.Getenv("SEAWEEDFS_BINARY"), "weed")
}

// Pushgateway returns the path of the Prometheus Pushgateway.
func Pushgateway(t testing.TB) string {
	t.Helper()
	Integration(t)
	path := first(t, "prometheus-pushgateway", "pushgateway")
	if path == "" {
		missing(t, "the Pushgateway", "install the package prometheus-pushgateway")
	}
	return path
}

// Promtool returns the path of Prometheus' command-line tool.
func Promtool(t testing.TB) string {
	t.Helper()
	Integration(t)
	path := first(t, "promtool")
	if path == "" {
		missing(t, "promtool", "install the package prometheus")
	}
	return path
}

// ProviderMirror returns a filesystem mirror with terraform-provider-vault. Tests never query a registry.
func ProviderMirror(t testing.TB) string {
	t.Helper()
	return suppliedMirror(t, MirrorEnv, os.Getenv("TERRAFORM_MIRROR"), "terraform-provider-vault")
}

// GoogleMirror returns a filesystem mirror with terraform-provider-google.
func GoogleMirror(t testing.TB) string {
	t.Helper()
	return suppliedMirror(t, GoogleMirrorEnv, os.Getenv("TERRAFORM_GOOGLE_MIRROR"), "terraform-provider-google")
}

func suppliedMirror(t testing.TB, variable, mirror, provider string) string {
	t.Helper()
	Integration(t)
	if mirror == "" {
		missing(t, provider, "run `make integration`, or set "+variable+" to a filesystem mirror")
	}
	if info, err := os.Stat(mirror); err != nil || !info.IsDir() {
		t.Fatalf("%s=%s is not a directory: correct or unset the variable", variable, mirror)
	}
	return absolute(t, mirror)
}

// Browser returns the path of Chrome or Chromium.
func Browser(t testing.TB) string {
	t.Helper()
	Integration(t)
	path := first(t, "google-chrome", "chromium")
	// A snap has a /tmp of its own, so it cannot open the files of a test.
	if path == "" || strings.HasPrefix(path, "/snap/") {
		missing(t, "chromium", "install Debian's package chromium, or Google Chrome")
	}
	return path
}

// PostgreSQL returns the directory with initdb, postgres and psql.
func PostgreSQL(t testing.TB) string {
	t.Helper()
	Integration(t)
	// Debian keeps the server's programs off the PATH. The pattern is valid.
	debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	initdb, err := filepath.EvalSymlinks(first(t, append(debian, "initdb")...))
	if err != nil || !filepath.IsAbs(initdb) {
		missing(t, "PostgreSQL", "install the package postgresql")
	}
	return filepath.Dir(initdb)
}

// System returns the path of a program that the operating system supplies, such as bash or nft.
func System(t testing.TB, name string) string {
	t.Helper()
	path := first(t, name)
	if path == "" {
		missing(t, name, "install it, or add it to the PATH")
	}
	return path
}

// supplied returns the program that a variable names, or else the first of names. An invalid variable
// always fails the test, because the user expects it to run.
func supplied(t testing.TB, variable, value string, names ...string) string {
	t.Helper()
	Integration(t)
	if value != "" {
		path, err := exec.LookPath(value)
		if err != nil {
			t.Fatalf("%s names no executable (%v): correct or unset the variable", variable, err)
		}
		return absolute(t, path)
	}
	path := first(t, names...)
	if path == "" {
		missing(t, names[0], "run `make integration`, add it to the PATH, or set "+variable)
	}
	return path
}

// first returns the first of the programs that is installed, or "".
func first(t testing.TB, names ...string) string {
	t.Helper()
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return absolute(t, path)
		}
	}
	return ""
}

// absolute is needed because tests run programs in other directories.
func absolute(t testing.TB, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	must(t, err)
	return path
}

// must is testutil.Must, whose package needs more than the standard library.
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// missing ends the test.
func missing(t testing.TB, program, remediation string) {
	t.Helper()
	message := fmt.Sprintf("%s is missing: %s", program, remediation)
	if ci, _ := strconv.ParseBool(os.Getenv("CI")); ci {
		t.Fatal(message + " (with CI=true, a missing program fails the test)")
	}
	t.Skip(message)
}
