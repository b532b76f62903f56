package tls

import (
	"crypto/x509"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func leafFor(t *testing.T, names ...string) *x509.Certificate {
	t.Helper()
	_, pair := certified(t, time.Hour, names...)
	leaf, err := issuer.Leaf(pair.Cert)
	if err != nil {
		t.Fatal(err)
	}
	return leaf
}

func TestTheCertificateIsForEveryName(t *testing.T) {
	use := usage{
		target: &target.Target{Namespace: "vault", ActiveService: "vault-active", HeadlessService: "vault-internal", ServerName: "127.0.0.1"},
		hosts:  []string{publicHost}, local: []string{"127.0.0.1"},
	}
	joined := use
	joined.joined = map[string][]string{"": {"vault-0.vault-internal"}}
	for certificate, c := range map[string]struct {
		use usage
		all []string
	}{
		"HashiCorp's tutorial":                 {use, []string{"127.0.0.1", "*.vault", "*.vault-internal", publicHost}},
		"one for long names":                   {use, []string{"127.0.0.1", "vault-active.vault.svc", "*.vault-internal.vault.svc.cluster.local", publicHost}},
		"one of a cluster with its own domain": {use, []string{"127.0.0.1", "vault-active.vault.svc.k8s.example", "*.vault-internal.vault.svc.k8s.example", publicHost}},
		"one for the names in retry_join":      {joined, []string{"127.0.0.1", "vault-active.vault.svc", "vault-0.vault-internal", publicHost}},
	} {
		for _, missing := range append([]string{""}, c.all...) {
			leaf := leafFor(t, slices.DeleteFunc(slices.Clone(c.all), func(name string) bool { return name == missing })...)
			want := ""
			if missing != "" {
				want = "is not valid for"
			}
			testutil.WantError(t, certificate+" without "+missing, mismatch(t, leaf, coverNames("vault-2", c.use.namesOf("vault-2", leaf, false))), want)
		}
	}
}

// A public CA does not certify IP addresses or cluster-internal names. Clients that use them must configure another
// server name.
func TestACertificateOfAPublicCA(t *testing.T) {
	use := usage{
		target: &target.Target{Namespace: "vault", ActiveService: "vault-active", HeadlessService: "vault-internal", ServerName: "vault-active.vault.svc"},
		hosts:  []string{publicHost}, local: []string{"127.0.0.1"},
	}
	ca, err := issuer.NewCA("public", 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	made := func(names ...string) []*x509.Certificate {
		pair, err := ca.Server("test", names, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := issuer.Leaf(pair.Cert)
		if err != nil {
			t.Fatal(err)
		}
		return []*x509.Certificate{leaf}
	}
	roots := x509.NewCertPool()
	acme := made(publicHost)
	if !roots.AppendCertsFromPEM(ca.PEM()) || !byPublicCA(acme, roots) {
		t.Error("a certificate from a trusted CA is not treated as public")
	}
	for name, c := range map[string]struct {
		chain []*x509.Certificate
		roots *x509.CertPool
	}{
		"by another CA":        {acme, x509.NewCertPool()},
		"no roots are known":   {acme, nil},
		"for an address":       {made(publicHost, "127.0.0.1"), roots},
		"for a Service":        {made(publicHost, "vault-active.vault.svc"), roots},
		"for a name of a host": {made(publicHost, "vault"), roots},
	} {
		if byPublicCA(c.chain, c.roots) {
			t.Errorf("%s: it counts as one of a public CA", name)
		}
	}
	testutil.WantError(t, "by a public CA", mismatch(t, acme[0], coverNames("vault-0", use.namesOf("vault-0", acme[0], true))), "")
	testutil.WantError(t, "by a CA of one's own", mismatch(t, acme[0], coverNames("vault-0", use.namesOf("vault-0", acme[0], false))), "is not valid for")
	use.joined = map[string][]string{"vault-0": {"vault-0.vault-internal"}}
	testutil.WantError(t, "joined by a name that it is not for", mismatch(t, acme[0], coverNames("vault-0", use.namesOf("vault-0", acme[0], true))), "is not valid for vault-0.vault-internal")
	use.joined = map[string][]string{"vault-0": {publicHost}} // by leader_tls_servername
	testutil.WantError(t, "joined by its own name", mismatch(t, acme[0], coverNames("vault-0", use.namesOf("vault-0", acme[0], true))), "")
	use.hosts = []string{"other.example.org"}
	testutil.WantError(t, "for another public host", mismatch(t, acme[0], coverNames("vault-0", use.namesOf("vault-0", acme[0], true))), "is not valid for other.example.org")
}

func TestLocalNames(t *testing.T) {
	container := func(name string, env ...corev1.EnvVar) corev1.Container {
		return corev1.Container{Name: name, Env: env}
	}
	address := func(a string) corev1.EnvVar { return corev1.EnvVar{Name: "VAULT_ADDR", Value: a} }
	verified := corev1.EnvVar{Name: "VAULT_TLS_SERVER_NAME", Value: publicHost}
	elsewhere := corev1.EnvVar{Name: "VAULT_ADDR", ValueFrom: &corev1.EnvVarSource{}}
	for name, c := range map[string]struct {
		containers []corev1.Container
		want       []string
	}{
		"by default":             {[]corev1.Container{container("vault"), container("exporter")}, []string{"127.0.0.1"}},
		"the stack":              {[]corev1.Container{container("vault", address("https://127.0.0.1:8200")), container("bootstrap", address("https://127.0.0.1:8200"))}, []string{"127.0.0.1"}},
		"another name to verify": {[]corev1.Container{container("vault", address("https://127.0.0.1:8200"), verified)}, []string{publicHost}},
		"a sidecar's own way":    {[]corev1.Container{container("vault", verified), container("agent", address("https://vault-active:8200"))}, []string{publicHost, "vault-active"}},
		"OpenBao": {[]corev1.Container{container("vault", corev1.EnvVar{Name: "BAO_ADDR", Value: "https://127.0.0.1:8200"},
			corev1.EnvVar{Name: "BAO_TLS_SERVER_NAME", Value: "bao.example.org"})}, []string{"bao.example.org"}},
		"an address made up here": {[]corev1.Container{container("vault", address("https://$(POD_IP):8200"))}, nil},
		"one from elsewhere":      {[]corev1.Container{container("vault", elsewhere)}, nil},
	} {
		if got := localNames(corev1.PodSpec{Containers: c.containers}, "vault"); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// Standbys redirect clients to the active pod's api_addr. The Helm chart sets it to the pod's IP address, which no
// certificate covers.
func TestCheckRedirectAddress(t *testing.T) {
	leaf := leafFor(t, publicHost, "vault-0.vault-internal", "127.0.0.1")
	ended := ingress.Route{Host: "edge.example.org"}
	for address, want := range map[string]string{
		"":                                    "",
		"https://vault-0.vault-internal:8200": "",
		"https://" + publicHost:               "",
		"https://edge.example.org":            "", // the route terminates TLS with its own certificate
		"https://10.244.1.3:8200":             "redirects clients to https://10.244.1.3:8200, which its certificate",
		"https://vault-0:8200":                "set VAULT_API_ADDR",
		"https://[fd00::3]:8200":              "https://[fd00::3]:8200",
		"http://vault-0.vault-internal:8200":  "is not an https address",
	} {
		testutil.WantError(t, address, mismatch(t, leaf, coverRedirectAddress("vault-0", address, []ingress.Route{ended})), want)
	}
}

func TestInspectPod(t *testing.T) {
	vault, _ := serving(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/sys/leader" {
			_, _ = io.WriteString(w, `{"ha_enabled":true,"is_self":true,"leader_address":"https://10.244.1.3:8200"}`)
		}
	}, publicHost)
	seen, err := inspectPod(t.Context(), vault, publicHost)
	if err != nil || len(seen.chain) == 0 || seen.leader != (api.LeaderResponse{HAEnabled: true, IsSelf: true, LeaderAddress: "https://10.244.1.3:8200"}) {
		t.Errorf("saw %+v (%v)", seen, err)
	}
}

func TestPeerNames(t *testing.T) {
	const ours = `storage "raft" {
  # retry_join { leader_api_addr = "http://old:8200" }
  retry_join {
    leader_api_addr       = "https://vault-0.vault-internal:8200"
    leader_ca_cert_file   = "/vault/tls/ca.crt"
    leader_tls_servername = "vault-0.vault-internal"
  }
  retry_join {
    leader_ca_cert        = "}" /* retry_join { leader_api_addr = "http://old:8200" } */
    leader_api_addr       = "https://vault-1.vault-internal:8200"
    leader_tls_servername = "vault-active.vault.svc"
  }
  retry_join { auto_join = "provider=k8s" }
}`
	names, err := namesIn(ours)
	if err != nil || !slices.Equal(names["vault-0"], []string{"vault-0.vault-internal"}) || !slices.Equal(names["vault-1"], []string{"vault-active.vault.svc"}) || len(names) != 2 {
		t.Errorf("found %v (%v)", names, err)
	}
	for name, text := range map[string]string{
		"in clear":         `storage "raft" { retry_join { leader_api_addr = "http://vault-0.vault-internal:8200" } }`,
		"behind a brace":   `storage "raft" { retry_join { leader_tls_servername = "}" leader_api_addr = "http://vault-0:8200" } }`,
		"the second":       `storage "raft" { retry_join = [{ leader_api_addr = "https://vault-0:8200" }, { leader_api_addr = "http://vault-1:8200" }] }`,
		"JSON":             `{"storage":{"raft":{"retry_join":[{"leader_api_addr":"http://vault-0:8200"}]}}}`,
		"JSON, the second": `{"storage":{"raft":{"retry_join":[{"auto_join":"x"},{"leader_api_addr":"http://vault-0:8200"}]}}}`,
		"no URL":           `storage "raft" { retry_join { leader_api_addr = "::" } }`,
	} {
		_, err := namesIn(text)
		testutil.WantError(t, name, err, "use https")
	}
	if _, err := joinsIn(map[string]string{"vault-config/vault.hcl": "retry_join {"}); err == nil || !strings.Contains(err.Error(), "ConfigMap vault-config/vault.hcl") {
		t.Errorf("a truncated file: %v, want an error that names it", err)
	}
}

func namesIn(text string) (map[string][]string, error) {
	joins, err := joinsIn(map[string]string{"vault-config/vault.hcl": text})
	if err != nil {
		return nil, err
	}
	return peerNames(joins)
}

func TestBlockedByPlaintext(t *testing.T) {
	vault := &target.Target{Namespace: "vault"}
	testutil.WantError(t, "TLS is on", blockedByPlaintext(vault, "this"), "")
	vault.Plaintext = true
	testutil.WantError(t, "TLS is off", blockedByPlaintext(vault, "this"), "namespace vault serves plain HTTP on port 8200")
	if c := (report.Check{ID: tls07.ID, Status: report.Failed}).WithCause(blockedByPlaintext(vault, "this")); c.BlockedBy != "TLS-05" || c.Status != report.Failed {
		t.Errorf("TLS-07 is %s and blocked by %q, want it to fail as part of TLS-05", c.Status, c.BlockedBy)
	}
}
