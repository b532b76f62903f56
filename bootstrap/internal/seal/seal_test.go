package seal

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// sealedVault counts shares as Vault does.
type sealedVault struct {
	good      map[string]bool
	threshold int
	parts     []string
	attempt   int
	resets    int
	before    func(d *sealedVault) // runs before each submission, to simulate another client
	joins     bool                 // a full set starts a raft join instead of opening
}

func (d *sealedVault) ResetUnseal(context.Context) (vault.Seal, error) {
	d.resets++
	d.parts = nil
	return d.seal(true), nil
}

func (d *sealedVault) Submit(_ context.Context, share []byte) (vault.Seal, error) {
	if d.before != nil {
		d.before(d)
	}
	return d.post(string(share))
}

func (d *sealedVault) post(share string) (vault.Seal, error) {
	if share == badPaste {
		return vault.Seal{}, &api.ResponseError{StatusCode: http.StatusBadRequest, Errors: []string{"'key' must be a valid hex or base64 string"}}
	}
	if slices.Contains(d.parts, share) {
		return d.seal(true), nil
	}
	if len(d.parts) == 0 {
		d.attempt++
	}
	d.parts = append(d.parts, share)
	if len(d.parts) < d.threshold {
		return d.seal(true), nil
	}
	full := d.parts
	d.parts = nil
	for _, p := range full {
		if !d.good[p] {
			return vault.Seal{}, fmt.Errorf("submitting: %w", &api.ResponseError{StatusCode: http.StatusBadRequest})
		}
	}
	return d.seal(d.joins), nil
}

func (d *sealedVault) seal(sealed bool) vault.Seal {
	return vault.Seal{Initialised: true, Sealed: sealed, Threshold: d.threshold, Progress: len(d.parts), Nonce: fmt.Sprint(d.attempt)}
}

// source is a key store with five keys, some of which fail.
type source struct {
	fails map[int]error
	bad   map[int]bool
	paste map[int]bool // holds badPaste
}

// badPaste is not a valid unseal key.
const badPaste = "a bad paste"

func (s *source) Share(i int) string { return fmt.Sprintf("share-%d", i) }

func (s *source) Get(_ context.Context, id string) ([]byte, error) {
	var i int
	if _, err := fmt.Sscanf(id, "share-%d", &i); err != nil {
		return nil, err
	}
	if err := s.fails[i]; err != nil {
		return nil, &keys.Failure{ID: id, Err: err}
	}
	if s.paste[i] {
		return []byte(badPaste), nil
	}
	if s.bad[i] {
		return []byte(id + " of another Vault"), nil
	}
	return []byte(id), nil
}

func (s *source) Readable(ctx context.Context, id string) error {
	_, err := s.Get(ctx, id)
	return err
}

func (s *source) AllShares(ctx context.Context) (shares [][]byte, _ error) {
	for i := range 5 {
		if share, err := s.Get(ctx, s.Share(i)); err == nil {
			shares = append(shares, share)
		}
	}
	return shares, nil
}

func newSealedVault() *sealedVault {
	d := &sealedVault{threshold: 3, good: map[string]bool{}}
	for i := range 5 {
		d.good[fmt.Sprintf("share-%d", i)] = true
	}
	return d
}

func open(t *testing.T, d *sealedVault, s *source, at vault.Seal) (bool, *Opener, error) {
	t.Helper()
	o := &Opener{Vault: d, Shares: lockedSource{make(chan struct{}, 1), s}, N: 5}
	opened, err := o.Open(t.Context(), 3, at, time.Now())
	if o.Warm(time.Now()) {
		t.Error("shares are still in memory after the attempt")
	}
	return opened, o, err
}

func TestOpen(t *testing.T) {
	opened, _, err := open(t, newSealedVault(), &source{}, vault.Seal{})
	if !opened || err != nil {
		t.Errorf("unsealed %t, error %v", opened, err)
	}
}

func TestOpenJoining(t *testing.T) {
	d := newSealedVault()
	d.joins = true
	if opened, _, err := open(t, d, &source{}, vault.Seal{}); opened || err != nil {
		t.Errorf("unsealed %t, error %v; want neither while Vault joins raft", opened, err)
	}
}

func TestOpenWithTwoSharesGone(t *testing.T) {
	opened, _, err := open(t, newSealedVault(), &source{fails: map[int]error{0: custody.ErrNotFound, 2: custody.ErrCorrupt}}, vault.Seal{})
	if !opened || err != nil {
		t.Errorf("unsealed %t, error %v; three shares are left", opened, err)
	}
}

// Vault rejects a malformed key before the set is complete. That must not be mistaken for interference.
func TestOpenWithAMalformedKey(t *testing.T) {
	for at := range 5 {
		opened, _, err := open(t, newSealedVault(), &source{paste: map[int]bool{at: true}}, vault.Seal{})
		if !opened {
			t.Errorf("share %d is malformed, and the others do not unseal Vault: %v", at, err)
		}
	}
}

func TestOpenTooFew(t *testing.T) {
	_, _, err := open(t, newSealedVault(), &source{fails: map[int]error{0: custody.ErrNotFound, 2: custody.ErrNotFound, 4: custody.ErrNotFound}}, vault.Seal{})
	few, ok := errors.AsType[*TooFewError](err)
	if !ok || !slices.Equal(few.Missing, []string{"share-0", "share-2", "share-4"}) {
		t.Errorf("error %v; want one that names the three shares", err)
	}
}

// A threshold above the configured number of keys is a configuration error.
func TestOpenMoreThanConfigured(t *testing.T) {
	o := &Opener{Vault: newSealedVault(), Shares: &source{}, N: 2}
	var few *TooFewError
	if _, err := o.Open(t.Context(), 3, vault.Seal{}, time.Now()); err == nil || !strings.Contains(err.Error(), "-shares") || errors.As(err, &few) {
		t.Errorf("error %v; want one that names the flag, and no lost share", err)
	}
}

// An unavailable or denying key store does not imply that keys are missing.
func TestOpenKeyStoreUnreachable(t *testing.T) {
	for _, kind := range []error{custody.ErrUnavailable, custody.ErrDenied} {
		fails := map[int]error{}
		for i := range 5 {
			fails[i] = kind
		}
		_, _, err := open(t, newSealedVault(), &source{fails: fails}, vault.Seal{})
		var few *TooFewError
		if !errors.Is(err, kind) || errors.As(err, &few) {
			t.Errorf("error %v; want the key store's %v, not missing shares", err, kind)
		}
	}
}

func TestOpenResetsForeignProgress(t *testing.T) {
	d := newSealedVault()
	if _, err := d.post("bogus"); err != nil {
		t.Fatal(err)
	}
	opened, _, err := open(t, d, &source{}, d.seal(true))
	if !opened || err != nil || d.resets != 1 {
		t.Errorf("unsealed %t, error %v, %d resets; want a reset first", opened, err, d.resets)
	}
}

func TestOpenAgainstThirdParty(t *testing.T) {
	d := newSealedVault()
	moments := 0
	d.before = func(d *sealedVault) {
		// Three bogus shares, at the worst moments.
		if moments++; moments == 2 || moments == 4 || moments == 7 {
			_, _ = d.post(fmt.Sprintf("bogus-%d", moments))
		}
	}
	opened, _, err := open(t, d, &source{}, vault.Seal{})
	if !opened || err != nil {
		t.Errorf("unsealed %t, error %v; want it to win in the end", opened, err)
	}
}

func TestOpenAgainstFlood(t *testing.T) {
	d := newSealedVault()
	n := 0
	d.before = func(d *sealedVault) { n++; _, _ = d.post(fmt.Sprintf("bogus-%d", n)) }
	_, _, err := open(t, d, &source{}, vault.Seal{})
	if !errors.Is(err, ErrDisturbed) {
		t.Errorf("error %v; want ErrDisturbed", err)
	}
}

// Two shares of five belong to another Vault: whichever they are, the other three are found.
func TestOpenDespiteTwoWrongKeys(t *testing.T) {
	for wrong := range ceremony.Sets(5, 2) {
		opened, _, err := open(t, newSealedVault(), &source{bad: map[int]bool{wrong[0]: true, wrong[1]: true}}, vault.Seal{})
		if !opened {
			t.Errorf("shares %v are wrong, and the others do not unseal Vault: %v", wrong, err)
		}
	}
}

func TestSharesAreDroppedInTime(t *testing.T) {
	o := &Opener{Vault: newSealedVault(), Shares: lockedSource{make(chan struct{}, 1), &source{}}, N: 5}
	begin := time.Now()
	if err := o.Fetch(t.Context(), 3, begin); err != nil {
		t.Fatal(err)
	}
	held := o.held[0]
	if !o.Warm(begin.Add(HoldFor)) {
		t.Error("shares were dropped too early")
	}
	if o.Warm(begin.Add(HoldFor + time.Second)) {
		t.Error("shares are held for too long")
	}
	if !slices.Equal(held, make([]byte, len(held))) {
		t.Error("a dropped share was not overwritten")
	}
}

// lockedSource makes a source safe for concurrent use.
type lockedSource struct {
	lock chan struct{}
	*source
}

func (l lockedSource) Get(ctx context.Context, id string) ([]byte, error) {
	l.lock <- struct{}{}
	defer func() { <-l.lock }()
	return l.source.Get(ctx, id)
}
