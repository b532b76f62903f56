package cli

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// mockContext is mockCluster for --context without --kubeconfig. Its kubeconfig is second in $KUBECONFIG. dockerCalls is
// created if the command calls Docker.
func mockContext(t *testing.T) (requests *atomic.Int32, dockerCalls string) {
	t.Helper()
	kubeconfig, requests := mockCluster(t)
	bin := t.TempDir()
	dockerCalls = filepath.Join(bin, "calls")
	writeFile(t, bin, "docker", "#!/bin/sh\necho \"$@\" >>'"+dockerCalls+"'\nexit 1\n")
	t.Setenv("PATH", bin)
	t.Setenv("KUBECONFIG", writeFile(t, bin, "other", "apiVersion: v1\nkind: Config\n")+string(os.PathListSeparator)+kubeconfig)
	return requests, dockerCalls
}

func TestGuardsRefuseWithContextAlone(t *testing.T) {
	requests, dockerCalls := mockContext(t)
	for line, want := range map[string]string{
		"certify": "choose what to test on your Vault",
		"certify --profile smoke --vault-version 2.0.1":     "--vault-version selects the Vault on the kind cluster",
		"certify --profile smoke --kubernetes-version 1.32": "--kubernetes-version selects the version of the kind cluster",
		"certify --profile smoke --cluster other":           `would use the context "staging"`,
		"upgrade run --to 2.0.4 --fault":                    "allowed only on the kind cluster",
		"remove --data":                                     "add --confirm vault",
		"up":                                                "unknown flag --context",
		"cluster-down":                                      "unknown flag --context",
		"plain-remove":                                      "unknown flag --context",
	} {
		if _, _, err := execute(t, strings.Fields(line+" --context staging")...); ExitCode(err) != exitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
	if _, err := os.Stat(dockerCalls); err == nil || requests.Load() > 0 {
		t.Errorf("Docker was called: %t; requests: %d", err == nil, requests.Load())
	}
}

// contextCommands are the commands that work on the user's cluster.
var contextCommands = []string{
	"setup nightly -n vault --revoke",
	"certify --profile smoke", "certify --profile failover --dry-run", "describe", "leakscan", "recover", "clean", "remove",
	"deploy --host vault.example.com --custody-project p --snapshots none --dry-run", "retrieve nightly",
	"migrate --config testdata/migrate/stack.yaml --keys-file testdata/migrate/init.txt --remove-audit-devices " +
		"--admin-token-file testdata/migrate/init.txt --from-snapshot " +
		"../../../bootstrap/internal/drill/testdata/86b15dfc/snapshots/vault-20270104T172751Z-56-4a0399df.snap",
	"audit", "drill", "failover --dry-run", "gate --to 2.0.4", "upgrade gate --to 2.0.4",
	"gate --check-only --to 2.0.4", "upgrade run --to 2.0.4", "upgrade watch --to 2.0.4",
}

func TestContextAloneNeverTouchesKind(t *testing.T) {
	for _, line := range contextCommands {
		t.Run(line, func(t *testing.T) {
			requests, dockerCalls := mockContext(t)
			_, _, err := execute(t, append(strings.Fields(line), "--context", "staging", "--artifacts", t.TempDir())...)
			if requests.Load() == 0 {
				t.Errorf("the cluster of the context got no request: %v", err)
			}
			if calls, err := os.ReadFile(dockerCalls); err == nil {
				t.Errorf("Docker was called:\n%s", calls)
			}
		})
	}
}

func TestUnknownContextDoesNotFallBack(t *testing.T) {
	requests, _ := mockContext(t)
	for _, line := range contextCommands {
		out, _, err := execute(t, append(strings.Fields(line), "--context", "stagign", "--artifacts", t.TempDir())...)
		if err == nil || !strings.Contains(out+err.Error(), "stagign") || requests.Load() > 0 {
			t.Errorf("%s: %v after %d requests", line, err, requests.Load())
		}
	}
}

func TestUnknownContextListsTheContextsInsteadOfAReport(t *testing.T) {
	mockContext(t)
	g, artifacts := NewWithT(t), t.TempDir()
	for _, command := range []string{"audit", "failover", "describe"} {
		out, _, err := execute(t, command, "--context", "stagign", "--artifacts", artifacts)
		g.Expect(err).To(MatchError(HaveSuffix(`"stagign": pass --context one of ["kind-ci" "prod" "staging"]`)))
		g.Expect(out).To(BeEmpty())
	}
	g.Expect(os.ReadDir(artifacts)).To(BeEmpty())

	metrics := filepath.Join(t.TempDir(), "vault.prom")
	_, _, err := execute(t, "audit", "--context", "stagign", "--artifacts", artifacts, "--metrics-file", metrics)
	g.Expect(ExitCode(err)).To(Equal(exitInfrastructure))
	g.Expect(metrics).To(BeARegularFile(), "a scheduled run must still alert")
}

func TestKubeconfigVariableAloneSelectsNothing(t *testing.T) {
	requests, _ := mockContext(t)
	for _, line := range []string{"describe", "leakscan", "recover", "remove", "deploy", "upgrade run --to 2.0.4", "certify --dry-run"} {
		if _, _, err := execute(t, strings.Fields(line)...); requests.Load() > 0 {
			t.Fatalf("%s contacted the current context (%v)", line, err)
		}
	}
}

// callFor returns the Call of a command line after its flags are read.
func callFor(t *testing.T, line string) *Call {
	t.Helper()
	c := newCall(io.Discard, io.Discard)
	root := c.commandTree()
	args, err := commandFirst(root, strings.Fields(line))
	if err != nil {
		t.Fatal(err)
	}
	cmd, flags, err := root.Find(args)
	if err == nil {
		err = cmd.ParseFlags(flags)
	}
	if err == nil {
		err = c.readFlags(cmd, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestContextAloneKeepsThePromptAndThePrintedCluster(t *testing.T) {
	mockContext(t)
	call := callFor(t, "certify --context staging --profile any --registry registry.test")
	if opts, _, err := call.plan(call.options); err != nil || opts.Yes || opts.ClusterName != "" || opts.Registry == "" {
		t.Errorf("the options are those for the kind cluster: %+v (%v)", opts, err)
	}
	if got, err := callFor(t, "upgrade run --context staging").printedKubeconfig(); err != nil || got != os.Getenv("KUBECONFIG") {
		t.Errorf("printed commands use the kubeconfig %q (%v), want %q", got, err, os.Getenv("KUBECONFIG"))
	}
}

func TestContextInHomeWithOIDC(t *testing.T) {
	isolate(t)
	token := "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, time.Now().Add(time.Hour).Unix())) + ".c2ln"
	var authenticated atomic.Bool
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		authenticated.Store(r.Header.Get("Authorization") == "Bearer "+token)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	writeFile(t, os.Getenv("HOME"), ".kube/config", fmt.Sprintf(`apiVersion: v1
kind: Config
clusters: [{name: a, cluster: {server: %[1]q, insecure-skip-tls-verify: true}}]
contexts: [{name: sso, context: {cluster: a, user: u}}]
users: [{name: u, user: {auth-provider: {name: oidc, config: {client-id: c, idp-issuer-url: %[1]q, id-token: %[2]q}}}}]
`, server.URL, token))
	for _, line := range []string{"describe", "recover", "certify --profile smoke --dry-run"} {
		authenticated.Store(false)
		if _, _, err := execute(t, strings.Fields(line+" --context sso")...); !authenticated.Load() {
			t.Errorf("%s did not send the ID token: %v", line, err)
		}
	}
}

func TestFilesAreReadBeforeTheClusterIsContacted(t *testing.T) {
	requests, _ := mockContext(t)
	dir := t.TempDir()
	broken, noToken := writeFile(t, dir, "broken.yaml", "{{"), writeFile(t, dir, "token.yaml", "tokenFile: missing\n")
	noKeys := writeFile(t, dir, "keys.yaml", "sharesFile: missing\n")
	const deploy = "deploy --host vault.example.com --custody-project p "
	for line, want := range map[string]string{
		"gate --to 2.0.4 --changes " + broken:          broken,
		"upgrade run --to 2.0.4 --accepted " + broken:  broken,
		"gate --to 2.0.4 --timeout 1m":                 "--timeout",
		"upgrade watch --to 2.0.4 --target " + noToken: "tokenFile",
		"certify --list --target " + noToken:           "tokenFile",
		"certify --profile smoke --target " + noKeys:   "sharesFile",
		"describe --target " + noToken:                 "tokenFile",
		"leakscan --target " + noKeys:                  "sharesFile",
		deploy + "--custody-ca-file missing":           "custody.caFile",
		deploy + "--digests " + broken:                 broken,
		"describe --token-from-env":                    "found no token",
		"certify --profile smoke --token-from-env":     "found no token",
		"describe --token-from-env --token-file t":     "cannot be used together",
	} {
		if _, _, err := execute(t, strings.Fields(line+" --context staging")...); err == nil || !strings.Contains(err.Error(), want) || requests.Swap(0) > 0 {
			t.Errorf("%s: %v, want %q before any request", line, err, want)
		}
	}
}

func TestTokenOnTheCommandLineIsNotEchoed(t *testing.T) {
	isolate(t)
	const token = "hvs.CAESIGm0TqbZxNvKd2rH7wYfLsAAAAAAAAAAAAAAAA"
	for _, line := range []string{
		"describe --token-from-env " + token, "describe --token-from-env=" + token, "describe --token=" + token, token,
		"certify --list --target " + token, "certify --list --accepted " + token, "certify --kubeconfig " + token,
	} {
		if out, log, err := execute(t, strings.Fields(line)...); ExitCode(err) != exitUsage || strings.Contains(out+log+err.Error(), token) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestSeveralContextsRequireOneToChangeACluster(t *testing.T) {
	onlyReads := regexp.MustCompile(`^(setup|describe|audit)\b|--dry-run|--profile audit`)
	for _, line := range append(contextCommands, "failover", "failover --yes", "deploy", "migrate", "remove --data --confirm vault",
		"certify --profile audit", "upgrade run --to 2.0.4 --dry-run") {
		t.Run(line, func(t *testing.T) {
			g := NewWithT(t)
			kubeconfig, requests := mockCluster(t)
			_, _, err := execute(t, append(strings.Fields(line), "--kubeconfig", kubeconfig, "--artifacts", t.TempDir())...)
			if onlyReads.MatchString(line) {
				g.Expect(requests.Load()).NotTo(BeZero(), "%v", err)
				return
			}
			g.Expect(err).To(MatchError(MatchRegexp(`several contexts.*add --context.*"staging"`)))
			g.Expect(ExitCode(err)).To(Equal(exitUsage))
			g.Expect(requests.Load()).To(BeZero())
		})
	}
}

func TestSeveralContextsInTheVariableStopARunOfTheLibrary(t *testing.T) {
	requests, _ := mockContext(t)
	g, opts := NewWithT(t), conformance.DefaultOptions()
	opts.Profile, opts.Yes, opts.Artifacts, opts.Out = "failover", true, t.TempDir(), io.Discard
	_, err := run.Command(t.Context(), opts, run.Clients{})
	g.Expect(err).To(MatchError(ContainSubstring("several contexts")))
	g.Expect(requests.Load()).To(BeZero())

	writeFile(t, os.Getenv("HOME"), ".kube/config", "contexts: [{name: a}, {name: b}]\n")
	t.Setenv("KUBECONFIG", "")
	g.Expect(run.RequireContext(opts)).To(Succeed(), "a pod uses its service account")
}
