// Package target discovers the Vault under test in a cluster and provides access to its pods, Services, CA and
// key store, with an API client for each pod. For example, to find the active pod:
//
//	vault, err := target.Find(ctx, config, target.Options{Namespace: "vault"})
//	if err != nil {
//		return err
//	}
//	states, err := vault.State(ctx)
//	if err != nil {
//		return err
//	}
//	active, err := target.OnlyActive(states)
//
// Suites access Vault only through a [Target], so they can test any Vault on Kubernetes that has the usual labels.
package target

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target/internal/dialguard"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Names and labels shared with the stack and with Vault's own conventions.
const (
	// NameLabel and NameValue identify a Vault StatefulSet in all common installations, including the official Helm
	// chart. For OpenBao the value is ProductOpenBao.
	NameLabel = "app.kubernetes.io/name"
	// DrillComponent is the component label of pods that test a snapshot restore. They are not part of the target, but
	// read its key store.
	DrillComponent = "restore-drill"
	// RenewalComponent is the component label of pods that renew the stack's certificate.
	RenewalComponent = "certificate-renewal"
	NameValue        = "vault"
	// ActiveLabel is set by Vault's Kubernetes service registration. Target.ActiveLabel is the label of a specific
	// target.
	ActiveLabel = "vault-active"
	// RunLabel labels every object that a run creates with the run ID.
	RunLabel = "vaultproof.dev/run"
	// SandboxLabel marks a namespace that runs untrusted manifests. Discovery takes no key store and no address to dial
	// from such a namespace.
	SandboxLabel = dialguard.SandboxLabel
	// UpgradeNote annotates a StatefulSet during an upgrade. It records the original update strategy, so that an
	// interrupted upgrade can be resumed.
	UpgradeNote = "vaultproof.dev/update-strategy"
	// ZoneLabel is the standard node label of a zone.
	ZoneLabel = "topology.kubernetes.io/zone"
	// SystemNamespace holds the probers and the suites' service account.
	SystemNamespace = "vaultproof-system"
	// RunnerAccount is the service account with which suites read the key store.
	RunnerAccount = "vaultproof-runner"
)

// reachTimeout limits the first request to the API server. It is long enough for a busy server, and short enough to
// detect a stale kubeconfig quickly.
const reachTimeout = 10 * time.Second

// Options selects the Vault under test. The zero value selects the only Vault in the cluster.
type Options struct {
	// Namespace is Vault's namespace. If it is empty, all namespaces are searched.
	Namespace string
	// ClusterName is the cluster's name in the report. It defaults to the API server's address.
	ClusterName string
	// Cluster names the cluster in the commands that are printed for the user. It selects nothing.
	Cluster ClusterSelection
	// CustodyEndpoint overrides the host:port in ConfigMap vault-custody, for callers that cannot reach the address
	// that the pods use.
	CustodyEndpoint string
	// Outside is an external HOST:PORT that the cluster's pods can reach. The target file takes precedence.
	Outside string
	// File is the path of a target file, with the settings that cannot be discovered.
	File string
	// Settings provides those settings directly. It is ignored if File is set.
	Settings File
	// TokenFile is the path of a file with an admin token. It replaces tokenFile of the target file.
	TokenFile string
	// TokenFromEnv reads the admin token from $VAULT_TOKEN, or else from ~/.vault-token, instead of any token file.
	TokenFromEnv bool
	// KeysFile is a file or a directory with the unseal or recovery keys. It replaces sharesFile of the target file.
	KeysFile string
	// Login gets the admin token from an auth method, unless TokenFile, TokenFromEnv or the target file specifies one.
	// It logs in even with ReadOnly or RefuseWrites. Call [Target.LogOut] to revoke the token.
	Login Login
	// ReadOnly prevents discovery from creating anything, such as the service account that reads the key store. It
	// also verifies the admin token, and logs a warning if Vault rejects it.
	ReadOnly bool
	// RefuseWrites implies ReadOnly. It also makes every Kubernetes and Vault client of the target return [ErrReadOnly]
	// instead of sending a request that could change something, and does not access the key store.
	RefuseWrites bool
}

// sidecarName is the container that unseals Vault from within its pod.
const sidecarName = "bootstrap"

// Target is one Vault in one cluster.
type Target struct {
	Config      *rest.Config
	Client      kubernetes.Interface
	ClusterName string
	Cluster     ClusterSelection // as in the options
	Kubernetes  version.Info

	Namespace string
	// StatefulSet or Deployment is the name of the object that runs Vault. The other one is empty.
	StatefulSet string
	Deployment  string
	// Replicas is the desired number of Vault pods.
	Replicas int
	// Selector selects the Vault pods.
	Selector labels.Selector
	// Container and SidecarContainer are container names. SidecarContainer is empty if the pods have no vaultproof
	// sidecar.
	Container        string
	SidecarContainer string

	// ActiveLabel is the label that is "true" on the active pod; empty if the pods have no such label.
	ActiveLabel     string
	ActiveService   string
	activePort      int  // the Vault API port of ActiveService; 0 means Port
	activeRoute     bool // ActiveService routes only to the active pod
	HeadlessService string
	// standbys is what the readiness probes in the pod template report for a standby. readinessDelay is how long they
	// may take to notice a new active pod; it is 0 unless ActiveService waits for that.
	standbys       podspec.StandbyReadiness
	readinessDelay time.Duration
	// otherLabel is the active label that discovery found, if the target file sets another one.
	otherLabel string
	// EmptyService is set if ActiveService selects all pods, and the Service for the active pod has no endpoints.
	EmptyService *EmptyService
	// NoRegistration is true if Vault's configuration was read and has no service_registration "kubernetes" stanza.
	NoRegistration bool
	// ClientServices are the Services that select Vault pods, except the headless one.
	ClientServices []string
	// Ingress lists the public host names and addresses from the target file. Package ingress discovers others.
	Ingress []FileIngress
	hosts   []string // the hosts of the Ingresses in Vault's namespace

	// Outside is an external HOST:PORT that the cluster's pods can reach; empty if none is configured.
	Outside string

	// Plaintext is true if TLS is disabled and the pods serve plain HTTP.
	Plaintext bool
	// CA is the PEM bundle that signs Vault's certificates; empty means the
	// system's roots.
	CA []byte
	// PublicCA holds, in PEM, the system roots that signed Vault's certificates, for clients on machines with other
	// roots. It is empty if CA is set, or if no pod presented a certificate that a system root signed.
	PublicCA []byte
	// ServerName is verified in the certificate of every pod.
	ServerName string

	// Custody is the key store. If it is nil, CustodyReason explains why. The names of this target's secrets in the
	// project CustodyProject start with CustodyPrefix.
	Custody                       custody.Store
	CustodyReason                 string
	CustodyProject, CustodyPrefix string

	keyStore        custody.Config  // the settings of Custody, without credentials
	admin           custody.Payload // the token in tokenFile; may be nil
	adminErr        error           // why the login has no token
	session         *loginSession   // nil unless admin is from a login
	fileKeys        [][]byte        // the unseal keys in Options.KeysFile or sharesFile
	unsealer        string          // the unsealer in the target file
	relied          string          // the unsealer given to RelyOn
	templates       bool            // set by TrustTemplates
	inManifests     bool            // set by FindInManifests
	objects         *liveObjects    // set by AsManifests
	readsOnly       bool            // the clients refuse writes
	listens         declaredPort    // the port of the Vault API
	usesDefaultPort bool            // a Vault listener uses VaultPort
	seen            seen
	explicit        File // the target file
	options         Options
	ca              bundle // where the CA was found
	cache           *traitsCache
	status          *statusClients                                                    // nil unless Find made this Target
	dial            func(ctx context.Context, pod string, port int) (net.Conn, error) // replaces the port-forward
	roots           *x509.CertPool                                                    // replaces the system roots

	clusterPorts map[int]int // the configured cluster ports, by API port
}

// Find discovers the Vault that opts describe. Each error is one sentence that includes the fix. If a VAULT_*
// environment variable has a value that would keep Vault's library from creating any client, Find unsets it and logs
// a warning.
func Find(ctx context.Context, config *rest.Config, opts Options) (*Target, error) {
	file, err := opts.file()
	if err != nil {
		return nil, err
	}
	if opts.File != "" && opts.Namespace != "" && file.Namespace != "" && opts.Namespace != file.Namespace {
		return nil, fmt.Errorf("--namespace is %s, but the target file %s specifies %s: remove one of them",
			opts.Namespace, opts.File, file.Namespace)
	}
	if opts.TokenFile != "" {
		file.TokenFile, err = checkTokenFile(opts.TokenFile)
		if err != nil {
			return nil, err
		}
	}
	if opts.RefuseWrites {
		opts.ReadOnly = true
		config = refusingWrites(config)
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("cannot use the kubeconfig (%w): check its server, certificate and credentials", err)
	}
	t := &Target{
		Config: config, Client: client, ClusterName: cmp.Or(opts.ClusterName, config.Host), Cluster: opts.Cluster,
		readsOnly: opts.RefuseWrites,
	}
	if err := t.readCredentials(file); err != nil {
		return nil, err
	}
	dropInvalidVariables()
	t.Kubernetes, err = t.serverVersion(ctx)
	if err != nil {
		return nil, err
	}
	if err := t.discover(ctx, file, opts); err != nil {
		return nil, err
	}
	if opts.ReadOnly { // a run reports a rejected token when it first uses it
		t.verifyToken(ctx)
	}
	err = t.tryLogIn(ctx) // last, so that no later error leaves the token valid
	if err != nil {
		return nil, err
	}
	t.logDiscovery()
	t.status = newStatusClients()
	return t, nil
}

// discover runs the discovery steps in order. Each depends on the results of the previous ones.
func (t *Target) discover(ctx context.Context, file File, opts Options) error {
	if opts.TokenFromEnv {
		token, source, err := envToken()
		if err != nil {
			return err
		}
		t.admin = token
		file.TokenFile = ""
		t.recordFound(adminToken, source)
	}
	t.explicit = file
	t.options = opts
	t.cache = &traitsCache{}
	set, err := t.findStatefulSet(ctx, cmp.Or(opts.Namespace, file.Namespace), file)
	if err != nil {
		return err
	}
	spec := set.Spec.Template.Spec
	configuration := t.settingsOf(ctx, spec)
	t.clusterPorts = configuration.clusterPorts()
	t.usesDefaultPort = slices.ContainsFunc(configuration.ports(), func(p declaredPort) bool { return p.port == VaultPort })
	services, err := t.findServices(ctx, file, set)
	if err != nil {
		return err
	}
	if err := t.findScheme(ctx, file.TLS, spec, portsOf(file.Port, configuration, spec, t.Container)); err != nil {
		return err
	}
	t.NoRegistration = configuration.lacksRegistration()
	if err := t.avoidEmptyService(ctx, services, set, configuration); err != nil {
		return err
	}
	t.findActivePort(services)
	var seen []podChain
	if !t.Plaintext {
		seen, err = t.certificates(ctx)
		if err != nil {
			return err
		}
	}
	if err := t.findCA(ctx, file, spec, seen); err != nil {
		return err
	}
	if err := t.findHosts(ctx, file.Ingress); err != nil {
		return err
	}
	t.findServerName(file.TLS, seen)
	t.standbys = podspec.ReadinessOfStandby(spec, t.Container)
	if t.standbys == podspec.StandbyUnclear && t.SidecarContainer == "" {
		t.observeStandbys(ctx, spec)
	}
	t.findReadinessRoute(services, set)
	t.Outside = cmp.Or(file.Outside, opts.Outside)
	if t.Outside != "" {
		t.recordFound("place outside", t.Outside)
	} else {
		t.recordMissing("place outside", "no external host is configured (outside in the --target file), "+
			"so no outbound connection is attempted and the NetworkPolicies are only evaluated statically")
	}
	return t.findCustody(ctx, file, opts)
}

// Reach requests the API server's version, with a timeout of 10 seconds. An error indicates a problem with the
// cluster, not with Vault. It does not modify t, so parallel checks can call it.
func (t *Target) Reach(ctx context.Context) error {
	_, err := t.serverVersion(ctx)
	return err
}

func (t *Target) serverVersion(ctx context.Context) (version.Info, error) {
	short := rest.CopyConfig(t.Config)
	short.Timeout = reachTimeout
	client, err := kubernetes.NewForConfig(short)
	if err != nil {
		return version.Info{}, fmt.Errorf("cannot use the kubeconfig (%w): check its server, certificate and credentials", err)
	}
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	body, err := client.Discovery().RESTClient().Get().AbsPath("/version").Do(ctx).Raw()
	if apierrors.IsUnauthorized(err) {
		return version.Info{}, fmt.Errorf("the Kubernetes API at %s rejected your credentials (%w): "+
			"log in to the cluster again, or replace the token in the kubeconfig", t.Config.Host, err)
	}
	if err != nil {
		return version.Info{}, fmt.Errorf("the Kubernetes API at %s does not respond (%w): "+
			"check that the cluster is running, and that --kubeconfig and --context select it", t.Config.Host, err)
	}
	info, err := parseVersion(body)
	if err != nil {
		return version.Info{}, fmt.Errorf("the server at %s is not a Kubernetes API (%w): check the server in the kubeconfig",
			t.Config.Host, err)
	}
	return info, nil
}
