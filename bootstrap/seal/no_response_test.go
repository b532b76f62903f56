package seal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/vault"
)

// joining is a Vault that is joining a Raft cluster. It responds to the last key only once it has joined, which
// requires correct keys and an active pod.
type joining struct {
	*sealedVault
	leaderless bool
	hung       int // submissions that were not answered
}

func (j *joining) Submit(ctx context.Context, share []byte) (vault.Seal, error) {
	s, err := j.sealedVault.Submit(ctx, share)
	if vault.Invalid(err) || (err == nil && s.Progress == 0 && j.leaderless) {
		j.hung++
		return vault.Seal{}, fmt.Errorf("submitting a share: %w", context.DeadlineExceeded)
	}
	return s, err
}

// memory is an in-memory key store.
type memory map[int][]byte

func (memory) Share(i int) string { return fmt.Sprintf("share-%d", i) }

func (m memory) Get(_ context.Context, id string) ([]byte, error) {
	for i, share := range m {
		if m.Share(i) == id {
			return slices.Clone(share), nil
		}
	}
	return nil, errors.New("not available")
}

func newJoining(shares memory) *joining {
	d := &joining{sealedVault: &sealedVault{threshold: 3, good: map[string]bool{}, joins: true}}
	for _, s := range shares {
		d.good[string(s)] = true
	}
	return d
}

// The unsubmitted keys identify any single wrong key, so Vault hangs only once.
func TestOpenDespiteAWrongKeyWhileJoining(t *testing.T) {
	for wrong := range 5 {
		shares := memory(split(5, 3))
		d := newJoining(shares)
		shares[wrong] = split(5, 3)[wrong]
		o := &Opener{Vault: d, Shares: shares, N: 5}
		_, err := o.Open(t.Context(), 3, vault.Seal{}, time.Now())
		var silent *SilentError
		if errors.As(err, &silent) != (wrong < 3) {
			t.Fatalf("share %d is wrong: error %v", wrong, err)
		}
		if silent == nil {
			continue
		}
		if silent.Verdict != Hangs || !slices.Equal(silent.Foreign, []string{shares.Share(wrong)}) || !strings.Contains(err.Error(), shares.Share(wrong)) {
			t.Errorf("share %d is wrong: verdict %q, foreign %v", wrong, silent.Verdict, silent.Foreign)
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the error %v does not report how the submission ended", err)
		}
		if o.Warm(time.Now()) {
			t.Error("shares are still in memory after the attempt")
		}
		if _, err := o.Open(t.Context(), 3, vault.Seal{}, time.Now()); err != nil || d.hung != 1 {
			t.Errorf("share %d is wrong: the second attempt ended with %v, after %d that hung", wrong, err, d.hung)
		}
	}
}

// A Vault that only waits for an active pod gets the same shares each time.
func TestSlowVaultKeepsItsShares(t *testing.T) {
	shares := memory(split(5, 3))
	d := newJoining(shares)
	d.leaderless = true
	o := &Opener{Vault: d, Shares: shares, N: 5}
	for range 12 {
		_, err := o.Open(t.Context(), 3, vault.Seal{}, time.Now())
		var silent *SilentError
		if !errors.As(err, &silent) || silent.Verdict != Slow || !slices.Equal(o.set, []int{0, 1, 2}) {
			t.Fatalf("error %v, next are shares %v; want it reported as slow, and the same shares", err, o.set)
		}
	}
	d.leaderless = false
	if _, err := o.Open(t.Context(), 3, vault.Seal{}, time.Now()); err != nil {
		t.Error(err)
	}
}

// Where the shares cannot be compared, as with two wrong ones of five, every set gets its turn.
func TestEverySetIsTriedWhileJoining(t *testing.T) {
	shares := memory(split(5, 3))
	d := newJoining(shares)
	other := split(5, 3)
	shares[0], shares[2] = other[0], other[2]
	o := &Opener{Vault: d, Shares: shares, N: 5}
	for try := 1; ; try++ {
		_, err := o.Open(t.Context(), 3, vault.Seal{}, time.Now())
		if err == nil {
			return
		}
		var silent *SilentError
		if !errors.As(err, &silent) || silent.Verdict != Unsure || try == 10 {
			t.Fatalf("after %d sets of shares: %v", try, err)
		}
	}
}

// A Vault that does not accept the last key is no evidence that the keys are wrong.
func TestNoVerdictWithoutASubmission(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if unanswered(ctx, context.Canceled) {
		t.Error("a sidecar that is being stopped blames Vault")
	}
	if unanswered(t.Context(), nil) {
		t.Error("a response was treated as a timeout")
	}
}
