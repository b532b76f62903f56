package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"strings"
	"time"

	"golang.org/x/oauth2"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target/internal/dialguard"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// custodyName is the ConfigMap that locates the key store.
const custodyName = "vault-custody"

// Suffixes of the secrets in the key store, after "<prefix>-".
const (
	RootTokenSecret        = "root-token"
	ProvisionerTokenSecret = "provisioner-token"
	ShareSecret            = "unseal-share-"
	tokenSuffix            = "-token"
)

// readTimeout limits one read from the key store, whose client retries internally.
const readTimeout = 10 * time.Second

// tokenTTL is the TTL of the runner's key store token, in seconds. The API server's minimum is 600.
const tokenTTL = 3600

// findCustody connects to the key store that the target file or the ConfigMap vault-custody specifies. A missing key
// store is not an error; the checks that need one report it.
func (t *Target) findCustody(ctx context.Context, file File, opts Options) error {
	if t.readsOnly {
		t.CustodyReason = "a read-only run does not access the key store"
		return nil
	}
	data, err := t.custodyData(ctx, file)
	if err != nil || data == nil {
		return err
	}
	endpoint := cmp.Or(opts.CustodyEndpoint, data["endpoint"])
	t.CustodyProject, t.CustodyPrefix = data["project"], cmp.Or(data["prefix"], "vault")
	config := custody.Config{
		Project:  data["project"],
		Endpoint: endpoint,
		CAPEM:    []byte(data["ca.crt"]),
		Audience: data["audience"],
	}
	if endpoint != "" && opts.CustodyEndpoint == "" && (file.Custody == nil || file.Custody.Endpoint == "") {
		config.Dial = KeyStoreDialer(t.Config, t.Client, t.Namespace)
	}
	t.keyStore = config
	slog.Info("using the key store", "endpoint", cmp.Or(endpoint, "Google Secret Manager, with your Application Default Credentials"),
		"project", config.Project, "prefix", t.CustodyPrefix, "audience", config.Audience)
	switch {
	case endpoint == "":
	case opts.ReadOnly:
		config.TokenSource = tokensOfRunner(ctx, t.Client, config.Audience)
		if _, err := config.TokenSource.Token(); err != nil {
			t.CustodyReason = fmt.Sprintf("reading the key store at %s requires a service account that the first run creates: %v",
				endpoint, err)
			return nil
		}
	default:
		config.TokenSource, err = RunnerTokens(ctx, t.Client, config.Audience)
		if err != nil {
			return err
		}
	}
	store, err := custody.Dial(ctx, config)
	if err != nil && opts.ReadOnly { // this machine may have no credentials for Google
		t.CustodyReason = err.Error()
		return nil
	}
	if err != nil {
		return fmt.Errorf("connecting to the key store at %s: %w", endpoint, err)
	}
	t.Custody = store
	return nil
}

// KeyStoreConfig returns the settings with which Custody was opened, without credentials.
func (t *Target) KeyStoreConfig() custody.Config { return t.keyStore }

// newGuard is a variable so that tests can replace the guard's resolver and dialer.
var newGuard = dialguard.New

// PublishedKeyStore returns the loopback address at which Docker publishes the key store with this address, or "".
// The package that runs the test key store sets it. Not intended for use outside vaultproof.
var PublishedKeyStore = func(ctx context.Context, address string) string { return "" }

// KeyStoreDialer returns a [custody.Config.Dial] for an endpoint that was read from a namespace. It refuses loopback,
// link-local, pod and Service addresses. Not intended for use outside vaultproof.
func KeyStoreDialer(config *rest.Config, client kubernetes.Interface, namespace string) func(context.Context, string) (net.Conn, error) {
	guard := newGuard(config, client, namespace)
	return func(ctx context.Context, address string) (net.Conn, error) {
		if published := PublishedKeyStore(ctx, address); published != "" {
			return new(net.Dialer).DialContext(ctx, "tcp", published)
		}
		conn, err := guard.Dial(ctx, address)
		if errors.Is(err, dialguard.ErrRefused) {
			err = fmt.Errorf("%w: set --custody-endpoint to the address at which this machine reaches the key store", err)
		}
		return conn, err
	}
}

// custodyData returns the key store settings from the ConfigMap, overridden by the target file. It returns nil if
// neither has any.
func (t *Target) custodyData(ctx context.Context, file File) (map[string]string, error) {
	explicit := file.Custody
	namespace, name := t.Namespace, custodyName
	if explicit != nil {
		namespace, name = explicit.configMapName(t.Namespace)
	}
	data := map[string]string{}
	if name != "" {
		cm, err := t.Client.CoreV1().ConfigMaps(namespace).Get(ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err) && explicit == nil:
			t.CustodyReason = fmt.Sprintf("there is no ConfigMap %s in namespace %s, and no target file specifies a key store",
				name, namespace)
			return nil, nil
		case apierrors.IsNotFound(err):
			return nil, fmt.Errorf("ConfigMap %s/%s does not exist: check custody.configMap in the target file", namespace, name)
		case apierrors.IsForbidden(err) && explicit == nil:
			t.CustodyReason = fmt.Sprintf("the kubeconfig user lacks permission to read ConfigMap %s in namespace %s, "+
				"which specifies the key store", name, namespace)
			return nil, nil
		case err != nil:
			return nil, fmt.Errorf("reading ConfigMap %s/%s: %w", namespace, name, err)
		}
		maps.Copy(data, cm.Data)
	}
	if explicit == nil {
		// The manifests in a sandbox must not choose what the user's credentials read, or where a token is sent.
		if sandbox, err := dialguard.IsSandbox(ctx, t.Client, namespace); err != nil || sandbox {
			t.CustodyReason = fmt.Sprintf("ConfigMap %s is ignored, because it comes from the manifests under test", name)
			return nil, err
		}
		return data, nil
	}
	if name == "" {
		discovered, err := t.custodyData(ctx, File{})
		if err != nil {
			return nil, err
		}
		t.CustodyReason = ""
		if discovered["project"] == explicit.Project { // another project is another key store
			maps.Copy(data, discovered)
		}
	}
	for key, value := range map[string]string{
		"project": explicit.Project, "endpoint": explicit.Endpoint, "audience": explicit.Audience, "prefix": explicit.Prefix,
	} {
		if value != "" {
			data[key] = value
		}
	}
	if explicit.CAFile != "" {
		pem, err := file.read("custody.caFile", explicit.CAFile)
		if err != nil {
			return nil, err
		}
		data["ca.crt"] = string(pem)
	}
	return data, nil
}

// configMapName returns the namespace and name of the ConfigMap. The name is empty if none is configured.
func (c *FileCustody) configMapName(own string) (namespace, name string) {
	namespace, name, found := strings.Cut(c.ConfigMap, "/")
	if !found {
		return own, c.ConfigMap
	}
	return namespace, name
}

// RunnerTokens returns a source of tokens for the suites' service account, with the key store's audience. It creates
// the service account if necessary. Tokens are requested on demand.
func RunnerTokens(ctx context.Context, client kubernetes.Interface, audience string) (oauth2.TokenSource, error) {
	accounts := client.CoreV1().ServiceAccounts(SystemNamespace)
	_, err := accounts.Get(ctx, RunnerAccount, metav1.GetOptions{})
	if err == nil {
		return tokensOfRunner(ctx, client, audience), nil
	}
	if !apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("reading ServiceAccount %s/%s: %w", SystemNamespace, RunnerAccount, err)
	}
	if err := kube.EnsureNamespace(ctx, client, SystemNamespace); err != nil {
		return nil, fmt.Errorf("creating the namespace for the suites' service account: %w", err)
	}
	account := &corev1.ServiceAccount{Name: RunnerAccount, Namespace: SystemNamespace, Labels: kube.ManagedMarks().Labels}
	_, err = accounts.Create(ctx, account, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return nil, fmt.Errorf("creating ServiceAccount %s/%s: %w", SystemNamespace, RunnerAccount, err)
	}
	return tokensOfRunner(ctx, client, audience), nil
}

// tokensOfRunner is like RunnerTokens, but does not create the service account.
func tokensOfRunner(ctx context.Context, client kubernetes.Interface, audience string) oauth2.TokenSource {
	return oauth2.ReuseTokenSource(nil, &runnerTokens{ctx: ctx, client: client, audience: audience})
}

// runnerTokens requests service account tokens for the key store's audience.
type runnerTokens struct {
	ctx      context.Context // oauth2.TokenSource has no context parameter
	client   kubernetes.Interface
	audience string
}

func (r *runnerTokens) Token() (*oauth2.Token, error) {
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: new(int64(tokenTTL))}}
	if r.audience != "" {
		request.Spec.Audiences = []string{r.audience}
	}
	// Tokens are still needed after the setup context has ended, so keep only its values.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), 30*time.Second)
	defer cancel()
	got, err := r.client.CoreV1().ServiceAccounts(SystemNamespace).CreateToken(ctx, RunnerAccount, request, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("requesting a token of ServiceAccount %s/%s for the key store: %w", SystemNamespace, RunnerAccount, err)
	}
	return &oauth2.Token{AccessToken: got.Status.Token, TokenType: "Bearer", Expiry: got.Status.ExpirationTimestamp.Time}, nil
}

// ErrNoCustody means that the target has no key store, or that the run cannot use it.
var ErrNoCustody = errors.New("no key store is available to this run")

// Secret reads the latest version of "<prefix>-<suffix>" from the key store. Never log the result; the error is safe
// to log.
func (t *Target) Secret(ctx context.Context, suffix string) ([]byte, error) {
	if t.Custody == nil {
		return nil, fmt.Errorf("%w: %s", ErrNoCustody, t.CustodyReason)
	}
	name := t.CustodyPrefix + "-" + suffix
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	secret, err := t.Custody.Read(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("reading %s from the key store: %w", name, err)
	}
	return secret.Payload, nil
}

// CustodyVersions counts the versions of each of this target's secrets, including disabled and destroyed ones.
func (t *Target) CustodyVersions(ctx context.Context) (map[string]int, error) {
	names, err := t.CustodySecrets(ctx)
	if err != nil {
		return nil, err
	}
	counts := make(map[string]int, len(names))
	for _, name := range names {
		versions, err := t.Custody.Versions(ctx, name)
		if err != nil {
			return nil, fmt.Errorf("listing the versions of %s in the key store: %w", name, err)
		}
		counts[name] = len(versions)
	}
	return counts, nil
}

// CustodySecrets lists the names of this target's secrets in the key store.
func (t *Target) CustodySecrets(ctx context.Context) ([]string, error) {
	if t.Custody == nil {
		return nil, fmt.Errorf("%w: %s", ErrNoCustody, t.CustodyReason)
	}
	all, err := t.Custody.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the secrets in the key store: %w", err)
	}
	var ours []string
	for _, name := range all {
		if strings.HasPrefix(name, t.CustodyPrefix+"-") {
			ours = append(ours, name)
		}
	}
	return ours, nil
}
