// Package connect defines the Vault and key store flags shared by the sidecar's subcommands, and lets environment
// variables set any flag.
package connect

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/bootstrap/internal/mounted"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Options locate Vault and the key store.
type Options struct {
	VaultAddr, VaultCA, VaultServerName string
	Endpoint, Project, Audience         string // for the key store
	CA, TokenFile                       string // files for the key store
	Prefix                              string // of all secret names
	Region                              string // for new secrets
	KMSKey                              string // with which Vault unseals itself; empty for a Shamir seal
	Copy                                bool   // see keys.User
	// LastGood has the copies that Parse substitutes for the mounted files.
	LastGood mounted.Dir
}

const lastGoodFlag = "last-good-dir"

// mountedFlags name the mounted files, in all commands that have them.
var mountedFlags = []string{
	"tls-cert", "tls-key", "vault-ca", "published-ca", "custody-ca", "custody-token-file", "kube-token-file", "policy-dir",
}

// Flags adds a flag for each of the options.
func (o *Options) Flags(fs *flag.FlagSet) {
	fs.StringVar(&o.VaultAddr, "vault-addr", "https://127.0.0.1:8200", "address of the Vault in this pod; must be an HTTPS loopback address")
	fs.StringVar(&o.VaultCA, "vault-ca", "/vault/tls/ca.crt", "file with the CA (PEM) of Vault's certificate")
	fs.StringVar(&o.VaultServerName, "vault-server-name", "localhost", "server name to verify in Vault's certificate")
	fs.StringVar(&o.Endpoint, "custody-endpoint", "", "host:port of the Secret Manager server; defaults to Google Secret Manager")
	fs.StringVar(&o.Project, "custody-project", "", "Google Cloud project that contains the secrets")
	fs.StringVar(&o.Audience, "custody-audience", "", "audience of the token used to authenticate to the key store")
	fs.StringVar(&o.CA, "custody-ca", "", "file with the CA (PEM) of the key store endpoint; the system CAs are used if the file does not exist")
	fs.StringVar(&o.TokenFile, "custody-token-file", "/var/run/secrets/custody/token", "file with the service account token used to authenticate to the key store")
	fs.StringVar(&o.Prefix, "custody-prefix", "vault", "prefix of all secret names")
	fs.StringVar(&o.Region, "custody-region", "", "region in which to store new secrets; if empty, Google chooses, which an organization policy might forbid")
	fs.StringVar(&o.KMSKey, "kms-key", "", "resource name of the Cloud KMS key in Vault's gcpckms seal; empty for a Shamir seal")
	fs.StringVar((*string)(&o.LastGood), lastGoodFlag, "", "private in-memory directory in which the sidecar keeps the "+
		"last valid version of each mounted file, for itself and its commands; if empty, they read the mounted files")
	fs.BoolVar(&o.Copy, "copy", false, "this deployment is a copy, and changes no keys, tokens or snapshots of another Vault; set by \"vaultproof deploy --copy\"")
}

// Parse reads args into fs. A flag that is not given falls back to the
// environment variable of its name in capitals (-pod-name to POD_NAME), then to
// its default. The path of a mounted file is then replaced by that of its last good copy.
func Parse(fs *flag.FlagSet, args []string, env func(string) (string, bool)) error {
	if err := fs.Parse(args); err != nil {
		return fmt.Errorf("reading the command line: %w", err)
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("unknown argument %q: this command accepts only flags, see --help", fs.Arg(0))
	}
	given := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = true })
	var errs []error
	fs.VisitAll(func(f *flag.Flag) {
		name := strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		if v, ok := env(name); ok && v != "" && !given[f.Name] {
			if err := fs.Set(f.Name, v); err != nil {
				errs = append(errs, fmt.Errorf("environment variable %s: %w", name, err))
			}
		}
	})
	dir := fs.Lookup(lastGoodFlag)
	for _, name := range mountedFlags {
		file := fs.Lookup(name)
		if dir != nil && file != nil {
			errs = append(errs, file.Value.Set(mounted.Dir(dir.Value.String()).Resolve(file.Value.String())))
		}
	}
	return errors.Join(errs...)
}

// Check returns an error if a required option is missing.
func (o Options) Check() error {
	switch {
	case o.Project == "":
		return errors.New("--custody-project is required: set it to the project that contains the secrets")
	case o.Prefix == "":
		return errors.New("--custody-prefix must not be empty: set it to a prefix for secret names, such as vault")
	}
	return nil
}

// CheckSeal validates the number of unseal keys and the threshold.
func CheckSeal(shares, threshold int) error {
	if shares < 1 || threshold < 1 || threshold > shares {
		return fmt.Errorf("invalid --shares %d with --threshold %d: both must match the sidecar's", shares, threshold)
	}
	return nil
}

// Vault returns a client for the local Vault.
func (o Options) Vault() (*vault.Client, error) {
	return vault.New(o.VaultAddr, o.VaultCA, o.VaultServerName)
}

// Peers returns clients for the other pods' Vaults, by pod name. addresses is a comma-separated list for all pods,
// and pod is the name of this pod.
func (o Options) Peers(pod, addresses string) (map[string]*vault.Client, error) {
	peers := map[string]*vault.Client{}
	for _, addr := range List(addresses) {
		u, err := url.Parse(addr)
		if err != nil {
			return nil, fmt.Errorf("peer address %q in --peers: %w", addr, err)
		}
		name := cmp.Or(PodOf(u), u.Host)
		if name == pod {
			continue
		}
		if peers[name], err = vault.NewPeer(addr, o.VaultCA); err != nil {
			return nil, err
		}
	}
	return peers, nil
}

// PodOf returns the pod that a peer's address names. It is empty for an IP address.
func PodOf(peer *url.URL) string {
	if net.ParseIP(peer.Hostname()) != nil {
		return ""
	}
	pod, _, _ := strings.Cut(peer.Hostname(), ".")
	return pod
}

// List splits a flag value at commas and drops empty elements.
func List(s string) []string {
	var out []string
	for part := range strings.SplitSeq(s, ",") {
		part = strings.TrimSpace(part)
		if part != "" {
			out = append(out, part)
		}
	}
	return out
}

// Custody connects to the key store. The caller must close the client.
func (o Options) Custody(ctx context.Context) (*custody.Client, error) {
	return custody.Dial(ctx, o.custody())
}

// User returns the access of a pod's deployment to the keys. client is nil without the Kubernetes API.
func (o Options) User(ring *keys.Ring, pod string, client *kube.Client) keys.User {
	user := keys.User{Ring: ring, Copy: o.Copy}
	if client != nil {
		user.Holder = keys.FirstHolder(pod, client.Namespace(), client.Cluster())
	}
	return user
}

// Seal connects to the Cloud KMS key. The key is nil for a Shamir seal. The caller must call release.
func (o Options) Seal(ctx context.Context) (key *kms.Key, release func(), err error) {
	if o.KMSKey == "" {
		return nil, func() {}, nil
	}
	key, err = kms.Dial(ctx, o.custody(), o.KMSKey)
	return key, func() { _ = key.Close() }, err
}

func (o Options) custody() custody.Config {
	ca := o.CA
	if _, err := os.Stat(ca); errors.Is(err, os.ErrNotExist) {
		ca = ""
	}
	return custody.Config{
		Project: o.Project, Region: o.Region, Endpoint: o.Endpoint, CAFile: ca, TokenFile: o.TokenFile, Audience: o.Audience,
	}
}
