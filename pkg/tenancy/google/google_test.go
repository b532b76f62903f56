package google

import (
	"bytes"
	"net/http"
	"regexp"
	"strings"
	"testing"

	modules "github.com/vaultproof/vaultproof/deploy/terraform"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// The role under test must match the one that the module writes.
func TestRoleMatchesTheModule(t *testing.T) {
	files, err := modules.Module(modules.Admin)
	if err != nil {
		t.Fatal(err)
	}
	var text bytes.Buffer
	for _, name := range []string{"main.tf", "variables.tf"} {
		file, err := files.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := text.ReadFrom(file); err != nil {
			t.Fatal(err)
		}
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{
		`type\s+= "iam"`, `allow_gce_inference\s+= false`, `add_group_aliases\s+= false`, `token_no_default_policy\s+= true`,
		`token_type\s+= "service"`, `iam_alias\s+= "unique_id"`, `default\s+= 300\b`, `default\s+= \["admin"\]`, `max_jwt_exp\s+= var.max_jwt_exp`,
	} {
		if !regexp.MustCompile(want).Match(text.Bytes()) {
			t.Errorf("module admin no longer contains %s: update the role under test", want)
		}
	}
	if got := role("a"); got["max_jwt_exp"] != 300 {
		t.Errorf("the role is %v, want the module's values", got)
	}
}

func TestJudgeDetectsWrongLogins(t *testing.T) {
	good := func() Trial {
		return Trial{Version: "v", Logins: []Login{
			{What: "an admin", Verdict: admit, Status: http.StatusOK, Policies: []string{"admin"}},
			{What: "an outsider", Verdict: refuse, Status: http.StatusBadRequest, Reason: "no"},
			{What: "an admin for nobody", Verdict: show, Status: http.StatusOK, Policies: []string{"admin"}},
		}}
	}
	if err := good().Judge(); err != nil {
		t.Errorf("a correct trial: %v", err)
	}
	for want, mutate := range map[string]func(*Trial){
		"an outsider got a token": func(b *Trial) { b.Logins[1].Status = http.StatusOK },
		"an admin got status":     func(b *Trial) { b.Logins[0].Status = http.StatusForbidden },
		"want only admin":         func(b *Trial) { b.Logins[0].Policies = []string{"admin", "default"} },
		"did not respond":         func(b *Trial) { b.Logins[1].Status = 0 },
		"prove nothing":           func(b *Trial) { b.Logins = b.Logins[1:] },
		"no verdict got":          func(b *Trial) { b.Logins[2].What, b.Logins[2].Verdict = "no verdict", "" },
	} {
		broken := good()
		mutate(&broken)
		if err := broken.Judge(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// TestAdmins uses the auth method of a real Vault.
func TestAdmins(t *testing.T) {
	binary := testprogram.Vault(t)
	trial, err := Admins(t.Context(), binary, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var table bytes.Buffer
	if err := trial.Table(&table); err != nil {
		t.Fatal(err)
	}
	t.Log("\n" + table.String())
	if err := trial.Judge(); err != nil {
		t.Error(err)
	}
	if len(trial.Logins) != len(testAccounts{admin: &account{}, left: &account{}, unauthorized: &account{}}.loginCases()) {
		t.Errorf("%d logins were tried", len(trial.Logins))
	}
}
