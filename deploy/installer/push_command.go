package installer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/vaultproof/vaultproof/deploy/internal/publish"
)

// PushOptions configures PushImages.
type PushOptions struct {
	publish.Options
	// Lock is the path of the lock file. If it is empty, its content goes to Digests.
	Lock    string
	Digests io.Writer
}

// PushImages pushes the images to a registry and records their digests, even if one of them fails. The lock file
// keeps its other images.
func PushImages(ctx context.Context, o PushOptions) error {
	var before publish.Lock
	if _, err := os.Stat(o.Lock); o.Lock != "" && err == nil {
		// The file is overwritten, so it must be a lock file.
		if before, err = publish.ReadLock(o.Lock); err != nil {
			return Invalid(fmt.Errorf("--lock: %w", err))
		}
	}
	lock, pushErr := publish.Push(ctx, o.Options)
	if len(lock.Images) == 0 {
		return pushErr
	}
	lock.Keep(before) // a running stack may use another version of an image
	text, err := lock.YAML()
	if err == nil && o.Lock == "" {
		_, err = o.Digests.Write(text)
	} else if err == nil {
		err = os.WriteFile(o.Lock, text, 0o644)
	}
	if err != nil {
		err = fmt.Errorf("recording the digests: %w", err)
	}
	return errors.Join(pushErr, err)
}
