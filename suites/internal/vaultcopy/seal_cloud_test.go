package vaultcopy

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
)

const (
	googleStanza = `seal "gcpckms" { project = "` + secretmanagertest.Project + `", region = "global", key_ring = "ring", crypto_key = "key" %s }`
	azureStanza  = `seal "azurekeyvault" { tenant_id = "tenant", client_id = "client", vault_name = "unseal", key_name = "key" %s }`
	awsStanza    = `seal "awskms" { region = "eu-west-2", kms_key_id = "key" %s }`
	googleUser   = `{"type": "authorized_user", "client_id": "client", "client_secret": "public", "refresh_token": "` + cloudSecret + `"}`
)

// cloudSource is a pod with a seal stanza, variables and the files /user.json and /token.
func cloudSource(kind, settings string, variables, overrides map[string]string) sealSource {
	stanzas := map[string]string{googleSeal: googleStanza, azureSeal: azureStanza, awsSeal: awsStanza}
	from := source(fmt.Sprintf(stanzas[kind], settings), variables, overrides)
	from.file = func(path string) (string, error) {
		if text, found := map[string]string{"/user.json": googleUser, "/token": cloudSecret}[path]; found {
			return text, nil
		}
		return "", fmt.Errorf("%s: no such file", path)
	}
	return from
}

func TestTheHostsOfACloudSeal(t *testing.T) {
	type values = map[string]string
	google := func(credentials string) values { return values{"GOOGLE_CREDENTIALS": credentials} }
	tokenServer := values{"GCE_METADATA_HOST": "tokens.test\n"}
	const secret = `, client_secret = "` + cloudSecret + `"`
	for name, c := range map[string]struct {
		kind, settings       string
		variables, overrides values
		want                 string // part of the result or the error
	}{
		"no named token server": {googleSeal, "", nil, nil, "store GCE_METADATA_HOST (usually"},
		"GKE Workload Identity": {googleSeal, "", tokenServer, nil, "[cloudkms.googleapis.com] map[crypto_key"},
		"a named token server":  {googleSeal, "", nil, tokenServer, "[cloudkms.googleapis.com] map[crypto_key"},
		"an empty key":          {googleSeal, "", tokenServer, google(""), "not a JSON object"},
		"a credentials file":    {googleSeal, `, credentials = "/user.json"`, nil, nil, "[cloudkms.googleapis.com oauth2.googleapis.com] map[credentials:/vaultproof/seal/credentials crypto_key:key"},
		"default credentials":   {googleSeal, "", values{"GOOGLE_APPLICATION_CREDENTIALS": "/user.json"}, nil, "oauth2.googleapis.com] map[credentials:"},
		"other credentials":     {googleSeal, `, credentials = "/missing"`, nil, google(googleUser), "oauth2.googleapis.com] map[credentials:"},
		"a missing file":        {googleSeal, `, credentials = "/missing"`, nil, nil, "/missing: no such file"},
		"JSON as a path":        {googleSeal, "", google(googleUser), nil, "no Google credentials file"},
		"not JSON":              {googleSeal, "", nil, google(cloudSecret), "not a JSON object"},
		"federation":            {googleSeal, "", nil, google(`{"type": "external_account"}`), "neither a service account key"},
		"another token source":  {googleSeal, "", nil, google(`{"type": "service_account", "token_uri": "https://accounts.cloud.test/token"}`), "could revoke live tokens"},
		"another universe":      {googleSeal, "", nil, google(`{"type": "service_account", "universe_domain": "cloud.test"}`), "another token source"},

		"a managed identity":    {azureSeal, "", nil, nil, "store AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET"},
		"a client secret":       {azureSeal, secret, nil, nil, "[unseal.vault.azure.net login.microsoftonline.com] map[key_name:key vault_name:unseal] true"},
		"a secret in a file":    {azureSeal, `, client_secret = "file:///token"`, nil, nil, "vault_name:unseal] true"},
		"a secret in variable":  {azureSeal, `, client_secret = "env://OWN"`, values{"OWN": cloudSecret}, nil, "vault_name:unseal] true"},
		"AKS Workload Identity": {azureSeal, "", values{federatedTokenVariable: "/token"}, nil, "map[key_name:key vault_name:unseal] false"},
		"a Managed HSM":         {azureSeal, secret + `, resource = "managedhsm.azure.net"`, nil, nil, "[unseal.managedhsm.azure.net login"},
		"a sovereign cloud": {azureSeal, secret + `, environment = "AzureUSGovernmentCloud"`, values{"AZURE_AUTHORITY_HOST": "https://login.microsoftonline.us/"}, nil,
			"[unseal.vault.usgovcloudapi.net login.microsoftonline.us]"},
		"another API":   {azureSeal, secret + `, resource = "cloud.test"`, nil, nil, `"unseal.cloud.test" is not a Key Vault`},
		"another login": {azureSeal, secret, values{"AZURE_AUTHORITY_HOST": "https://graph.cloud.test"}, nil, "not an HTTPS URL of Microsoft Entra ID"},
	} {
		s, err := cloudSource(c.kind, c.settings, c.variables, c.overrides).read(c.kind)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(s.hosts, s.settings, s.variables["AZURE_CLIENT_SECRET"] == cloudSecret)
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, cloudSecret) {
			t.Errorf("%s: got %s, want %s, and no secret", name, got, c.want)
		}
	}
}

func TestACopyWithACloudSealReachesOnlyItsHosts(t *testing.T) {
	t.Parallel()
	testnet.Isolated(t, copyReachesOnlyItsHosts)
}

func copyReachesOnlyItsHosts(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	account := fmt.Sprintf(`{"type": "service_account", "client_email": "copy@cloud.test", "token_uri": "https://oauth2.googleapis.com/token", "private_key": %q}`,
		pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
	for name, c := range map[string]struct {
		kind string
		from sealSource
	}{
		"a Google user":            {googleSeal, cloudSource(googleSeal, `, credentials = "/user.json"`, nil, nil)},
		"a Google service account": {googleSeal, cloudSource(googleSeal, "", nil, map[string]string{"GOOGLE_CREDENTIALS": account})},
		"an Azure client secret":   {azureSeal, cloudSource(azureSeal, "", map[string]string{"AZURE_CLIENT_SECRET": cloudSecret}, nil)},
		"AKS Workload Identity":    {azureSeal, cloudSource(azureSeal, "", map[string]string{federatedTokenVariable: "/token"}, nil)},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := c.from.read(c.kind)
			must(t, err)
			cloud := startCloud(t)
			if c.from.overrides["GOOGLE_CREDENTIALS"] == account {
				cloud.accountKey = &key.PublicKey
			}
			callOtherAPI := func(client *api.Client) error { return callAPI(client, otherAPI) }
			o, root := startOriginal(t, launch{binary: *oldVault, seal: s, env: cloud.through(t, append(slices.Clone(s.hosts), otherAPI)...)})
			if err := callOtherAPI(root); !slices.Contains(cloud.takeReached(), otherAPI) {
				t.Fatalf("the original, which is the control, did not reach %s: %v", otherAPI, err)
			}

			copied := restoreAndCompare(t, o, launch{binary: *newVault, seal: s, env: cloud.through(t, s.hosts...)})
			err = copied.withClient(copied.names[0], root.Token(), callOtherAPI)
			if log := copied.lastWords(t.Context(), copied.names[0]); !strings.Contains(fmt.Sprint(err, log), "Forbidden") {
				t.Errorf("the copy's request to %s ended with %v, want a refusal by the proxy", otherAPI, err)
			}
			if got := cloud.takeReached(); slices.Contains(got, otherAPI) || !slices.Contains(got, s.hosts[0]) {
				t.Errorf("the copy reached %q, want only some of %q", got, s.hosts)
			}
		})
	}
}

func TestACopyMayConnectOnlyToTheProxy(t *testing.T) {
	from, reads := cloudSource(azureSeal, "", map[string]string{federatedTokenVariable: "/token"}, nil), 0
	from.file = func(string) (string, error) { reads++; return fmt.Sprint("token-", reads), nil }
	s, err := from.read(azureSeal)
	must(t, err)
	client := fake.NewClientset()
	vault := &target.Target{Client: client}
	service, err := findKeyService(t.Context(), vault, s, nil)
	must(t, err)
	p := &copyNamespace{t: vault, name: NamePrefix + "a", image: "vault:1", seal: &sealAccess{seal: s, service: service, proxy: "http://192.0.2.1:3128"}}
	p.seal.hostAliases = []corev1.HostAlias{{IP: "192.0.2.2", Hostnames: []string{azureKeyHost}}}
	must(t, p.isolate(t.Context()))
	must(t, p.createProxy(t.Context(), service.proxied))

	policy, err := client.NetworkingV1().NetworkPolicies(p.name).Get(t.Context(), ownPolicy, metav1.GetOptions{})
	must(t, err)
	const want = `[{"to":[{"podSelector":{"matchLabels":{"vaultproof.dev/rehearsal":"copy"}}}]},` +
		`{"to":[{"podSelector":{"matchLabels":{"vaultproof.dev/rehearsal":"stand-in"}}}]},` +
		`{"ports":[{"port":3128}],"to":[{"podSelector":{"matchLabels":{"vaultproof.dev/rehearsal":"proxy"}}}]}]`
	if got := canonical(policy.Spec.Egress); got != want {
		t.Errorf("the copies' egress is %s, want %s", got, want)
	}
	job, err := client.BatchV1().Jobs(p.name).Get(t.Context(), roleProxy, metav1.GetOptions{})
	must(t, err)
	pod := job.Spec.Template
	if c := pod.Spec.Containers[0]; pod.Labels[roleLabel] != roleProxy || c.Image != p.image || !slices.Equal(c.Args, []string{"proxy", azureKeyHost, azureLoginHosts[0]}) {
		t.Errorf("the proxy has the labels %v, and runs %s with %q", pod.Labels, c.Image, c.Args)
	}
	if got, want := canonical(pod.Spec.HostAliases), canonical(p.seal.hostAliases); got != want {
		t.Errorf("the proxy has the hostAliases %s, want %s", got, want)
	}

	// Each copy gets the token that the original has when the copy starts.
	for i, job := range []string{"new", "back"} {
		spec := corev1.PodSpec{Containers: []corev1.Container{{Env: []corev1.EnvVar{{Name: "NO_PROXY", Value: "*"}}}}}
		must(t, p.storeSeal(t.Context(), job, &spec))
		secret, err := client.CoreV1().Secrets(p.name).Get(t.Context(), spec.Volumes[0].Secret.SecretName, metav1.GetOptions{})
		must(t, err)
		if got, want := secret.StringData[federatedToken], fmt.Sprint("token-", i+2); got != want {
			t.Errorf("copy %s has %s, want %s", job, got, want)
		}
		if env := canonical(spec.Containers[0].Env); strings.Contains(env, "*") || !strings.Contains(env, `{"name":"HTTPS_PROXY","value":"http://192.0.2.1:3128"}`) {
			t.Errorf("copy %s has the variables %s", job, env)
		}
	}
}
