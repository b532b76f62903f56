package keycheck

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/status"
)

func TestDue(t *testing.T) {
	now := time.Now()
	checked := func(ago time.Duration) status.Keys {
		return status.Keys{At: now.Add(-ago), Next: now.Add(interval - ago)}
	}
	for name, c := range map[string]struct {
		last            status.Keys
		requested, want bool
	}{
		"never checked":            {want: true},
		"recently checked":         {last: checked(30 * time.Minute)},
		"in time for the hour":     {last: checked(time.Hour - timeout), want: true},
		"the clock was set back":   {last: checked(-24 * time.Hour), want: true},
		"requested":                {last: checked(5 * time.Second), requested: true, want: true},
		"requested again too soon": {last: checked(time.Second), requested: true},
	} {
		if got := due(c.last, c.requested, now); got != c.want {
			t.Errorf("%s: due is %t, want %t", name, got, c.want)
		}
	}
}
