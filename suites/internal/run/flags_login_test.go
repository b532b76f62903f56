package run

import (
	"testing"

	"github.com/spf13/pflag"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestLoginIsReadFromTheEnvironment(t *testing.T) {
	t.Setenv("VAULTPROOF_VAULT_ROLE", "nightly")
	t.Setenv("VAULTPROOF_VAULT_AUTH", "jwt")
	t.Setenv("VAULTPROOF_VAULT_JWT_FILE", "/run/jwt")
	opts, err := NewFlags().Options(&pflag.FlagSet{})
	if err != nil {
		t.Fatal(err)
	}
	want := target.Login{Role: "nightly", Auth: "jwt", JWTFile: "/run/jwt"}
	if opts.Login != want {
		t.Errorf("the login is %+v, want %+v", opts.Login, want)
	}
}
