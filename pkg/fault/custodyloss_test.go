package fault

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// fakeVersions is an in-memory key store. refuse holds the error that a change of a secret returns.
type fakeVersions struct {
	state  map[string][]custody.Version
	refuse map[string]error
	// listed, if set, is the outdated state that lists return.
	listed map[string][]custody.Version
}

func (f *fakeVersions) Versions(_ context.Context, id string) ([]custody.Version, error) {
	v, ok := f.state[id]
	if !ok {
		return nil, custody.ErrNotFound
	}
	if f.listed != nil {
		v = f.listed[id]
	}
	return slices.Clone(v), nil
}

func (f *fakeVersions) SetEnabled(_ context.Context, id string, v custody.Version, enabled bool) (string, error) {
	i := slices.IndexFunc(f.state[id], func(stored custody.Version) bool { return stored.Name == v.Name })
	switch {
	case f.refuse[id] != nil:
		return "", f.refuse[id]
	case i < 0:
		return "", custody.ErrNotFound
	}
	stored := &f.state[id][i]
	if stored.State == custody.Destroyed || v.Etag != "" && v.Etag != stored.Etag {
		return "", custody.ErrState
	}
	stored.State, stored.Etag = custody.Disabled, stored.Etag+"+"
	if enabled {
		stored.State = custody.Enabled
	}
	return stored.Etag, nil
}

// change is an operator's change of version 1 of share-1.
func (f *fakeVersions) change(t *testing.T, enabled bool) {
	_, err := f.SetEnabled(t.Context(), "share-1", custody.Version{Name: "1"}, enabled)
	testutil.Must(t, err)
}

func twoShares() *fakeVersions {
	return &fakeVersions{state: map[string][]custody.Version{
		"share-0": {{Name: "2", State: custody.Enabled, Etag: "a"}, {Name: "1", State: custody.Disabled, Etag: "b"}},
		"share-1": {{Name: "1", State: custody.Enabled, Etag: "c"}},
	}}
}

func journalled(t *testing.T) (*Journal, func() []Entry) {
	t.Helper()
	path := filepath.Join(t.TempDir(), JournalFile)
	journal, err := OpenJournal(path, "r")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { journal.Close() })
	return journal, func() []Entry {
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		open, _, err := Open(file)
		if err != nil {
			t.Fatal(err)
		}
		return open
	}
}

func TestCustodyLossIsInjectedAndRecovered(t *testing.T) {
	store := twoShares()
	journal, open := journalled(t)
	lost, err := (&CustodyLoss{Custody: store, Journal: journal, Secrets: []string{"share-0", "share-1"}}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if n := len(open()); n != 2 {
		t.Errorf("%d versions are in the journal, want the 2 that were enabled", n)
	}
	if _, err := lost.Witness(t.Context()); err != nil {
		t.Error(err)
	}
	if err := lost.Recover(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := store.state["share-0"]; got[0].State != custody.Enabled || got[1].State != custody.Disabled {
		t.Errorf("versions afterwards %v, want the original states restored", got)
	}
	if left := open(); len(left) != 0 {
		t.Errorf("the journal still has %v", left)
	}
}

func TestCustodyLossIsUndoneWhileTheListLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewWithT(t)
		store := twoShares()
		store.listed = twoShares().state
		journal, open := journalled(t)
		lost, err := (&CustodyLoss{Custody: store, Journal: journal, Secrets: []string{"share-1"}}).Inject(t.Context())
		g.Expect(err).NotTo(HaveOccurred())
		_, err = AwaitWitness(t.Context(), lost)
		g.Expect(err).To(MatchError(ErrNoWitness))
		g.Expect(lost.Recover(t.Context())).To(Succeed())
		g.Expect(lost.Recover(t.Context())).To(Succeed())
		g.Expect(store.state["share-1"][0].State).To(Equal(custody.Enabled))
		g.Expect(open()).To(BeEmpty())
	})
}

// catchingUp is a key store whose lists are outdated until a time.
type catchingUp struct {
	*fakeVersions
	at time.Time
}

func (c catchingUp) Versions(ctx context.Context, id string) ([]custody.Version, error) {
	if time.Now().After(c.at) {
		c.listed = nil
	}
	return c.fakeVersions.Versions(ctx, id)
}

func TestCustodyLossWaitsForTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewWithT(t)
		store := catchingUp{twoShares(), time.Now().Add(20 * time.Second)}
		store.listed = twoShares().state
		loss := &CustodyLoss{Custody: store, Secrets: []string{"share-1"}}
		lost, err := loss.Inject(t.Context())
		g.Expect(err).NotTo(HaveOccurred())
		witness, err := AwaitWitness(t.Context(), lost)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(witness.At).To(BeTemporally(">", store.at))
		g.Expect(loss.AwaitEnabled(t.Context())).To(MatchError(ContainSubstring("still lists no enabled version of share-1")))
		g.Expect(lost.Recover(t.Context())).To(Succeed())
		g.Expect(loss.AwaitEnabled(t.Context())).To(Succeed())
	})
}

func TestCustodyLossKeepsAnOperatorsChangesThatAreNotListedYet(t *testing.T) {
	g := NewWithT(t)
	store := twoShares()
	store.listed = twoShares().state
	journal, open := journalled(t)
	loss := &CustodyLoss{Custody: store, Journal: journal, Secrets: []string{"share-1"}}
	lost, err := loss.Inject(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	store.change(t, true)
	store.change(t, false)
	g.Expect(lost.Recover(t.Context())).To(MatchError(ContainSubstring("does not list its new state yet")))
	g.Expect(open()).To(HaveLen(1))

	_, err = loss.Inject(t.Context())
	g.Expect(err).To(MatchError(custody.ErrState))
	g.Expect(store.state["share-1"][0].State).To(Equal(custody.Disabled))

	store.change(t, true)
	store.listed = nil
	g.Expect(lost.Recover(t.Context())).To(Succeed())
	g.Expect(open()).To(BeEmpty())
}

func TestCustodyLossThatIsRefusedIsUndone(t *testing.T) {
	store := twoShares()
	store.refuse = map[string]error{"share-1": custody.ErrDenied}
	journal, open := journalled(t)
	_, err := (&CustodyLoss{Custody: store, Journal: journal, Secrets: []string{"share-0", "share-1"}}).Inject(t.Context())
	if !errors.Is(err, ErrUnavailable) {
		t.Errorf("%v, want ErrUnavailable", err)
	}
	if store.state["share-0"][0].State != custody.Enabled {
		t.Error("share-0 stays disabled though nothing was injected")
	}
	if left := open(); len(left) != 0 {
		t.Errorf("the journal still has %v", left)
	}
	if _, err := (&CustodyLoss{Custody: &fakeVersions{state: map[string][]custody.Version{"s": nil}}, Secrets: []string{"s"}}).Inject(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("nothing to lose: %v, want ErrUnavailable", err)
	}
}

func TestEnableVersionReportsWhetherItChangedAnything(t *testing.T) {
	for ref, want := range map[Ref]bool{
		{Namespace: "share-0", Name: "1"}:                    true,
		{Namespace: "gone", Name: "1"}:                       false,
		{Namespace: "share-0", Name: "9"}:                    false,
		{Namespace: "share-1", Name: "1", Detail: "earlier"}: false, // an operator has enabled it
	} {
		if enabled, err := enableVersion(t.Context(), twoShares(), ref); err != nil || enabled != want {
			t.Errorf("%v: enabled %v (%v), want %v", ref, enabled, err, want)
		}
	}
}
