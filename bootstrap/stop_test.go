package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// TestStop sends SIGTERM at failpoints throughout a first start. The sidecar must store its pending keys and exit
// cleanly in time, and the next one must reach serving without a wipe.
func TestStop(t *testing.T) {
	parallel(t)
	testprogram.Vault(t)
	binary := testprogram.Build(t, ".", "failpoints")
	all := record(t, binary, "")
	wanted := map[string]bool{"before-sys/init": true, "after-sys/init": true, "before-unseal": true, "after-unseal": true}
	const spread = 8 // moments, taken evenly from all
	for i := range spread {
		wanted[all[i*len(all)/spread]] = true
	}
	for _, moment := range all {
		if !wanted[moment] {
			continue
		}
		t.Run(strings.ReplaceAll(moment, "/", "-"), func(t *testing.T) {
			t.Parallel()
			r := newRig(t, 1)
			p := r.pods[0]
			p.startVault()
			p.kubelet()
			ctx, cancel := context.WithTimeout(t.Context(), settle)
			defer cancel()
			begin := time.Now()
			if err := p.process(ctx, binary, "-failpoints", "term:"+moment).Run(); err != nil {
				t.Fatalf("it did not end cleanly: %v", err)
			}
			t.Logf("ended %s after it began", time.Since(begin).Round(time.Millisecond))
			p.extra = []string{"-keep-root-token=false"}
			p.startSidecar()
			p.await("serving", settle, serves)
			if n := p.rebuilds.Load(); n != 0 {
				t.Errorf("the storage was emptied %d times, so keys were lost", n)
			}
			complete(t, p)
		})
	}
}
