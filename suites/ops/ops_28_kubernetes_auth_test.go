package ops

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"k8s.io/apimachinery/pkg/types"
	certutil "k8s.io/client-go/util/cert"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

// expectOutcome verifies the failure and the warnings of an evaluation. An empty expectation means none.
func expectOutcome(t *testing.T, name string, warnings []string, err error, wantFailure, wantWarning string) {
	t.Helper()
	testutil.WantError(t, name, err, wantFailure)
	if all := strings.Join(warnings, "\n"); (all == "") != (wantWarning == "") || !strings.Contains(all, wantWarning) {
		t.Errorf("%s: got the warnings %q, want %q", name, warnings, wantWarning)
	}
}

func TestEvaluateAuthMount(t *testing.T) {
	newCA := func(lifetime time.Duration) (string, []*x509.Certificate) {
		ca, err := issuer.NewCA("kubernetes", lifetime)
		if err != nil {
			t.Fatal(err)
		}
		certs, err := certutil.ParseCertsPEM(ca.PEM())
		if err != nil {
			t.Fatal(err)
		}
		return string(ca.PEM()), certs
	}
	own, ownCerts := newCA(48 * time.Hour)
	other, _ := newCA(48 * time.Hour)
	expired, _ := newCA(time.Hour)
	cluster := clients.Cluster{Ports: []string{"443"}, CA: ownCerts}
	signer := tokenSigner{issuer: "https://oidc.example.org", keys: []jose.JSONWebKey{{Key: ownCerts[0].PublicKey}}}
	type mount = clients.Mount
	remote := func(m *mount) { m.Host, m.Location = "https://192.0.2.7:6443", clients.Elsewhere }
	for name, c := range map[string]struct {
		edit            func(*mount)
		defect, warning string
	}{
		"defaults":              {func(*mount) {}, "", ""},
		"everything set":        {func(m *mount) { m.CA, m.Issuer, m.PEMKeys = other+own, signer.issuer, []string{other, own} }, "", ""},
		"another cluster":       {func(m *mount) { remote(m); m.CA, m.Issuer, m.PEMKeys = other, "other", []string{other} }, "", ""},
		"proxy with its own CA": {func(m *mount) { m.Host, m.Location, m.CA = "https://rancher.example.org/k8s", clients.External, other }, "", ""},
		"no scheme":             {func(m *mount) { m.Host = "kubernetes.default.svc" }, "is not a valid URL", ""},
		"empty variable":        {func(m *mount) { m.Host = "https://:443" }, "is not a valid URL", ""},
		"unexpanded variable":   {func(m *mount) { m.Host = "https://$KUBERNETES_PORT_443_TCP_ADDR:443" }, "is not a valid URL", ""},
		"wrong port":            {func(m *mount) { m.Host += ":6443" }, "only serves HTTPS on port 443", ""},
		"CA of the old cluster": {func(m *mount) { m.CA = other }, "is not the CA of this cluster", ""},
		"expired CA":            {func(m *mount) { remote(m); m.CA = expired }, "kubernetes_ca_cert expired on", ""},
		"wrong issuer":          {func(m *mount) { m.Issuer = "https://old.example.org" }, "tokens have the issuer https://oidc.example.org", ""},
		"rotated signing key":   {func(m *mount) { m.PEMKeys = []string{other} }, "none of this cluster's signing keys", ""},
		"legacy issuer":         {func(m *mount) { m.Issuer = clients.LegacyIssuer }, "", "disable_iss_validation=true"},
		"no CA":                 {func(m *mount) { m.NoLocalCredentials = true }, "", "system's root certificates"},
		"old version of Vault":  {func(m *mount) { m.ReviewerKnown = false }, "", "does not report"},
	} {
		m := mount{Path: "kubernetes/", Host: "https://kubernetes.default.svc", Location: clients.Internal, ReviewerKnown: true}
		c.edit(&m)
		defect, warnings := evaluateAuthMount(m, cluster, signer, time.Now().Add(24*time.Hour))
		if (defect == "") != (c.defect == "") || !strings.Contains(defect, c.defect) {
			t.Errorf("%s: got the defect %q, want %q", name, defect, c.defect)
		}
		expectOutcome(t, name, warnings.Warnings, nil, "", c.warning)
	}
	m := mount{Host: "https://kubernetes.default.svc", Location: clients.Internal, ReviewerKnown: true, CA: other, Issuer: "other", PEMKeys: []string{other}}
	if defect, warnings := evaluateAuthMount(m, clients.Cluster{Ports: cluster.Ports}, tokenSigner{}, time.Now()); defect != "" || len(warnings.Warnings) != 3 {
		t.Errorf("without evidence about the cluster: got %q and %q, want only three warnings", defect, warnings.Warnings)
	}
}

func TestUnusableRoles(t *testing.T) {
	got := unusableRoles([]boundRole{
		{path: "exists", names: []string{"gone", "web"}, namespaces: []string{"shop"}},
		{path: "wildcard", names: []string{"*"}, namespaces: []string{"new"}},
		{path: "selector", names: []string{"web"}, namespaces: []string{"old"}, selector: "{}"},
		{path: "stale", names: []string{"web"}, namespaces: []string{"old"}},
		{},
	}, []types.NamespacedName{{Namespace: "shop", Name: "web"}})
	if !slices.Equal(got, []string{"stale (old/web)"}) {
		t.Errorf("got %q, want only the stale role", got)
	}
}

func TestClientsThatReviewTheirOwnTokens(t *testing.T) {
	accounts := []types.NamespacedName{{Namespace: "shop", Name: "web"}, {Namespace: "shop", Name: "worker"}}
	for i := range maxAccessReviews + 1 {
		accounts = append(accounts, types.NamespacedName{Namespace: "many", Name: fmt.Sprint(i)})
	}
	mayReview := func(account types.NamespacedName) (bool, error) { return account.Name == "web", nil }
	for name, c := range map[string]struct {
		namespace, name, defect, warning string
		canLogIn                         bool
	}{
		"bound":             {namespace: "shop", name: "web", canLogIn: true},
		"not bound":         {namespace: "shop", name: "worker", defect: "refuses the logins of shop/worker"},
		"one of two":        {namespace: "sh*", name: "w*", warning: "refuses the logins of shop/worker,", canLogIn: true},
		"no such account":   {namespace: "shop", name: "gone"},
		"too many to prove": {namespace: "many", name: "*", warning: "refuses the logins of many/0"},
	} {
		t.Run(name, func(t *testing.T) {
			roles := []boundRole{{path: "role", namespaces: []string{c.namespace}, names: []string{c.name}}}
			result, canLogIn := checkClientReviews(clients.Mount{}, roles, accounts, mayReview)
			assesstest.Want(t, result, c.defect, c.warning)
			if canLogIn != c.canLogIn {
				t.Errorf("a client can log in: got %t, want %t", canLogIn, c.canLogIn)
			}
		})
	}
}

func TestAFailureMustBeConfirmed(t *testing.T) {
	const broken, working = clients.Broken, clients.Working
	rounds := [][]clients.Status{{{State: broken}, {State: broken}, {State: working}}, {{State: broken}, {State: working}, {State: broken}}}
	got, err := confirmed(func() (statuses []clients.Status, _ error) {
		statuses, rounds = rounds[0], rounds[1:]
		return statuses, nil
	})
	if want := []clients.Status{{State: broken}, {State: working}, {State: working}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v (%v), want only the client that failed twice to be broken", got, err)
	}
}

func TestOnlyOldVersionsRequireTheDefaultIssuer(t *testing.T) {
	for version, want := range map[string]string{"1.10.11": clients.LegacyIssuer, "1.11.0": "", "2.0.1": ""} {
		mounts := []clients.Mount{{DefaultIssuer: true}, {}}
		applyDefaultIssuer(mounts, version)
		if mounts[0].Issuer != want || mounts[1].Issuer != "" {
			t.Errorf("%s: got the issuers %q and %q, want %q and none", version, mounts[0].Issuer, mounts[1].Issuer, want)
		}
	}
}
