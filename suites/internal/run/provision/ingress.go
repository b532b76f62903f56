package provision

import (
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

// httpsPort is used where an ingress names no port.
const httpsPort = 443

// Ingress finds the Ingress, Gateway or Route that serves Vault over HTTPS, for a load that is to use it. It only
// reads. name describes the object for the report.
func Ingress(ctx context.Context, t *target.Target) (_ *probe.Ingress, name string, err error) {
	routes, err := ingress.To(ctx, t)
	if err != nil {
		return nil, "", err
	}
	chosen, err := chooseIngress(routes.Doors, t.Ingress)
	if err != nil {
		return nil, "", err
	}
	found := &probe.Ingress{
		Address: "https://" + chosen.Name(), CA: slices.Concat(t.CA, []byte("\n")),
		Via: net.JoinHostPort(chosen.Addresses[0], strconv.Itoa(cmp.Or(chosen.Port, httpsPort))),
	}
	for _, secret := range chosen.Secrets {
		namespace, secretName, _ := strings.Cut(secret, "/")
		s, err := t.Client.CoreV1().Secrets(namespace).Get(ctx, secretName, metav1.GetOptions{})
		if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
			continue // a public CA may have signed the certificate
		}
		if err != nil {
			return nil, "", fmt.Errorf("reading the certificate of %s: %w", chosen.Object, err)
		}
		found.CA = slices.Concat(found.CA, certificates(s.Data[corev1.TLSCertKey]), certificates(s.Data["ca.crt"]))
	}
	return found, fmt.Sprintf("%s (%s at %s)", chosen.Object, found.Address, found.Via), nil
}

// chooseIngress prefers the one that the target file names, and otherwise takes the first with a host and an address.
func chooseIngress(candidates []ingress.Route, configured []target.FileIngress) (ingress.Route, error) {
	if len(configured) > 0 {
		chosen := ingress.Told(configured[0].Host, configured[0].Address)
		for _, d := range candidates {
			if d.Serves(chosen.Host) {
				chosen.Object, chosen.Secrets = d.Object, slices.Concat(chosen.Secrets, d.Secrets)
			}
		}
		return chosen, nil
	}
	const fix = "set `ingress: [{host: HOST, address: ADDRESS}]` in a target file"
	if len(candidates) == 0 {
		return ingress.Route{}, errors.New("no Ingress, Gateway or Route serves Vault over HTTPS: " + fix + ", or omit --via-ingress")
	}
	i := slices.IndexFunc(candidates, func(d ingress.Route) bool { return d.Host != "" && len(d.Addresses) > 0 })
	if i < 0 {
		return ingress.Route{}, fmt.Errorf("%s has no host, or no address in its status: %s", candidates[0].Object, fix)
	}
	return candidates[i], nil
}

// certificates keeps only the certificates of PEM data, because some Secrets hold the private key in the same file.
func certificates(data []byte) (kept []byte) {
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			kept = append(kept, pem.EncodeToMemory(block)...)
		}
	}
	return kept
}
