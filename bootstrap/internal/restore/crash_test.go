package restore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// crashed is the panic value of a simulated crash.
type crashed struct{}

// TestCrash interrupts a restore at each failpoint. Either the sidecar completes it, even if the restore is rerun
// immediately, or the sidecar wipes the storage and the restore is repeated.
func TestCrash(t *testing.T) {
	t.Parallel()
	r, store, taken := disaster(t, 1)
	p := r.pods[0]
	again := map[string]bool{"restore-before-mark": true, "restore-before-init": true, "restore-after-init": true, "restore-before-load": true, "restore-after-upload": true, "restore-loaded": true}
	var moments []string
	for at := 0; ; at++ {
		a := attempt(r, store, taken.Name)
		moments = nil
		last := ""
		a.hit = func(moment string) {
			moments = append(moments, moment)
			if len(moments) > at {
				last = moment
				panic(crashed{})
			}
		}
		through := func() (through bool) {
			defer func() {
				if r := recover(); r != nil && r != (crashed{}) {
					panic(r)
				}
			}()
			must(t, a.run(t.Context()))
			return true
		}()
		if !through {
			t.Log("crashed at", last)
			if again[last] {
				emptied(t, p)
				must(t, attempt(r, store, taken.Name).run(t.Context()))
			} else if err := attempt(r, store, taken.Name).run(t.Context()); err == nil || !strings.Contains(err.Error(), "the sidecar") {
				t.Errorf("run again at once: error %v; want one that leaves what was loaded to the sidecar", err)
			}
		}
		p.await("open-active")
		holds(t, p, r.secret(r.Ring.Root()))
		clean(t, r)
		if through {
			break
		}
		// Lose the data again for the next failpoint.
		p.stopSidecar()
		p.Kill()
		p.empty()
		p.startVault()
		p.startSidecar()
		p.await("empty-keys-exist")
	}
	t.Log(moments)
	if len(moments) < 9 {
		t.Errorf("only %d moments: %v", len(moments), moments)
	}
}

// emptied waits until the storage is wiped.
func emptied(t *testing.T, p *pod) {
	t.Helper()
	testutil.Retry(t, "empty Vault", func() error {
		turn, ready := p.state()
		if turn.Facts.Fresh != "" && ready {
			t.Error("a Vault without its data is reported as ready")
		}
		if turn.Decision.Name != "empty-keys-exist" {
			return fmt.Errorf("it is in %s", turn.Decision.Name)
		}
		return nil
	})
}
