// Package renewal is the job that renews the stack's server certificate in a cluster without cert-manager. It never
// changes the CA, because it cannot know whether Vault's clients trust another one.
package renewal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

const serverSecret, authoritySecret = "vault-server-tls", "vault-ca-key"

// secrets is implemented by *kube.Client.
type secrets interface {
	Secret(ctx context.Context, name string) (kube.Secret, error)
	SetData(ctx context.Context, s kube.Secret, data map[string][]byte) error
}

// Main renews the certificate if it is due. env is os.LookupEnv.
func Main(ctx context.Context, args []string, env func(string) (string, bool), log *slog.Logger) error {
	if len(args) > 0 {
		return errors.New("usage: bootstrap renew-certificate")
	}
	client, err := kube.New(kube.FromEnv("", env))
	if err != nil {
		return err
	}
	return renew(ctx, client, log)
}

func renew(ctx context.Context, client secrets, log *slog.Logger) error {
	server, err := client.Secret(ctx, serverSecret)
	if err != nil {
		return err
	}
	if server.Metadata.Annotations["cert-manager.io/certificate-name"] != "" {
		log.Info("cert-manager renews the certificate")
		return nil
	}
	leaf, err := issuer.Leaf(keypair(server).Cert)
	if err != nil {
		return fmt.Errorf("reading Secret %s: %w: run `vaultproof deploy`", serverSecret, err)
	}
	if time.Now().Before(issuer.RenewAt(leaf)) {
		log.Info("the certificate is not due for renewal", "due", issuer.RenewAt(leaf), "expires", leaf.NotAfter)
		return nil
	}
	authority, err := client.Secret(ctx, authoritySecret)
	if err != nil {
		return err
	}
	next, err := sign(keypair(authority), keypair(server), leaf.NotAfter)
	if err != nil {
		return fmt.Errorf("cannot renew the certificate with Secret %s: %w: run `vaultproof deploy`", authoritySecret, err)
	}
	err = client.SetData(ctx, server, map[string][]byte{"tls.crt": next.Cert, "tls.key": next.Key})
	if err != nil {
		return err
	}
	log.Info("renewed the certificate", "expires", issuer.LastExpiry(next.Cert))
	return nil
}

// sign returns the successor of the current certificate, which expires at the given time.
func sign(authority, current issuer.Keypair, expires time.Time) (issuer.Keypair, error) {
	root, err := issuer.LoadCA(authority)
	if err != nil {
		return issuer.Keypair{}, err
	}
	if !root.NotAfter().After(expires) {
		return issuer.Keypair{}, fmt.Errorf("the root CA is only valid until %s", root.NotAfter().UTC().Format(time.RFC3339))
	}
	return root.Renew(current)
}

func keypair(s kube.Secret) issuer.Keypair {
	return issuer.Keypair{Cert: s.Data["tls.crt"], Key: s.Data["tls.key"], CA: s.Data["ca.crt"]}
}
