package vault

import (
	"context"
	"fmt"
	"io"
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
