package tenancy

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/base64"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/deploy/terraform/terraformtest"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const (
	provisionerToken = "hvs.CAESIMadeUpForThisTestAndNothingElse"
	reviewerToken    = "eyJhbGciOiJSUzI1NiJ9.eyJpc3MiOiJrdWJlcm5ldGVzIn0.c2lnbmF0dXJlLW9mLW5vYm9keQ"
)

// left returns a workspace that contains the given files.
func left(t *testing.T, files map[string][]byte) *runner.Workspace {
	t.Helper()
	w := terraformtest.Open(t, runner.Config{
		Module: leaky,
		Vault:  runner.Vault{Address: "https://vault.example.com", Token: func(context.Context) ([]byte, error) { return nil, nil }},
	})
	for name, content := range files {
		path := filepath.Join(w.Dir(), name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

func archive(t *testing.T, text string) []byte {
	t.Helper()
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	file, err := z.Create("tfstate")
	if err == nil {
		_, err = file.Write([]byte(text))
	}
	if err == nil {
		err = z.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestSecretsInTerraformFiles(t *testing.T) {
	search, err := canaries{}.search([]leak.Needle{{Name: "provisioner-token", Value: []byte(provisionerToken)}})
	if err != nil {
		t.Fatal(err)
	}
	clean := map[string][]byte{
		runner.StateFile: []byte(`{"version": 4, "resources": []}`), runner.PlanFile: archive(t, `{"version": 4}`),
		runner.LockFile: []byte("# lock"), runner.LogFile: []byte("== terraform plan\nNo changes."),
	}
	for name, c := range map[string]struct {
		file    string
		content []byte
		want    string
	}{
		"clean":                          {runner.LogFile, []byte("No changes."), ""},
		"token in the state":             {runner.StateFile, []byte(`{"token": "` + provisionerToken + `"}`), "module/terraform.tfstate contains provisioner-token, what looks like a Vault token"},
		"token in the backup, encoded":   {runner.StateFile + ".backup", []byte(base64.StdEncoding.EncodeToString([]byte(provisionerToken))), "module/terraform.tfstate.backup contains provisioner-token"},
		"reviewer's token in the plan":   {runner.PlanFile, archive(t, `{"token_reviewer_jwt": "`+reviewerToken+`"}`), "module/last.tfplan contains what looks like a JSON web token"},
		"child token in the log":         {runner.LogFile, []byte("X-Vault-Token: hvs.CAESISomeOtherTokenThatIsNowhere"), "commands.log contains what looks like a Vault token"},
		"key in .terraform":              {"module/.terraform/terraform.tfstate", []byte("-----BEGIN RSA PRIVATE KEY-----"), "module/.terraform/terraform.tfstate contains what looks like a private key"},
		"an example in a provider":       {runner.ProvidersDir + "/registry/provider", []byte("such as " + reviewerToken), ""},
		"the token in a provider's file": {runner.ProvidersDir + "/registry/provider", []byte(provisionerToken), "contains provisioner-token"},
	} {
		files := map[string][]byte{}
		maps.Copy(files, clean)
		files[c.file] = c.content
		seen, err := search.workspace(left(t, files))
		if err == nil {
			err = seen.complete(runner.StateFile, runner.PlanFile, runner.LockFile, runner.LogFile)
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		err = matchResult(seen, containNoSecrets(tenancy.NewTenant("a")))
		testutil.WantError(t, name, err, c.want)
		if err != nil && (strings.Contains(err.Error(), provisionerToken) || strings.Contains(err.Error(), reviewerToken)) {
			t.Errorf("%s: the secret is in the message", name)
		}
	}
	delete(clean, runner.PlanFile)
	seen, err := search.workspace(left(t, clean))
	if err != nil {
		t.Fatal(err)
	}
	if err := seen.complete(runner.StateFile, runner.PlanFile); err == nil || !strings.Contains(err.Error(), "cannot search module/last.tfplan") {
		t.Errorf("without a plan to search: %v", err)
	}
}

func TestMissedCanaryIsReported(t *testing.T) {
	c := newCanaries()
	search, err := c.search(nil)
	if err != nil {
		t.Fatal(err)
	}
	all := c["a Vault token"] + " " + c["a JSON web token"] + " " + c["an unseal key"]
	files := map[string][]byte{runner.StateFile: []byte(all), runner.PlanFile: archive(t, all), runner.LogFile: []byte(all)}
	seen, err := search.workspace(left(t, files))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.found(seen); err != nil {
		t.Errorf("all is there: %v", err)
	}
	files[runner.PlanFile] = archive(t, c["a Vault token"]+" "+c["a JSON web token"])
	if seen, err = search.workspace(left(t, files)); err != nil {
		t.Fatal(err)
	}
	if err := c.found(seen); err == nil || !strings.Contains(err.Error(), "missed an unseal key") {
		t.Errorf("with one missing: %v", err)
	}
}

// This test uses a real Terraform and a mock Vault without data.
func TestTheControlLeaks(t *testing.T) {
	vault := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"data": {}}`) }))
	t.Cleanup(vault.Close)
	w := terraformtest.Open(t, runner.Config{
		Tool: terraformtest.Tool(t), Module: leaky, Variables: map[string]any{"canaries": map[string]string{}},
		Vault: runner.Vault{Address: vault.URL, Token: func(context.Context) ([]byte, error) { return []byte("none"), nil }},
	})
	c := newCanaries()
	search, err := c.search(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.control(t.Context(), w, search); err != nil {
		t.Error(err)
	}
}
