package drill

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// autoUnseal lets the temporary Vault unseal itself with the Cloud KMS key. It reads no recovery key.
type autoUnseal struct{ *drill }

func (d autoUnseal) keys() string { return "the versions of the Cloud KMS key " + d.key.String() }

// fits includes a snapshot that is torn or needs a disabled version, so that its drill fails.
func (d autoUnseal) fits(ctx context.Context, info snapshot.Info) bool {
	keyring, err := d.key.Open(ctx, info.Keys)
	keyring.Wipe()
	return err == nil || errors.Is(err, custody.ErrState) || errors.Is(err, barrier.ErrTorn)
}

func (d autoUnseal) restore(ctx context.Context, t *trial, c candidate) error {
	keyring, err := d.key.Open(ctx, c.info.Keys)
	keyring.Wipe()
	switch {
	case keyStoreFailed(err):
		return untried("using the Cloud KMS key", err)
	case err != nil:
		return err
	}
	access, err := d.serveProxy(ctx)
	if err != nil {
		return untried("starting the proxy to Cloud KMS", err)
	}
	if err := d.start(ctx, t, access); err != nil {
		return err
	}
	temporary, err := t.InitAutoUnseal(ctx, t.shares, t.threshold)
	if err != nil {
		return untried("preparing an empty Vault", err)
	}
	defer temporary.Wipe()
	empty, err := t.load(ctx, temporary.Root, c.path)
	if err != nil {
		return err
	}
	err = t.AwaitReplaced(ctx, empty, t.await)
	if err == nil {
		return nil
	}
	cause := d.key.Check(ctx)
	if ctx.Err() == nil && keyStoreFailed(cause) {
		return untried("using the Cloud KMS key", cause)
	}
	return fmt.Errorf("waiting for Vault to load the snapshot: %w", err)
}

// serveProxy serves the only destination of the temporary Vault until ctx is done. A network policy cannot do this,
// because other Google APIs share the addresses of Cloud KMS, and the copy would revoke live service account keys.
func (d autoUnseal) serveProxy(ctx context.Context) (sealAccess, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return sealAccess{}, err
	}
	address := listener.Addr().String()
	// The copy retries each revocation, so logging the refusals would flood the log.
	proxy, env, err := d.key.Proxy(ctx, address, slog.New(slog.DiscardHandler))
	if err != nil {
		return sealAccess{}, errors.Join(err, listener.Close())
	}
	server := &http.Server{Handler: proxy, ReadHeaderTimeout: 10 * time.Second}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go func() { _ = server.Serve(listener) }()
	return sealAccess{stanza: d.key.SealStanza(), env: env, proxy: address}, nil
}
