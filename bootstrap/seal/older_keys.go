package seal

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// submitOlder tries the older versions of the given keys, one generation at a time, after Vault rejected the newest.
// Storage that missed a rekey needs the previous keys until it has caught up, and all storage needs them while a rekey
// is not verified yet. submitOlder returns rejected if Vault accepts no generation.
func (o *Opener) submitOlder(ctx context.Context, numbers []int, rejected error) (opened bool, err error) {
	versions := make([][][]byte, len(numbers)) // of each key, newest first
	defer func() {
		for _, key := range versions {
			for _, version := range key {
				clear(version)
			}
		}
	}()
	generations := 0
	for at, i := range numbers {
		older, err := o.Older(ctx, o.Shares.Share(i))
		if err != nil {
			return false, fmt.Errorf("%w, and their older versions cannot be read: %w", rejected, err)
		}
		versions[at] = append([][]byte{slices.Clone(o.held[i])}, older...)
		generations = max(generations, len(versions[at]))
	}
	for generation := 1; generation < generations; generation++ {
		set := make([][]byte, len(numbers))
		for at, key := range versions {
			set[at] = key[min(generation, len(key)-1)] // an interrupted rekey adds a version to only some keys
		}
		opened, err = o.submitUndisturbed(ctx, set, true)
		if opened && o.UsedOlder != nil {
			o.UsedOlder()
		}
		if !errors.Is(err, ErrWrong) {
			return opened, err
		}
	}
	return false, rejected
}
