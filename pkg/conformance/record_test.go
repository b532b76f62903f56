package conformance

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/timeline"
)

func TestUnreadablePodsAreRecordedAsUnobserved(t *testing.T) {
	p := &podPoller{session: &session{log: timeline.New(nil)}}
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
