package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"syscall"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

// Source is the local Vault.
type Source interface {
	// Active reports whether it is the active one.
	Active(ctx context.Context) (bool, error)
	// Cluster returns its cluster ID, or its [Series].
	Cluster(ctx context.Context) (string, error)
	// Snapshot opens a stream of its data. The caller closes it.
	Snapshot(ctx context.Context, token []byte) (io.ReadCloser, error)
}

// Tokens provides the snapshot token. The caller wipes it.
type Tokens interface {
	Token(ctx context.Context) ([]byte, error)
}

// CustodyToken reads the token from the key store each time, so that a rotated token is used immediately.
type CustodyToken struct {
	Ring   *keys.Ring
	Secret string // its name
}

// Token implements Tokens.
func (c CustodyToken) Token(ctx context.Context) ([]byte, error) { return c.Ring.Get(ctx, c.Secret) }

// Of returns a Source backed by v.
func Of(v *vault.Client) Source { return source{v} }

type source struct{ *vault.Client }

// Snapshot implements Source.
func (s source) Snapshot(ctx context.Context, token []byte) (io.ReadCloser, error) {
	client, err := s.As(token)
	if err != nil {
		return nil, err
	}
	client.SetClientTimeout(0) // a big one takes long; ctx bounds it
	req := client.NewRequest(http.MethodGet, "/v1/sys/storage/raft/snapshot")
	//lint:ignore SA1019 the typed call wants a writer, and a store wants a reader
	resp, err := client.RawRequestWithContext(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("requesting a snapshot from Vault: %w", err)
	}
	return resp.Body, nil
}

// Taken is a snapshot that was stored, read back and verified.
type Taken struct {
	Name  string
	At    time.Time
	Index uint64
	Size  int64 // bytes
}

// errNotActive means that Vault is a standby, which takes no snapshots.
var errNotActive = errors.New("this Vault is no longer active")

// Take stores and verifies one snapshot, and then deletes the expired ones. If the store is full, it makes room
// first.
func (t *Taker) Take(ctx context.Context) (Taken, error) {
	ctx, cancel := context.WithTimeout(ctx, takeTimeout)
	defer cancel()
	if active, err := t.Source.Active(ctx); err != nil {
		return Taken{}, err
	} else if !active {
		return Taken{}, errNotActive
	}
	cluster, err := t.Source.Cluster(ctx)
	if err != nil {
		return Taken{}, err
	}
	sent := newDigest()
	name, err := t.store(ctx, cluster, sent)
	for errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		if err := t.makeRoom(ctx, cluster, err); err != nil {
			return Taken{}, err
		}
		sent = newDigest()
		name, err = t.store(ctx, cluster, sent)
	}
	if err != nil {
		return Taken{}, err
	}
	done, err := t.verifyNew(ctx, cluster, name, sent)
	if err != nil {
		return Taken{}, fmt.Errorf("cannot read back the new snapshot, so older snapshots are kept: %w", err)
	}
	if err := t.prune(ctx, cluster); err != nil {
		return done, fmt.Errorf("deleting old snapshots after storing %s: %w", name, err)
	}
	return done, nil
}

// store streams a snapshot from Vault to the store, and hashes it into sent.
func (t *Taker) store(ctx context.Context, cluster string, sent *digest) (name string, err error) {
	token, err := t.Tokens.Token(ctx)
	if err != nil {
		return "", fmt.Errorf("reading the snapshot token: %w", err)
	}
	defer clear(token)
	ctx, end := t.streaming(ctx)
	defer func() {
		if err != nil && errors.Is(context.Cause(ctx), errCanceled) {
			name, err = "", errCanceled
		}
		end()
	}()
	body, err := t.Source.Snapshot(ctx, token)
	if vault.Denied(err) {
		return "", fmt.Errorf("the snapshot token in the key store is no longer valid or lacks the snapshot policy: %w", err)
	} else if err != nil {
		return "", err
	}
	defer body.Close()
	stream := newTap(body)
	defer stream.close()
	meta, err := stream.begin()
	if err != nil {
		return "", fmt.Errorf("reading Vault's snapshot: %w", err)
	}
	name = Name(objectstore.Now(t.Store), meta.Index, cluster)
	if err := t.Store.Put(ctx, name, io.TeeReader(stream, sent)); err != nil {
		return "", fmt.Errorf("storing a snapshot: %w", err)
	}
	return name, nil
}
