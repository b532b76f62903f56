package ops

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/version"
	certutil "k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

// tokenSigner describes how this cluster signs ServiceAccount tokens. A field is empty if it could not be read.
type tokenSigner struct {
	issuer string
	keys   []jose.JSONWebKey
}

// applyDefaultIssuer sets the issuer that Vault before 1.11 requires by default. Later versions and OpenBao, which
// starts at 2.0, accept any issuer unless the mount names one.
func applyDefaultIssuer(mounts []clients.Mount, vaultVersion string) {
	have, err := version.ParseGeneric(vaultVersion)
	if err != nil || have.AtLeast(version.MajorMinor(1, 11)) {
		return
	}
	for i, m := range mounts {
		if m.DefaultIssuer {
			mounts[i].Issuer = clients.LegacyIssuer
		}
	}
}

// readTokenSigner reads only what the mounts and their roles need.
func readTokenSigner(ctx context.Context, t *target.Target, mounts []clients.Mount, roles []boundRole) (signer tokenSigner, failed error) {
	read := func(path string, into any) {
		body, err := t.Client.Discovery().RESTClient().Get().AbsPath(path).SetHeader("Accept", "*/*").DoRaw(ctx)
		if err != nil && !apierrors.IsNotFound(err) {
			failed = errors.Join(failed, fmt.Errorf("reading %s: %w", path, err))
		}
		_ = json.Unmarshal(body, into) // evaluateAuthMount warns about what is missing
	}
	if slices.ContainsFunc(mounts, func(m clients.Mount) bool { return m.Issuer != "" }) ||
		slices.ContainsFunc(roles, func(role boundRole) bool { return role.audience != "" && !role.mount.Reviewer }) {
		var discovery struct{ Issuer string }
		read("/.well-known/openid-configuration", &discovery)
		signer.issuer = discovery.Issuer
	}
	if slices.ContainsFunc(mounts, func(m clients.Mount) bool { return len(m.PEMKeys) > 0 }) {
		var set jose.JSONWebKeySet
		read("/openid/v1/jwks", &set)
		signer.keys = set.Keys
	}
	return signer, failed
}

// signsWith reports whether one of the PEM keys or certificates verifies the cluster's tokens.
func (s tokenSigner) signsWith(pemKeys []string) bool {
	keys, _ := keyutil.ParsePublicKeysPEM([]byte(strings.Join(pemKeys, "\n")))
	for _, key := range keys {
		public, ok := key.(interface{ Equal(crypto.PublicKey) bool })
		if ok && slices.ContainsFunc(s.keys, func(own jose.JSONWebKey) bool { return public.Equal(own.Key) }) {
			return true
		}
	}
	return false
}

// evaluateAuthMount returns the setting that makes every login at a mount fail, if there is one, and its warnings.
func evaluateAuthMount(m clients.Mount, cluster clients.Cluster, signer tokenSigner, now time.Time) (defect string, found assess.Result) {
	prefix := "auth/" + m.Path + ": "
	if m.Denied != nil {
		return "", found
	}
	u, err := url.Parse(m.Host)
	ca, _ := certutil.ParseCertsPEM([]byte(m.CA))
	caExpires := issuer.LastExpiry([]byte(m.CA))
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" || strings.ContainsAny(u.Host, "$(){}"):
		return fmt.Sprintf("kubernetes_host %.100q is not a valid URL", m.Host), found
	case cluster.IsService(u.Hostname()) && (u.Scheme != "https" || !slices.Contains(cluster.Ports, clients.Port(u))):
		return fmt.Sprintf("kubernetes_host is %s, but that Service only serves HTTPS on port %s", u.Redacted(), strings.Join(cluster.Ports, ", ")), found
	case u.Scheme == "https" && !caExpires.IsZero() && caExpires.Before(now):
		return "kubernetes_ca_cert expired on " + caExpires.UTC().Format(time.DateOnly), found
	case m.Location < clients.External:
		return "", found // the remaining settings may describe another cluster
	case m.Location == clients.External:
	case m.CA == "" && m.NoLocalCredentials:
		found.WarnOf(conformance.Cause{Fix: "Set kubernetes_ca_cert, and repeat the other settings, which a write resets."},
			"%sdisable_local_ca_jwt is set without kubernetes_ca_cert, so Vault verifies the API server with the system's root certificates", prefix)
	case m.CA != "" && len(cluster.CA) == 0:
		found.NotTested("%scannot compare kubernetes_ca_cert with this cluster's CA, because ConfigMap kube-root-ca.crt cannot be read", prefix)
	case m.CA != "" && !cluster.Trusts(ca):
		return "kubernetes_ca_cert is not the CA of this cluster (ConfigMap kube-root-ca.crt)", found
	}
	if !m.ReviewerKnown {
		found.NotTested("%sthis Vault version does not report whether token_reviewer_jwt is set: if it is a token that is bound to a pod, restarting the pod ends all logins", prefix)
	}
	switch {
	case m.Issuer == "" || m.Issuer == signer.issuer:
	case signer.issuer == "":
		found.NotTested("%scannot compare issuer with this cluster's, because /.well-known/openid-configuration cannot be read", prefix)
	case m.Issuer == clients.LegacyIssuer:
		found.Warn("%sthe mount validates the issuer of legacy Secret tokens, but the tokens of pods have the issuer %s: set disable_iss_validation=true", prefix, signer.issuer)
	default:
		return fmt.Sprintf("issuer is %.100q, but this cluster's tokens have the issuer %s", m.Issuer, signer.issuer), found
	}
	switch {
	case len(m.PEMKeys) == 0:
	case len(signer.keys) == 0:
		found.NotTested("%scannot compare pem_keys with this cluster's signing keys, because /openid/v1/jwks cannot be read", prefix)
	case !signer.signsWith(m.PEMKeys):
		return "pem_keys has none of this cluster's signing keys (/openid/v1/jwks)", found
	}
	return "", found
}
