package testprogram

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// recorder records how a lookup ends a test.
type recorder struct {
	testing.TB
	outcome string
}

func (r *recorder) end(outcome string) {
	r.outcome = outcome
	runtime.Goexit()
}

func (r *recorder) Skip(args ...any)  { r.end("skip: " + fmt.Sprint(args...)) }
func (r *recorder) Fatal(args ...any) { r.end("fail: " + fmt.Sprint(args...)) }

func (r *recorder) Fatalf(format string, args ...any) { r.Fatal(fmt.Sprintf(format, args...)) }

// end runs a lookup, and returns its result or how it ended the test.
func end(t *testing.T, lookup func(testing.TB) string) string {
	r := &recorder{TB: t}
	var done sync.WaitGroup
	done.Go(func() { r.outcome = lookup(r) })
	done.Wait()
	return r.outcome
}

func setShort(t *testing.T, short bool) {
	before := strconv.FormatBool(testing.Short())
	t.Cleanup(func() { _ = flag.Set("test.short", before) })
	err := flag.Set("test.short", strconv.FormatBool(short))
	if err != nil {
		t.Fatal(err)
	}
}

func TestUnitTestsStartNoRealProgram(t *testing.T) {
	setShort(t, true)
	t.Setenv("CI", "true")
	build := func(t testing.TB) string { return Build(t, ".") }
	for i, lookup := range []func(testing.TB) string{Vault, Terraform, Traefik, ProviderMirror, Browser, PostgreSQL, build} {
		got := end(t, lookup)
		if !strings.HasPrefix(got, "skip: integration test") {
			t.Errorf("lookup %d: got %q, want a skip", i, got)
		}
	}
}

func TestLookup(t *testing.T) {
	setShort(t, false)
	installed := t.TempDir()
	for _, name := range []string{"vault", "other-vault", "tofu", "chromium"} {
		if err := os.WriteFile(filepath.Join(installed, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	nft := func(t testing.TB) string { return System(t, "nft") }
	type env = map[string]string
	for name, c := range map[string]struct {
		lookup func(testing.TB) string
		env    env
		want   string // the start of the result
	}{
		"on the PATH":              {Vault, env{"PATH": installed}, installed + "/vault"},
		"the variable wins":        {Vault, env{"PATH": installed, "VAULT_BINARY": "other-vault"}, installed + "/other-vault"},
		"invalid variable":         {Vault, env{"PATH": installed, "VAULT_BINARY": "absent"}, "fail: VAULT_BINARY names no executable"},
		"missing":                  {Vault, nil, "skip: vault is missing: run `make integration`"},
		"missing with CI=false":    {Vault, env{"CI": "false"}, "skip: vault is missing"},
		"missing in CI":            {Vault, env{"CI": "true"}, "fail: vault is missing"},
		"OpenTofu":                 {Terraform, env{"PATH": installed}, installed + "/tofu"},
		"Terraform by variable":    {Terraform, env{"TERRAFORM_BINARY": installed + "/tofu"}, installed + "/tofu"},
		"Traefik by variable":      {Traefik, env{"TRAEFIK_BINARY": installed + "/tofu"}, installed + "/tofu"},
		"mirror":                   {ProviderMirror, env{"TERRAFORM_MIRROR": installed}, installed},
		"mirror is a file":         {ProviderMirror, env{"TERRAFORM_MIRROR": installed + "/tofu"}, "fail: TERRAFORM_MIRROR="},
		"mirror is missing in CI":  {ProviderMirror, env{"CI": "true"}, "fail: terraform-provider-vault is missing"},
		"browser":                  {Browser, env{"PATH": installed}, installed + "/chromium"},
		"browser is missing in CI": {Browser, env{"CI": "true"}, "fail: chromium is missing"},
		"nft is missing":           {nft, nil, "skip: nft is missing"},
		"nft is missing in CI":     {nft, env{"CI": "1"}, "fail: nft is missing"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, variable := range []string{"PATH", "HOME", "XDG_CACHE_HOME", "CI", VaultEnv, TerraformEnv, MirrorEnv, TraefikEnv} {
				t.Setenv(variable, c.env[variable])
			}
			got := end(t, c.lookup)
			if !strings.HasPrefix(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
