package seal

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/vault"
	"github.com/vaultproof/vaultproof/pkg/custody"
)

func TestOpenWithOlderKeys(t *testing.T) {
	const right, wrong = "", " of another rekey" // suffixes of a key
	first3 := map[int]bool{0: true, 1: true, 2: true}
	for name, c := range map[string]struct {
		newest  source
		older   map[string][]string
		readErr error
		want    error
	}{
		"one rekey": {newest: source{bad: first3},
			older: map[string][]string{"share-0": {right}, "share-1": {right}, "share-2": {right}}},
		"two rekeys": {newest: source{bad: first3},
			older: map[string][]string{"share-0": {wrong, right}, "share-1": {wrong, right}, "share-2": {wrong, right}}},
		"a partly stored rekey": {newest: source{bad: map[int]bool{0: true}}, older: map[string][]string{"share-0": {right}}},
		"no matching version":   {newest: source{bad: first3}, older: map[string][]string{"share-0": {wrong}}, want: ErrWrong},
		"unreadable versions":   {newest: source{bad: first3}, readErr: custody.ErrUnavailable, want: custody.ErrUnavailable},
		"a malformed key": {newest: source{paste: map[int]bool{0: true}},
			older: map[string][]string{"share-0": {right}}, want: ErrWrong},
	} {
		var read [][]byte
		reported := false
		o := &Opener{Vault: newSealedVault(), Shares: &c.newest, N: 5, UsedOlder: func() { reported = true }}
		o.Older = func(_ context.Context, id string) (versions [][]byte, err error) {
			for _, suffix := range c.older[id] {
				versions = append(versions, []byte(id+suffix))
			}
			read = append(read, versions...)
			return versions, c.readErr
		}
		opened, err := o.Open(t.Context(), 3, vault.Seal{}, time.Now())
		if !errors.Is(err, c.want) {
			t.Errorf("%s: error %v, want %v", name, err, c.want)
		}
		if opened != (c.want == nil) {
			t.Errorf("%s: unsealed %t", name, opened)
		}
		if reported != opened {
			t.Errorf("%s: reported the use of older keys: %t", name, reported)
		}
		if slices.ContainsFunc(slices.Concat(read...), func(b byte) bool { return b != 0 }) {
			t.Errorf("%s: older keys are still in memory", name)
		}
	}
}
