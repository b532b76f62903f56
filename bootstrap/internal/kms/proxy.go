package kms

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/egress"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// fileTokenTTL is reported for a token from a file. The kubelet replaces a projected token of one hour twelve minutes
// before it expires, and Google's library discards a token four minutes early.
const fileTokenTTL = 10 * time.Minute

// Metadata returns a metadata server that gives Vault this process's access token. The password can be empty.
func (k *Key) Metadata(ctx context.Context, password string) (*egress.Metadata, error) {
	source, err := custody.Tokens(ctx, k.config)
	if err != nil {
		return nil, err
	}
	return &egress.Metadata{Source: func() (egress.Token, error) {
		token, err := source.Token()
		if err != nil {
			return egress.Token{}, err
		}
		ttl := fileTokenTTL
		if !token.Expiry.IsZero() {
			ttl = time.Until(token.Expiry)
		}
		return egress.Token{Value: token.AccessToken, TTL: ttl, Password: password}, nil
	}}, nil
}

// Proxy returns a proxy that leads only to Cloud KMS, and the variables with which a Vault process uses it at address.
func (k *Key) Proxy(ctx context.Context, address string, log *slog.Logger) (egress.Proxy, []string, error) {
	password := rand.Text()
	metadata, err := k.Metadata(ctx, password)
	if err != nil {
		return egress.Proxy{}, nil, err
	}
	proxy := egress.Proxy{Hosts: []string{custody.KMSHost}, Log: log, Metadata: metadata}
	env := []string{"HTTPS_PROXY=http://" + address, "GCE_METADATA_HOST=" + egress.MetadataHost(address, password)}
	if k.config.Endpoint != "" {
		proxy.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			return (&net.Dialer{Timeout: callTimeout}).DialContext(ctx, "tcp", k.config.Endpoint)
		}
		env = append(env, "SSL_CERT_FILE="+k.config.CAFile)
	}
	return proxy, env, nil
}
