package testprogram

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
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

func TestLookup(t *testing.T) {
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
		"missing":                  {Vault, nil, "skip: vault is missing: run `make test`"},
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
			r := &recorder{TB: t}
			var done sync.WaitGroup
			done.Go(func() { r.outcome = c.lookup(r) })
			done.Wait()
			if !strings.HasPrefix(r.outcome, c.want) {
				t.Errorf("got %q, want %q", r.outcome, c.want)
			}
		})
	}
}
