package vault

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"
)

// LoadSnapshot force-restores a snapshot, even one with different keys. Vault responds before it loads the snapshot,
// and then seals itself if the keys differ.
func (c *Client) LoadSnapshot(ctx context.Context, root []byte, snapshot io.Reader) error {
	client, err := c.As(root)
	if err != nil {
		return err
	}
	client.SetClientTimeout(0) // a big one takes long; ctx bounds it
	//lint:ignore ownership the caller holds the root token of a Vault that it has just initialized
	return client.Sys().RaftSnapshotRestoreWithContext(ctx, snapshot, true)
}

// ErrNotReplaced means that a Vault with auto-unseal could not continue with the snapshot that it was given.
var ErrNotReplaced = errors.New("Vault sealed itself or stopped")

// Waiter polls until done returns true.
type Waiter func(ctx context.Context, done func(context.Context) (bool, error)) error

// AwaitReplaced waits until a Vault with auto-unseal has finished LoadSnapshot, before which it had the given cluster
// ID. Such a Vault stays unsealed, so only the ID shows the change.
func (c *Client) AwaitReplaced(ctx context.Context, before string, await Waiter) error {
	failed := false
	err := await(ctx, func(ctx context.Context) (bool, error) {
		status, err := c.SealStatus(ctx)
		failed = status.Sealed || errors.Is(err, syscall.ECONNREFUSED)
		return failed || (status.Cluster != "" && status.Cluster != before), err
	})
	if err == nil && failed {
		return ErrNotReplaced
	}
	return err
}

// Await polls until done returns true. If ctx ends first, the error includes the last failure.
func Await(ctx context.Context, every time.Duration, done func(context.Context) (bool, error)) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		ok, err := done(ctx)
		if ok {
			return nil
		}
		select {
		case <-ctx.Done():
			if err != nil {
				return fmt.Errorf("%w: %w", ctx.Err(), err)
			}
			return ctx.Err()
		case <-tick.C:
		}
	}
}
