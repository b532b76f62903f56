// Package stack deploys a hardened Vault and waits until it is ready to be certified:
//
//	err := stack.Deploy(ctx, config, stack.Options{
//		Overlay: "gke", Host: "vault.example.com", Snapshots: "gs://my-bucket/vault",
//		Custody: stack.Custody{
//			Project: "my-project", Audience: "https://secretmanager.googleapis.com", CIDRs: []string{"199.36.153.8/30"},
//		},
//	})
//
// [Deploy] is idempotent. [Manifests] returns the objects for another tool, such as Argo CD or Flux.
package stack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Names of the deployed resources.
const (
	DefaultNamespace = "vault"
	DefaultOverlay   = "kind"
	DefaultPrefix    = "vault"
	DefaultHost      = "vault.vaultproof.test"

	statefulSetName = "vault"
	drillName       = "vault-restore-drill"
	renewalName     = "vault-certificate-renewal"
	headlessService = "vault-internal"
	activeService   = "vault-active"
	tlsSecret       = "vault-server-tls"
	caConfigMap     = "vault-ca"
	custodyMap      = "vault-custody"
	configMap       = "vault-config"
	dataClaimPrefix = "data-" + statefulSetName + "-"

	// Pods is the number of Vault servers in the stack, and the number of Raft voters it requires.
	Pods = 3

	podSelector = "app.kubernetes.io/name=vault,app.kubernetes.io/instance=vault,component=server"
	zoneLabel   = "topology.kubernetes.io/zone"
)

// readyTimeout is the default time allowed from applying the last object until the stack is ready.
const readyTimeout = 90 * time.Second

// Options configures a deployment. A zero value selects the field's default.
type Options struct {
	// Cluster only names the cluster in the commands that errors print.
	Cluster target.ClusterSelection
	// Namespace is the namespace of all namespaced objects. The default is "vault".
	Namespace string
	// Overlay is the name of a directory in deploy/vault/overlays. The default is "kind".
	Overlay string
	// Disposable marks the stack of a test. It needs no Snapshots, and may change to a newer VaultVersion without a
	// check. The overlay "kind" implies it.
	Disposable bool
	// Host is Vault's public host name, which its certificate includes in addition to the Service
	// names. The default is DefaultHost. Configure the ingress with the same name.
	Host string
	// GivenNamespace means that the namespace already exists and is managed elsewhere, so it is never
	// modified or deleted. It must contain no other workloads, because the stack's network policies
	// apply to the whole namespace.
	GivenNamespace bool
	// NodeSelector and Tolerations select Vault's nodes. If nil, the overlay's values apply. An empty,
	// non-nil NodeSelector allows any node; empty, non-nil Tolerations tolerate no taint.
	NodeSelector map[string]string
	Tolerations  []corev1.Toleration
	// Zones is the number of zones that the three pods must span, from 1 (no requirement) to 3. If it
	// is 0, the overlay's value applies.
	Zones int
	// Autoscaled means that an autoscaler adds a node for a pod that fits on no existing one. Deploy then accepts
	// missing or full nodes, and replaces a pod even if its replacement needs a new node.
	Autoscaled bool
	// StorageClass is the storage class of new PVCs. If it is empty, the overlay's value applies.
	StorageClass string
	// Registry is a registry host and optional path that mirrors the images under their original
	// names, such as REGISTRY/hashicorp/vault. Without it, Vault is pulled from Docker Hub, and the
	// nodes must already have the sidecar's image, which no public registry has.
	Registry string
	// Digests pins the images in Registry. It maps original names, such as hashicorp/vault:1.21.4, to
	// the digests that `vaultproof images push` records. If it is nil, images are pulled by tag.
	Digests map[string]string
	// VaultVersion is the Vault version, such as 1.21.4. If it is empty, an existing Vault keeps its
	// version, and a new Vault uses the version in the manifests, or the newest in Digests if Digests
	// lacks that version. On existing data, an older version fails with ErrDowngrade, and a newer one with
	// ErrUpgrade unless the stack is Disposable.
	VaultVersion string
	// VaultBuild describes a custom build that the nodes have instead of the official image. Leave it
	// empty for the official image. Changing it replaces the pods. The build's executable must not
	// have file capabilities.
	VaultBuild string
	// Sidecar optionally distinguishes builds of the bootstrap sidecar that have the same tag, for
	// example by image digest. Changing it replaces the pods. If Registry is set, a digest (sha256:…)
	// must match the image in that registry: nodes pull by digest, because a tag would resolve to
	// their cached image.
	Sidecar string
	// Custody is the key store in which the sidecars store the unseal keys.
	Custody Custody
	// Seal is [Shamir] or the result of [CloudKMS]. If it is empty, an existing Vault keeps its seal, and a
	// new one gets Shamir. The seal of existing data cannot be changed. With Cloud KMS, the key store holds
	// the recovery keys.
	Seal Seal
	// Snapshots is the gs://bucket/prefix location for hourly Raft snapshots. The active pod's sidecar
	// needs permission to read, write and delete objects there. One snapshot per day is restored into
	// a temporary Vault as a test. It is required unless the stack is Disposable; [NoSnapshots] declines them.
	Snapshots string
	// Patches are applied in order, after all other options, to the objects that come from the manifests, including
	// cert-manager's. A patch that matches no object is an error.
	Patches []Patch
	// Store is the caller's client for the same key store. If it is set, readiness also covers the
	// provisioner token and the Raft voters; otherwise it covers only the Kubernetes status.
	Store custody.Store
	// ForRestore waits only until every pod runs Vault. Use it for a new stack whose key store has the keys of a lost
	// one: its Vault stays empty until a snapshot is restored. It requires that Vault's VaultVersion and Seal.
	ForRestore bool
	// Copy is for the data of a Vault that may still be running. Vault cannot connect to its backends, so it revokes
	// none of that Vault's leases. It writes no keys, tokens or snapshots, unless the keys are its own.
	Copy bool
	// SourceStopped confirms that the source of a copy is permanently stopped. A deployment without Copy requires it
	// to replace a copy.
	SourceStopped bool
	// Timeout limits the wait for readiness. The default is 90 s.
	Timeout time.Duration
	// Gates adds the findings of lint to the decision that precedes the replacement of each pod. The caller passes
	// them, because the rules are in suites/.
	Gates Gates

	// existing is set by withExistingSizes.
	existing *vaultSizes
	// keepsSeal is true if withExisting read Seal from the cluster, so that checkSeal need not read it again.
	keepsSeal bool
}

// Gates provides the value of fault.Env.Gates for a Vault.
type Gates interface {
	Of(*target.Target) func(context.Context, fault.GateScope) error
}

// Custody specifies how the pods connect to the key store.
type Custody struct {
	// Endpoint is the host:port of Secret Manager's gRPC API. The default is Google's endpoint.
	Endpoint string
	// Project is the Google Cloud project. A local server requires it too.
	Project string
	// Region is the region of new secrets. If it is empty, secrets use automatic replication, which an
	// organization policy may forbid.
	Region string
	// Audience is the audience of the service account token that the sidecar presents.
	Audience string
	// CAPEM contains the CA certificates that verify the endpoint. The default is the system roots.
	CAPEM []byte
	// Prefix is the prefix of every secret name. The default is "vault".
	Prefix string
	// CIDRs are the endpoint's address ranges, which the network policy allows. The default is the
	// addresses that Endpoint's host resolves to on the caller's machine.
	CIDRs []string
}

func (o Options) withDefaults() (Options, error) {
	o.Namespace = cmp.Or(o.Namespace, DefaultNamespace)
	o.Overlay = cmp.Or(o.Overlay, DefaultOverlay)
	o.Host = cmp.Or(o.Host, DefaultHost)
	o.Custody.Prefix = cmp.Or(o.Custody.Prefix, DefaultPrefix)
	o.Timeout = cmp.Or(o.Timeout, readyTimeout)
	if v, err := version.ParseSemantic(o.VaultVersion); o.VaultVersion != "" && (err != nil || v.String() != o.VaultVersion || v.BuildMetadata() != "") {
		return o, fmt.Errorf("invalid Options.VaultVersion %q: use MAJOR.MINOR.PATCH, such as 1.21.4", o.VaultVersion)
	}
	if err := o.Seal.Check(); err != nil {
		return o, fmt.Errorf("Options.Seal: %w", err)
	}
	if o.Zones < 0 || o.Zones > Pods {
		return o, fmt.Errorf("invalid Options.Zones %d: Vault has %d pods, so use 1 to %d zones", o.Zones, Pods, Pods)
	}
	if o.Custody.Project == "" {
		return o, errors.New("a key store project is required: set Options.Custody.Project to the project that stores the unseal keys")
	}
	if o.Custody.Audience == "" {
		return o, errors.New("a key store audience is required: set Options.Custody.Audience to the audience that the key store accepts in service account tokens")
	}
	for _, cidr := range o.Custody.CIDRs {
		if _, err := netip.ParsePrefix(cidr); err != nil {
			return o, fmt.Errorf("invalid Options.Custody.CIDRs entry %q: must be in CIDR notation", cidr)
		}
	}
	return o, nil
}

func (o Options) disposable() bool {
	return o.Disposable || cmp.Or(o.Overlay, DefaultOverlay) == DefaultOverlay
}

// CheckRequired returns an error if a setting is missing that has no safe default. It needs no cluster. [Deploy] calls
// it too.
func (o Options) CheckRequired() error {
	if o.ForRestore {
		return o.requireIdentity("a restore needs the version and the seal of the Vault that took the snapshot")
	}
	return o.requireSnapshots()
}

// requireIdentity is CheckRequired where no cluster shows which Vault the data belongs to.
func (o Options) requireIdentity(why string) error {
	var lines []string
	if o.VaultVersion == "" {
		lines = append(lines, "`vaultVersion: VERSION`")
	}
	if o.Seal == "" {
		lines = append(lines, "`seal: shamir` (or `seal: gcpckms://KEY`)")
	}
	if len(lines) == 0 || o.disposable() {
		return o.requireSnapshots()
	}
	return errors.Join(fmt.Errorf("%s: add %s to the settings", why, strings.Join(lines, " and ")), o.requireSnapshots())
}

// address is a destination that a network policy allows.
type address struct {
	cidr string
	port int32
}

// custodyPort is the port of the Google Secret Manager API.
const custodyPort = 443

// resolve returns the addresses of the key store endpoint, for the network policy.
func (c Custody) resolve(lookup func(host string) ([]net.IP, error)) ([]address, error) {
	port := int32(custodyPort)
	host := ""
	if c.Endpoint != "" {
		h, p, err := net.SplitHostPort(c.Endpoint)
		if err != nil {
			return nil, fmt.Errorf("key store endpoint %q is not host:port: %w", c.Endpoint, err)
		}
		n, err := strconv.ParseUint(p, 10, 16)
		if err != nil || n == 0 {
			return nil, fmt.Errorf("key store endpoint %q has no port number", c.Endpoint)
		}
		host, port = h, int32(n)
	}
	var out []address
	for _, cidr := range c.CIDRs {
		out = append(out, address{cidr, port})
	}
	if len(out) > 0 {
		return out, nil
	}
	if host == "" {
		return nil, errors.New("the NetworkPolicy requires the address ranges of Google Secret Manager: set Options.Custody.CIDRs, for example to 199.36.153.8/30 for private.googleapis.com")
	}
	ips, err := lookup(host)
	if err != nil {
		return nil, fmt.Errorf("cannot resolve key store host %q (set Options.Custody.CIDRs to the address ranges at which the pods reach it): %w", host, err)
	}
	if len(ips) == 0 {
		return nil, fmt.Errorf("cannot resolve key store host %q: set Options.Custody.CIDRs to the address ranges at which the pods reach it", host)
	}
	for _, ip := range ips {
		addr, _ := netip.AddrFromSlice(ip)
		addr = addr.Unmap()
		out = append(out, address{netip.PrefixFrom(addr, addr.BitLen()).String(), port})
	}
	return out, nil
}
