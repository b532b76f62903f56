package nightly

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

var (
	// loginSteps matches the commands that enable an auth method and write its role, in a page or in a comment.
	loginSteps = regexp.MustCompile(`(?s)vault auth enable .*?\n(?:#\n|[^# ]| *` + "```)")
	issuerURL  = regexp.MustCompile(`https://\S+`)
	rolePath   = regexp.MustCompile(`(auth/\S+)/role/(\S+)`)
)

// stepsIn returns the login steps of a file. Every URL is replaced, so that Vault contacts only the test's server.
func stepsIn(t *testing.T, file, url string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, file))
	testutil.Must(t, err)
	steps := loginSteps.FindString(string(text))
	if steps == "" {
		t.Fatalf("%s enables no auth method", file)
	}
	steps = issuerURL.ReplaceAllString(steps[:strings.LastIndex(steps, "\n")], url)
	return strings.NewReplacer("\n#", "\n", "REPOSITORY_ID", "42", "OWNER/NAME", "acme/vault").Replace(steps)
}

// paste runs commands as a terminal does, which continues after an error. The last one must succeed.
func paste(t *testing.T, vault *testvault.Vault, host *testvault.Host, commands string) {
	t.Helper()
	shell := exec.CommandContext(t.Context(), testprogram.System(t, "bash"), "-c", "vault() { \"$BINARY\" \"$@\"; }\n"+commands)
	shell.Env = []string{
		"BINARY=" + vault.Binary, "HOME=" + host.Dir,
		"VAULT_ADDR=" + vault.URL(), "VAULT_CACERT=" + host.Path("ca.crt"), "VAULT_TOKEN=" + vault.Keys.RootToken,
	}
	out, err := shell.CombinedOutput()
	NewWithT(t).Expect(err).NotTo(HaveOccurred(), "%s\n%s", commands, out)
}

type claims = map[string]any

// startIssuer serves OIDC discovery, and returns its URL and a function that signs a job's JWT.
func startIssuer(t *testing.T) (url string, sign func(claims) string) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	testutil.Must(t, err)
	keys, err := json.Marshal([]jose.JSONWebKey{{Key: key.Public()}})
	testutil.Must(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"issuer": %[1]q, "jwks_uri": %[1]q, "keys": %s}`, "http://"+r.Host, keys)
	}))
	t.Cleanup(server.Close)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: key}, nil)
	testutil.Must(t, err)
	return server.URL, func(job claims) string {
		all := claims{"iss": server.URL, "aud": "vaultproof", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}
		maps.Copy(all, job)
		signed, err := jwt.Signed(signer).Claims(all).Serialize()
		testutil.Must(t, err)
		return signed
	}
}

func TestLoginStepsWorkAndKeepExistingAuthMethods(t *testing.T) {
	host := testvault.NewHost(t)
	server := host.Server("vault")
	server.Configure("")
	server.Start()
	vault := server.Initialize()
	admin := vault.Root()
	ours, sign := startIssuer(t)
	theirs, _ := startIssuer(t)
	paste(t, vault, host, "set -e; vault auth enable jwt; vault write auth/jwt/config default_role=app oidc_discovery_url="+theirs+
		"; vault auth enable kubernetes; vault write auth/kubernetes/config kubernetes_ca_cert=@$VAULT_CACERT kubernetes_host="+theirs)
	configOf := func(mount string) map[string]any {
		config, err := admin.Logical().Read(mount + "/config")
		testutil.Must(t, err)
		return config.Data
	}
	existing := map[string]map[string]any{"auth/jwt": configOf("auth/jwt"), "auth/kubernetes": configOf("auth/kubernetes")}

	// GitHub adds the IDs to the subject for repositories that were created or renamed since July 2026.
	const oldName, newName, main = "acme/vault", "acme@7/vault@42", "refs/heads/main"
	github := func(name, id, claim, value string) claims {
		return claims{"sub": "repo:" + name + ":" + claim + ":" + value, "repository_id": id, claim: value}
	}
	for file, c := range map[string]struct{ accepted, rejected []claims }{
		"suites/docs/ci.md": {}, // the end-to-end test of the CronJob logs in with Kubernetes auth
		"suites/UPGRADE.md": {
			accepted: []claims{github(oldName, "42", "environment", "staging"), github(newName, "42", "environment", "staging")},
			rejected: []claims{github(oldName, "43", "environment", "staging"), github(oldName, "42", "ref", main)},
		},
		"deploy/nightly/pipelines/github-own-vault.yaml": {
			accepted: []claims{github(oldName, "42", "ref", main), github(newName, "42", "ref", main)},
			rejected: []claims{github(oldName, "43", "ref", main), github(oldName, "42", "ref", "refs/heads/topic")},
		},
		"deploy/nightly/pipelines/gitlab-own-vault.yaml": {
			accepted: []claims{{"sub": "project_path:GROUP/PROJECT:ref_type:branch:ref:main"}},
			rejected: []claims{{"sub": "project_path:GROUP/PROJECT:ref_type:branch:ref:topic"}},
		},
	} {
		g, steps := NewWithT(t), stepsIn(t, file, ours)
		if len(c.accepted) == 0 { // these steps only enable a method, which Vault must refuse
			steps = "! { " + steps + "; }"
		}
		paste(t, vault, host, steps)
		for mount, config := range existing {
			g.Expect(configOf(mount)).To(Equal(config), "%s changed %s", file, mount)
		}

		if len(c.accepted) == 0 {
			continue
		}
		path := rolePath.FindStringSubmatch(steps)
		mount, role := path[1], path[2]
		logIn := func(job claims) error {
			_, err := vault.Client("").Logical().Write(mount+"/login", map[string]any{"role": role, "jwt": sign(job)})
			return err
		}
		for _, job := range c.accepted {
			g.Expect(logIn(job)).To(Succeed(), file)
		}
		for _, job := range c.rejected {
			g.Expect(logIn(job)).To(MatchError(ContainSubstring("claim")), file)
		}

		if existing[mount] == nil {
			first := configOf(mount)
			paste(t, vault, host, stepsIn(t, file, theirs))
			g.Expect(configOf(mount)).To(Equal(first), "repeating the steps of %s changed %s", file, mount)
			g.Expect(admin.Sys().DisableAuth(strings.TrimPrefix(mount, "auth/"))).To(Succeed())
		}
	}
}
