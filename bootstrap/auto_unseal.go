package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/sidecar"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/pkg/base/egress"
)

func (c *config) checkAutoUnseal() error {
	address, err := netip.ParseAddrPort(c.tokenListen)
	switch {
	case c.tokenListen != "" && (c.KMSKey == "" || c.Endpoint == ""):
		return errors.New("--token-listen requires --kms-key and --custody-endpoint")
	case c.tokenListen != "" && (err != nil || !address.Addr().IsLoopback()):
		return fmt.Errorf("--token-listen %q must be a loopback address, such as 127.0.0.1:8212", c.tokenListen)
	case c.KMSKey != "" && c.storageDir == "":
		return errors.New("--kms-key requires --storage-dir, where the sidecar saves the recovery keys until they are stored")
	case c.KMSKey != "" && c.shares > storage.MaxSavedKeys:
		return fmt.Errorf("--shares %d is too large with --kms-key: use at most %d", c.shares, storage.MaxSavedKeys)
	}
	return nil
}

// autoUnseal adds the components for --kms-key.
func (c *config) autoUnseal(ctx context.Context, p *parts) error {
	key, release, err := c.Seal(ctx)
	if err != nil || key == nil {
		return err
	}
	closeOthers := p.close
	p.close = func() {
		release()
		closeOthers()
	}
	p.keyCheck.KMS = key
	p.sidecar.AutoUnseal = &sidecar.AutoUnseal{Key: key, Container: c.control}
	if c.tokenListen != "" {
		p.tokens, err = key.Metadata(ctx, "")
	}
	return err
}

// serveTokens serves Vault's access token until ctx is done. Google's library supports only HTTP for that.
func serveTokens(ctx context.Context, address string, tokens *egress.Metadata, log *slog.Logger) error {
	server := &http.Server{Addr: address, Handler: egress.Proxy{Metadata: tokens, Log: log}, ReadHeaderTimeout: 10 * time.Second}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	err := server.ListenAndServe()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serving Vault's token on --token-listen: %w", err)
}
