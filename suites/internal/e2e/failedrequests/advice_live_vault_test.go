package failedrequests

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

type values = map[string]any

// liveVault is a real Vault behind the pods of the fake cluster.
type liveVault struct {
	*testvault.Vault
	host *testvault.Host
	// admin runs the commands. auditor is the token that the manual has the user create.
	admin   *api.Client
	auditor string
	// ran has the commands that have succeeded.
	ran []string
	// unaffected has the checks that sent no request to this Vault, and therefore need not run again.
	unaffected map[string]bool
	// clusterCA is the CA of the fake API server.
	clusterCA string
}

const (
	adminPolicy = `path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }`
	appPolicy   = `path "pki/issue/app" { capabilities = ["update"] }
path "secret/app" { capabilities = ["read"] }`
	reviewedAccount = `{"status": {"authenticated": true, "user": {"username": "system:serviceaccount:vault:web", "uid": "1"}}}`
)

func startLiveVault(t *testing.T) *liveVault {
	host := testvault.NewHost(t)
	server := host.Server("vault-0")
	server.Plaintext = true
	server.Configure("raw_storage_endpoint = true")
	server.Start()
	v := &liveVault{Vault: server.Initialize(), host: host, unaffected: map[string]bool{}, clusterCA: newCA()}
	testutil.Must(t, os.Symlink(must(filepath.Abs(v.Binary)), host.Path("vault")))

	v.admin = v.Root()
	v.write(t, "sys/policies/acl/vaultproof-audit", values{"policy": audit.Policy})
	create := regexp.MustCompile(`(?m)^vault token create .*`).Find(must(os.ReadFile("../../../docs/audit.md")))
	v.shell(t, string(create))
	v.auditor = strings.TrimSpace(string(must(os.ReadFile(host.Path("audit.token")))))
	v.write(t, "sys/policies/acl/admin", values{"policy": adminPolicy})
	v.admin = v.Client(v.write(t, "auth/token/create-orphan", values{"policies": "admin", "period": "700h"}).Auth.ClientToken)
	testutil.Must(t, v.Root().Auth().Token().RevokeSelf(""))
	NewWithT(t).Expect(v.Alive(v.auditor)).To(BeTrue(), "the audit's token must outlive the root token that created it")

	v.write(t, "sys/policies/acl/app", values{"policy": appPolicy})
	v.write(t, "sys/mounts/secret", values{"type": "kv"})
	v.write(t, "secret/app", values{"password": "hunter2"})
	v.write(t, "sys/mounts/pki", values{"type": "pki", "config": values{"max_lease_ttl": "87600h"}})
	v.write(t, "pki/root/generate/internal", values{"common_name": "CA", "key_type": "ec", "ttl": "87600h"})
	v.write(t, "pki/roles/app", values{"allow_any_name": true, "key_type": "ec", "ttl": "1h", "generate_lease": true})

	reviews := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, reviewedAccount) }))
	t.Cleanup(reviews.Close)
	v.write(t, "sys/auth/apps", values{"type": "kubernetes"})
	v.write(t, "auth/apps/config", values{"kubernetes_host": reviews.URL, "kubernetes_ca_cert": newCA(), "disable_local_ca_jwt": true})
	v.write(t, "auth/apps/role/web", boundRole("web", "vault", "app"))
	return v
}

func newCA() string { return string(certificatePEM(issue(nil, 3650*day))) }

func boundRole(account, namespace, policy string) values {
	return values{"bound_service_account_names": account, "bound_service_account_namespaces": namespace, "token_policies": policy}
}

func (v *liveVault) write(t *testing.T, path string, body values) *api.Secret {
	t.Helper()
	secret, err := v.admin.Logical().Write(path, body)
	testutil.Must(t, err)
	return secret
}

// shell runs a command as the administrator.
func (v *liveVault) shell(t *testing.T, command string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/bin/sh", "-ec", "sleep() { :; }\n"+command)
	cmd.Dir = v.host.Dir
	cmd.Env = []string{"PATH=" + cmd.Dir, "HOME=" + cmd.Dir, "VAULT_ADDR=" + v.Address, "VAULT_TOKEN=" + v.admin.Token()}
	output, err := cmd.CombinedOutput()
	NewWithT(t).Expect(err).NotTo(HaveOccurred(), "%s\n%s", command, output)
}

func (v *liveVault) generateRoot(t *testing.T) *api.Client {
	keys := func(_ context.Context, n int) (all [][]byte, _ error) {
		for _, key := range v.Keys.KeysB64[:n] {
			all = append(all, []byte(key))
		}
		return all, nil
	}
	token, err := ceremony.Root(t.Context(), v.Client(""), keys, []byte(v.admin.Token()))
	testutil.Must(t, err)
	return v.Client(string(token))
}

// accountToken returns a token of the service account vault/web, which the fake TokenReview API accepts.
func accountToken() string {
	part := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	const claims = `{"kubernetes.io":{"namespace":"vault","serviceaccount":{"name":"web","uid":"1"}}}`
	return part(`{"alg":"RS256"}`) + "." + part(claims) + "." + part("signature")
}

func (v *liveVault) logIn(t *testing.T) string {
	secret, err := v.Client("").Logical().Write("auth/apps/login", values{"role": "web", "jwt": accountToken()})
	testutil.Must(t, err)
	return secret.Auth.ClientToken
}

// client is an application with a token and a lease.
type client struct{ token, lease string }

func (v *liveVault) newClient(t *testing.T, token string) client {
	secret, err := v.Client(token).Logical().Write("pki/issue/app", values{"common_name": "app"})
	testutil.Must(t, err)
	return client{token, secret.LeaseID}
}

// works reports whether a client can read its secret and still has its lease.
func (v *liveVault) works(c client) bool {
	_, readErr := v.Client(c.token).Logical().Read("secret/app")
	lease, err := v.admin.Sys().Lookup(c.lease)
	return readErr == nil && err == nil && must(lease.Data["ttl"].(json.Number).Int64()) > 0
}

// liveCluster forwards the requests for Vault's data to a real Vault. The fake pods still describe themselves.
type liveCluster struct {
	*cluster
	address   string
	forwarded *atomic.Bool
}

// DialPod implements portforward.PodDialer.
func (c liveCluster) DialPod(ctx context.Context, inNamespace, name string, port int) (net.Conn, error) {
	p := c.pod(name)
	if p == nil || port != target.VaultPort {
		return c.cluster.DialPod(ctx, inNamespace, name, port)
	}
	return c.connect(func(conn net.Conn) {
		c.serveHTTP(tls.Server(conn, p.listener), name, func(r *http.Request, body []byte) (int, string) {
			path := strings.TrimPrefix(r.URL.Path, "/v1/")
			ofPods := []string{sanitized, raftServers, autopilot, "sys/ha-status", "sys/metrics"}
			if r.Header.Get("X-Vault-Token") != "" && c.status(p, path) == "" && !slices.Contains(ofPods, path) {
				return c.forward(r, body)
			}
			if r.Header.Get("X-Vault-Token") != "" {
				r.Header.Set("X-Vault-Token", adminToken)
			}
			return c.vault(p)(r, body)
		})
	})
}

// forward leaves no connection open, which would stop the simulated clock.
func (c liveCluster) forward(r *http.Request, body []byte) (int, string) {
	c.forwarded.Store(true)
	request := must(http.NewRequest(r.Method, c.address+r.URL.RequestURI(), bytes.NewReader(body)))
	request.Header.Set("X-Vault-Token", r.Header.Get("X-Vault-Token"))
	response := must((&http.Transport{DisableKeepAlives: true}).RoundTrip(request))
	defer response.Body.Close()
	return response.StatusCode, string(must(io.ReadAll(response.Body)))
}

// printed is a finding or a warning.
type printed struct {
	// id is the check, the cause and, if that is unnamed, the message.
	id                     string
	message, fix, commands string
}

// evaluate runs the checks of an audit and one more, and returns what they print.
func (s *scene) evaluate(reporter string) (all []printed) {
	servers, _, err := s.Raft(s.admin.Token())
	testutil.Must(s.t, err)
	now := time.Now().Add(s.ahead)
	inBubble(s.t, func(t *testing.T) {
		time.Sleep(time.Until(now))
		d := healthy(t)
		d.replace(strconv.Quote(string(certificatePEM(d.ca))), strconv.Quote(s.clusterCA))
		for _, name := range slices.DeleteFunc(servers, func(name string) bool { return d.pods[0].name == name }) {
			d.replaceData(raftServers, "[", fmt.Sprintf(`[{"node_id":%q,"voter":false,"address":"%[1]s.vault-internal:8201"},`, name))
		}
		s.inCluster(d)
		c := liveCluster{d.start(), s.Address, new(atomic.Bool)}
		config := c.config()
		config.Transport = c
		options := target.Options{TokenFile: filepath.Join(t.TempDir(), "token"), RefuseWrites: d.keyStore == nil}
		testutil.WriteFile(t, options.TokenFile, s.token)
		vault := must(target.Find(t.Context(), config, options))
		ids := []string{reporter}
		if d.keyStore != nil {
			vault.Custody, vault.CustodyPrefix = keyStore{cluster: c.cluster}, "vault"
		} else {
			ids = append(ids, must(runner.Selected(conformance.Options{Profile: "audit"}))...)
		}
		evaluator := must(runner.NewEvaluator(t.Context(), vault, conformance.Options{}, runner.Clients{}))
		for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
			if s.unaffected[id] && id != reporter {
				continue
			}
			c.forwarded.Store(false)
			result := must(evaluator.Evaluate(t.Context(), id))
			NewWithT(t).Expect(result.Status).NotTo(Equal(report.Inconclusive), "%s: %s", id, result.Reason)
			s.unaffected[id] = !c.forwarded.Load()
			all = append(all, printedBy(result)...)
		}
	})
	return all
}

func printedBy(c report.Check) (all []printed) {
	add := func(cause, message string, advice *report.Advice) {
		usual := conformance.Registered().Lookup(c.ID).Check.Remediation
		if advice == nil || advice.Fix == "" {
			advice = &report.Advice{Fix: usual.Fix, Change: usual.Example}
		}
		if cause == "" || cause == report.OtherCause {
			cause = regexp.MustCompile(`\d`).ReplaceAllString(message, "")
		}
		all = append(all, printed{c.ID + " " + cause, message, advice.Fix, advice.Change})
	}
	for _, f := range c.Findings {
		add(f.Cause, strings.Join(f.Observed, "; "), f.Advice)
	}
	for _, w := range c.TypedWarnings() {
		if !w.NotTested {
			add(w.Cause, w.Text, w.Advice)
		}
	}
	return all
}
