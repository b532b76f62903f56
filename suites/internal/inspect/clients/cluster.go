package clients

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	certutil "k8s.io/client-go/util/cert"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Location is where the API server of an auth mount is.
type Location int

const (
	// Elsewhere is another cluster.
	Elsewhere Location = iota
	// SameCA is an unknown address with the CA of this cluster, which several clusters could share.
	SameCA
	// External is the address of this cluster in the kubeconfig. A proxy with its own certificate may serve it.
	External
	// Internal is the Service default/kubernetes, or one of its endpoints.
	Internal
)

// Cluster describes the API server of the cluster in which Vault runs.
type Cluster struct {
	// Ports are the ports of the Service default/kubernetes.
	Ports []string
	// CA is empty if it could not be read.
	CA []*x509.Certificate
	// Err has the failed requests for the endpoints and the CA, without which fewer mounts are recognized as local.
	Err error

	serviceIPs, endpoints []string
	external              string
}

func (v *Vault) readCluster(ctx context.Context) (Cluster, error) {
	service, err := v.Client.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, "kubernetes", metav1.GetOptions{})
	if err != nil {
		return Cluster{}, fmt.Errorf("reading Service default/kubernetes: %w", err)
	}
	c := Cluster{serviceIPs: service.Spec.ClusterIPs, external: v.Config.Host}
	for _, port := range service.Spec.Ports {
		c.Ports = append(c.Ports, strconv.Itoa(int(port.Port)))
	}
	endpoints, err := kube.APIServers(ctx, v.Client)
	c.Err = err
	for _, endpoint := range endpoints {
		c.endpoints = append(c.endpoints, endpoint.String())
	}
	if root, err := v.Client.CoreV1().ConfigMaps(v.Namespace).Get(ctx, "kube-root-ca.crt", metav1.GetOptions{}); err == nil {
		c.CA, _ = certutil.ParseCertsPEM([]byte(root.Data["ca.crt"]))
	} else if !apierrors.IsNotFound(err) {
		c.Err = errors.Join(c.Err, fmt.Errorf("reading ConfigMap %s/kube-root-ca.crt: %w", v.Namespace, err))
	}
	return c, nil
}

func (c Cluster) locate(m Mount) Location {
	u, err := url.Parse(m.Host)
	if m.Denied != nil || err != nil || u.Hostname() == "" {
		return Elsewhere
	}
	ca, _ := certutil.ParseCertsPEM([]byte(m.CA))
	switch {
	case c.IsService(u.Hostname()), slices.Contains(c.endpoints, net.JoinHostPort(u.Hostname(), Port(u))):
		return Internal
	case sameURL(u, c.external):
		return External
	case c.Trusts(ca), m.CA == "" && !m.NoLocalCredentials: // Vault then uses the CA of its pod
		return SameCA
	}
	return Elsewhere
}

// IsService reports whether host is a name or an IP address of the Service default/kubernetes.
func (c Cluster) IsService(host string) bool {
	const name = "kubernetes.default.svc."
	dotted := strings.ToLower(strings.TrimSuffix(host, ".")) + "."
	return strings.HasPrefix(name, dotted) || strings.HasPrefix(dotted, name) || slices.Contains(c.serviceIPs, host)
}

// Trusts reports whether a bundle has a certificate of this cluster's CA, or one that is its issuer or was issued by it.
func (c Cluster) Trusts(bundle []*x509.Certificate) bool {
	for _, own := range c.CA {
		for _, other := range bundle {
			if bytes.Equal(own.RawSubjectPublicKeyInfo, other.RawSubjectPublicKeyInfo) || own.CheckSignatureFrom(other) == nil || other.CheckSignatureFrom(own) == nil {
				return true
			}
		}
	}
	return false
}

// Port returns the port of an https URL.
func Port(u *url.URL) string { return cmp.Or(u.Port(), "443") }

// sameURL compares the paths too, because a proxy such as Rancher serves many clusters on one host.
func sameURL(u *url.URL, address string) bool {
	other, err := url.Parse(address)
	return err == nil && strings.EqualFold(u.Hostname(), other.Hostname()) && Port(u) == Port(other) && strings.Trim(u.Path, "/") == strings.Trim(other.Path, "/")
}
