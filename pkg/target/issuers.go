package target

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"sync"
	"time"
)

// podChain is the certificate chain that a pod presents, leaf first.
type podChain struct {
	pod   string
	chain []*x509.Certificate
}

// certificates returns the chains of all pods that respond. It sends no data after the handshake.
func (t *Target) certificates(ctx context.Context) ([]podChain, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]podChain, len(pods))
	var wait sync.WaitGroup
	for i := range pods {
		wait.Go(func() {
			if chain, err := t.ServedChain(ctx, pods[i].Name, queryTimeout); err == nil {
				all[i] = podChain{pods[i].Name, chain}
			}
		})
	}
	wait.Wait()
	return slices.DeleteFunc(all, func(s podChain) bool { return len(s.chain) == 0 }), nil
}

// issuers returns the roots that verify the chain, if any. Nil roots means the system roots. It ignores the names in
// the certificate, and whether the certificate or its CA has expired.
func (s podChain) issuers(roots *x509.CertPool) []*x509.Certificate {
	leaf := s.chain[0]
	intermediates := x509.NewCertPool()
	for _, c := range s.chain[1:] {
		intermediates.AddCert(c)
	}
	var all []*x509.Certificate
	for _, at := range []time.Time{time.Now(), leaf.NotAfter, leaf.NotBefore} {
		paths, err := leaf.Verify(x509.VerifyOptions{
			Roots: roots, Intermediates: intermediates, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
		})
		if err != nil {
			continue
		}
		for _, path := range paths {
			all = append(all, path[len(path)-1])
		}
		break
	}
	return all
}

// signedBy reports whether a PEM bundle verifies the chain of any pod.
func signedBy(bundle []byte, seen []podChain) bool {
	roots := x509.NewCertPool()
	return roots.AppendCertsFromPEM(bundle) && slices.ContainsFunc(seen, func(s podChain) bool { return len(s.issuers(roots)) > 0 })
}

// publicCA returns, in PEM, the roots that verify the pods' chains. Nil roots means the system roots.
func publicCA(roots *x509.CertPool, seen []podChain) []byte {
	var text bytes.Buffer
	var distinct []*x509.Certificate
	for _, s := range seen {
		for _, root := range s.issuers(roots) {
			if !slices.ContainsFunc(distinct, root.Equal) {
				distinct = append(distinct, root)
				_ = pem.Encode(&text, &pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}) // writing to a buffer cannot fail
			}
		}
	}
	return text.Bytes()
}
