package run

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestUnreadablePodsAreRecordedAsUnobserved(t *testing.T) {
	p := &podPoller{recorder: given{log: timeline.New(nil)}.runner().recorder}
	for _, err := range []error{nil, errors.New("timeout"), errors.New("refused"), nil} {
		p.noteFailure(time.Time{}, err)
	}
	var got []string
	for _, e := range p.log.Events() {
		got = append(got, string(e.Kind)+"="+e.Value)
	}
	if want := []string{"unobserved=timeout", "unobserved="}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTheRecordLastsUntilABoundExpires(t *testing.T) {
	for name, c := range map[string]struct {
		seal, interrupted string
		limit, want       time.Duration
	}{
		"healthy":       {seal: "unsealed", limit: time.Minute},
		"sealed":        {seal: "sealed", limit: time.Minute, want: 22 * time.Second},
		"a short limit": {seal: "sealed", limit: 5 * time.Second, want: 6 * time.Second},
		"interrupted":   {seal: "sealed", limit: time.Minute, interrupted: "Ctrl-C"},
	} {
		synctest.Test(t, func(t *testing.T) {
			vault := &target.Target{Client: fake.NewClientset(), Selector: labels.Everything()}
			s := given{log: timeline.New(nil), target: vault, interrupted: c.interrupted}.runner()
			s.recorder.note(timeline.Bound, timeline.BoundSealed, "20s")
			s.recorder.note(timeline.Process, "vault-0", "first")
			s.recorder.note(timeline.Seal, "vault-0", c.seal)
			began := time.Now()
			(&podPoller{recorder: s.recorder}).pollUntilDecided(t.Context(), c.limit)
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: waited %s, want %s", name, got, c.want)
			}
		})
	}
}
