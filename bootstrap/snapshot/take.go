package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"syscall"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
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
	sent, err := t.store(ctx, cluster)
	for errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		full := err
		err = t.opensCurrent(ctx)
		if err != nil {
			return Taken{}, fmt.Errorf("%w; older snapshots are kept, because a new one might not open: %w", full, err)
		}
		err = t.makeRoom(ctx, cluster, full)
		if err != nil {
			return Taken{}, err
		}
		sent, err = t.store(ctx, cluster)
	}
	if err != nil {
		return Taken{}, err
	}
	name := sent.name
	done, err := t.verifyNew(ctx, cluster, name, sent.digest)
	if err != nil {
		return Taken{}, fmt.Errorf("cannot read back the new snapshot, so older snapshots are kept: %w", err)
	}
	if sent.unverified != nil {
		return done, fmt.Errorf("cannot verify that the stored keys open %s, so older snapshots are kept: %w", name, sent.unverified)
	}
	if err := t.prune(ctx, cluster); err != nil {
		return done, fmt.Errorf("deleting old snapshots after storing %s: %w", name, err)
	}
	return done, nil
}

// upload is a snapshot that was sent to the store.
type upload struct {
	name   string
	digest *digest
	// unverified is why it is unknown whether the stored keys open it. Such a snapshot is better than none.
	unverified error
}

// store streams a snapshot from Vault to the store, unless the stored keys are known not to open it.
func (t *Taker) store(ctx context.Context, cluster string) (sent upload, err error) {
	token, err := t.Tokens.Token(ctx)
	if err != nil {
		return upload{}, fmt.Errorf("reading the snapshot token: %w", err)
	}
	defer clear(token)
	ctx, end := t.streaming(ctx)
	defer func() {
		if err != nil && errors.Is(context.Cause(ctx), errCanceled) {
			err = errCanceled
		}
		end()
	}()
	body, err := t.Source.Snapshot(ctx, token)
	if vault.Denied(err) {
		return upload{}, fmt.Errorf("the snapshot token in the key store is no longer valid or lacks the snapshot policy: %w", err)
	} else if err != nil {
		return upload{}, err
	}
	defer body.Close()
	var unverified error
	stream := newTap(body, func(info Info) error {
		unverified = t.opens(ctx, info)
		if errors.Is(unverified, barrier.ErrWrongKey) || errors.Is(unverified, barrier.ErrTorn) {
			return fmt.Errorf("the snapshot is discarded, because it could not be restored: %w", unverified)
		}
		return nil
	})
	defer stream.close()
	meta, err := stream.begin()
	if err != nil {
		return upload{}, fmt.Errorf("reading Vault's snapshot: %w", err)
	}
	sent = upload{name: Name(objectstore.Now(t.Store), meta.Index, cluster), digest: newDigest()}
	err = t.Store.Put(ctx, sent.name, io.TeeReader(stream, sent.digest))
	if err != nil {
		return upload{}, fmt.Errorf("storing a snapshot: %w", err)
	}
	sent.unverified = unverified
	return sent, nil
}

func (t *Taker) opens(ctx context.Context, info Info) error {
	if t.Opens == nil {
		return nil
	}
	return t.Opens(ctx, info.Keys)
}

// opensCurrent tests the stored keys against the start of a snapshot.
func (t *Taker) opensCurrent(ctx context.Context) error {
	if t.Opens == nil {
		return nil
	}
	token, err := t.Tokens.Token(ctx)
	if err != nil {
		return err
	}
	defer clear(token)
	info, err := Peek(ctx, t.Source, token)
	if err != nil {
		return err
	}
	return t.opens(ctx, info)
}
