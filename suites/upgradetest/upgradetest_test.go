package upgradetest

import (
	"context"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

func TestInvalidOptions(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for want, opts := range map[string]Options{
		"set Options.To":           {Kubeconfig: missing},
		"require AllowSealAccess":  {To: "2.0.4", Kubeconfig: missing, SealSecret: "kms"},
		"routable IP address":      {To: "2.0.4", Kubeconfig: missing, AllowSealAccess: true, SealAddresses: []netip.Addr{{}}},
		"which CheckOnly omits":    {To: "2.0.4", Kubeconfig: missing, CheckOnly: true, Test: func(context.Context, *api.Client) error { return nil }},
		"set Options.Context":      {To: "2.0.4"},
		missing + "-accepted":      {To: "2.0.4", Kubeconfig: missing, Accepted: missing + "-accepted"},
		missing + "-changes":       {To: "2.0.4", Kubeconfig: missing, Changes: missing + "-changes"},
		missing + "-target":        {To: "2.0.4", Kubeconfig: missing, TargetFile: missing + "-target"},
		"cannot read --token-file": {To: "2.0.4", Kubeconfig: missing, TokenFile: missing + "-token"},
		"kubeconfig " + missing:    {To: "2.0.4", Kubeconfig: missing},
	} {
		if answer, err := opts.run(t.Context(), io.Discard, t.Deadline); answer != CannotTell || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %q and %v, want an error with %q", answer, err, want)
		}
	}
}

func TestInvalidDrillOptions(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for want, opts := range map[string]DrillOptions{
		"set Options.Context":   {},
		"no standard input":     {Kubeconfig: missing, Backup: "-"},
		missing + ".snap":       {Kubeconfig: missing, Backup: missing + ".snap"},
		"cannot read KeysFile":  {Kubeconfig: missing, KeysFile: missing},
		"kubeconfig " + missing: {Kubeconfig: missing},
	} {
		_, err := opts.run(t.Context(), io.Discard, time.Hour)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestRunFailsTheTest(t *testing.T) {
	const inner = "UPGRADETEST_INNER"
	if os.Getenv(inner) != "" {
		t.Logf("answer: %s", Run(t, Options{}))
		return
	}
	test := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	test.Env = append(os.Environ(), inner+"=1")
	if out, err := test.CombinedOutput(); err == nil || !strings.Contains(string(out), "answer: cannot tell") {
		t.Errorf("Run must fail the test and return (%v):\n%s", err, out)
	}
}

func TestRehearsalEndsBeforeTheTest(t *testing.T) {
	if got := rehearsalTimeout(time.Now().Add(10*time.Minute), true); got > 9*time.Minute || got < 8*time.Minute {
		t.Errorf("with 10 minutes left, the timeout is %s", got)
	}
	if got := rehearsalTimeout(time.Time{}, false); got != 30*time.Minute {
		t.Errorf("without a deadline, the timeout is %s", got)
	}
}

func TestOwnTestReachesOnlyTheCopy(t *testing.T) {
	original := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the user's Vault got a request") }))
	defer original.Close()
	for _, variable := range []string{"VAULT_ADDR", "VAULT_AGENT_ADDR", "VAULT_PROXY_ADDR"} {
		t.Setenv(variable, original.URL)
	}
	t.Setenv("VAULT_TOKEN", "original")
	copied := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, `{"data": {"token": "`+r.Header.Get("X-Vault-Token")+`"}}`)
	}))
	defer copied.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: copied.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}

	var got *api.Secret
	opts := Options{Test: func(ctx context.Context, client *api.Client) (err error) {
		got, err = client.Logical().ReadWithContext(ctx, "secret/app")
		return err
	}}
	if err := opts.copyTest()(t.Context(), vaultcopy.Copy{Address: copied.URL, Token: "copy", CACert: ca}); err != nil {
		t.Fatal(err)
	}
	if got.Data["token"] != "copy" {
		t.Errorf("the copy got the token %q", got.Data["token"])
	}
}
