package tenancy

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// A mount that verifies only signatures accepts a token until it expires.
func TestTokenThatOutlivesItsOwnerIsDetected(t *testing.T) {
	gone := time.Now()
	at := func(o outcome, after time.Duration) outcome { o.began = gone.Add(after); return o }
	yes, no, unresponsive := accepted("p"), answered(http.StatusForbidden), outcome{err: errors.New("timeout")}
	for name, c := range map[string]struct {
		tried []outcome
		good  bool
	}{
		"useless at once":     {[]outcome{at(no, 0)}, true},
		"remembered":          {[]outcome{at(yes, 0), at(yes, invalidWithin), at(no, invalidWithin+time.Second)}, true},
		"remembered too long": {[]outcome{at(yes, invalidWithin+time.Second), at(no, invalidWithin+2*time.Second)}, false},
		"good for ever":       {[]outcome{at(yes, 0), at(yes, time.Second)}, false},
	} {
		f := invalidation{kind: "pod", gone: gone}
		for _, o := range c.tried {
			f.take(o)
		}
		if ok, err := beRejectedInTime(&conformance.Case{}).Match(&f); ok != c.good || err != nil {
			t.Errorf("%s: got %t (%v), want %t", name, ok, err, c.good)
		}
	}
	f := invalidation{kind: "pod", gone: gone}
	if f.take(at(unresponsive, 0)) || f.silent == nil {
		t.Error("a timeout counts as a rejection")
	}
	if !f.take(at(no, time.Second)) || f.silent != nil || f.outlived() != 0 {
		t.Errorf("after a refusal: %+v", f)
	}
}
