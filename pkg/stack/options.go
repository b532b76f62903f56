// Package stack deploys the hardened Vault and waits until it can be certified:
//
//	err := stack.Deploy(ctx, config, stack.Options{
//		Overlay: "gke", Host: "vault.example.com",
//		Custody: stack.Custody{
//			Project: "my-project", Audience: "https://secretmanager.googleapis.com", CIDRs: []string{"199.36.153.8/30"},
//		},
//	})
//
// Doing it again changes only what is different. Render returns the manifests
// for those who apply them by other means.
package stack

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/custody"
)

// Names of what is deployed.
const (
	DefaultNamespace = "vault"
	DefaultOverlay   = "kind"
	DefaultPrefix    = "vault"
	DefaultHost      = "vault.vaultproof.test"

	overlayGKE = "gke"

	statefulSetName = "vault"
	drillName       = "vault-restore-drill"
	headlessService = "vault-internal"
	activeService   = "vault-active"
	tlsSecret       = "vault-server-tls"
	caConfigMap     = "vault-ca"
	custodyMap      = "vault-custody"
	configMap       = "vault-config"

	// Pods is how many Vault servers the stack has, and how many voters it needs.
	Pods = 3

	podSelector = "app.kubernetes.io/name=vault,app.kubernetes.io/instance=vault,component=server"
	zoneLabel   = "topology.kubernetes.io/zone"
)

// readyTimeout is the budget from the last applied object to certified-ready.
const readyTimeout = 90 * time.Second

// Options say what to deploy. The zero value of each field takes its default.
type Options struct {
	// Namespace of everything that is namespaced; default "vault".
	Namespace string
	// Overlay is a directory of deploy/vault/overlays; default "kind".
	Overlay string
	// Host is the public name of Vault, which its certificate bears beside those of the
	// Services; default DefaultHost. The ingress has to be told the same.
	Host string
	// GivenNamespace says that the namespace is there and stays somebody else's: it is neither changed
	// nor removed. Nothing else may run in it, because the stack's network policies shut all of it.
	GivenNamespace bool
	// NodeSelector and Tolerations say on which nodes Vault runs; nil leaves that to the overlay, and
	// what is empty and not nil allows any node, or tolerates no taint.
	NodeSelector map[string]string
	Tolerations  []corev1.Toleration
	// Zones is over how many zones the three pods must be spread, from 1, which asks for none, to 3; 0
	// leaves that to the overlay.
	Zones int
	// StorageClass of the volumes that are made; empty leaves that to the overlay.
	StorageClass string
	// Registry, and a folder in it, that has copies of the images under their own names, such
	// as REGISTRY/hashicorp/vault, for nodes that reach no other; default Docker Hub.
	Registry string
	// Digests, if not nil, are those of the images in Registry, by official names such as
	// hashicorp/vault:1.21.4: nodes take these very images. `vaultproof images push` writes them down.
	Digests map[string]string
	// VaultVersion is the version of Vault, such as 1.21.4. If it is empty, an existing Vault keeps its
	// version. A new one gets that of the manifests, or the newest in Digests if they lack that one.
	// A newer version than the existing one is rolled out; an older one is refused with ErrDowngrade.
	VaultVersion string
	// VaultBuild describes a build that the nodes have in place of the official image; empty means the
	// official image. Pods are replaced when it changes. Its executable must have no file capability.
	VaultBuild string
	// Sidecar tells one build of the bootstrap sidecar from another where both have the same
	// tag, such as the image's digest: pods are replaced when it changes. It may be empty. With
	// Registry, a digest (sha256:…) has to be the one that the image has there: nodes take it by
	// that, for by its tag they would keep the one they have.
	Sidecar string
	// Custody is where the sidecars keep the keys.
	Custody Custody
	// Snapshots is where the active pod's sidecar stores a snapshot of Vault's data every hour, as
	// gs://bucket/prefix, which it may read, write and delete in; empty means that none are taken. Every
	// day one of them is restored into a Vault that is thrown away.
	Snapshots string
	// Store reads the same custody from here. With it, readiness includes the
	// provisioner token and the voters; without it, only what Kubernetes shows.
	Store custody.Store
	// Timeout bounds the wait for certified-ready; default 90 s.
	Timeout time.Duration
}

// Custody is where and how the pods reach the keys.
type Custody struct {
	// Endpoint is host:port of Secret Manager's gRPC API; empty means Google's.
	Endpoint string
	// Project is the Google Cloud project, also of a local server.
	Project string
	// Region that new secrets are kept in; empty leaves that to Google, which an organisation
	// may forbid.
	Region string
	// Audience of the service-account token that the sidecar presents.
	Audience string
	// CAPEM verifies the endpoint; empty means the system's roots.
	CAPEM []byte
	// Prefix of every secret's name; default "vault".
	Prefix string
	// CIDRs are the networks at which the endpoint is reached, which the network
	// policy opens. Default: the addresses that Endpoint's host has here.
	CIDRs []string
}

func (o Options) withDefaults() (Options, error) {
	if o.Namespace == "" {
		o.Namespace = DefaultNamespace
	}
	if o.Overlay == "" {
		o.Overlay = DefaultOverlay
	}
	if o.Host == "" {
		o.Host = DefaultHost
	}
	if o.Custody.Prefix == "" {
		o.Custody.Prefix = DefaultPrefix
	}
	if o.Timeout == 0 {
		o.Timeout = readyTimeout
	}
	if v, err := version.ParseSemantic(o.VaultVersion); o.VaultVersion != "" && (err != nil || v.String() != o.VaultVersion || v.BuildMetadata() != "") {
		return o, fmt.Errorf("invalid Options.VaultVersion %q: use MAJOR.MINOR.PATCH, such as 1.21.4", o.VaultVersion)
	}
	if o.Zones < 0 || o.Zones > Pods {
		return o, fmt.Errorf("Options.Zones is %d: Vault has %d pods, which can be in 1 to %d zones", o.Zones, Pods, Pods)
	}
	if o.Custody.Project == "" {
		return o, errors.New("no custody project is given: set Options.Custody.Project to the project that holds the keys")
	}
	if o.Custody.Audience == "" {
		return o, errors.New("no custody audience is given: set Options.Custody.Audience to the audience that the custody endpoint accepts in service-account tokens")
	}
	for _, cidr := range o.Custody.CIDRs {
		if _, err := netip.ParsePrefix(cidr); err != nil {
			return o, fmt.Errorf("Options.Custody.CIDRs holds %q, which is no network in CIDR notation", cidr)
		}
	}
	return o, nil
}

// address is one place that a network policy opens.
type address struct {
	cidr string
	port int32
}

// custodyPort is the port of Google's own API.
const custodyPort = 443

// resolve returns where the custody endpoint is, for the network policy.
func (c Custody) resolve(lookup func(host string) ([]net.IP, error)) ([]address, error) {
	port := int32(custodyPort)
	host := ""
	if c.Endpoint != "" {
		h, p, err := net.SplitHostPort(c.Endpoint)
		if err != nil {
			return nil, fmt.Errorf("the custody endpoint %q is not host:port: %w", c.Endpoint, err)
		}
		n, err := strconv.ParseUint(p, 10, 16)
		if err != nil || n == 0 {
			return nil, fmt.Errorf("the custody endpoint %q has no port number", c.Endpoint)
		}
		host, port = h, int32(n)
	}
	if len(c.CIDRs) > 0 {
		var out []address
		for _, cidr := range c.CIDRs {
			out = append(out, address{cidr, port})
		}
		return out, nil
	}
	if host == "" {
		return nil, errors.New("custody is Google Secret Manager, but the network policy needs its networks: set Options.Custody.CIDRs, for example to 199.36.153.8/30 for private.googleapis.com")
	}
	ips, err := lookup(host)
	if err != nil {
		return nil, fmt.Errorf("the custody host %q has no address here, set Options.Custody.CIDRs to the networks at which the pods reach it: %w", host, err)
	}
	if len(ips) == 0 {
		return nil, fmt.Errorf("the custody host %q has no address here: set Options.Custody.CIDRs to the networks at which the pods reach it", host)
	}
	var out []address
	for _, ip := range ips {
		out = append(out, address{single(ip.String()), port})
	}
	return out, nil
}

// single is the network that holds only ip.
func single(ip string) string {
	if addr, err := netip.ParseAddr(ip); err == nil {
		addr = addr.Unmap()
		return netip.PrefixFrom(addr, addr.BitLen()).String()
	}
	return ip
}
