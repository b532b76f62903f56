//go:build e2e

package recovery

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/places"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

func TestRotateTheKeys(t *testing.T) {
	s := newSite(t)
	old, err := s.vault.Needles(t.Context())
	harness.Must(t, err)
	active, containers := s.active(), s.containers()
	outputs := t.TempDir()
	s.underLoad(func() {
		start := time.Now()
		output := s.run(commands(t, operations, "Rotate the keys")[0])
		t.Logf("RESULT the rotation took %s:\n%s", time.Since(start).Round(time.Second), output)
		testutil.WriteFile(t, filepath.Join(outputs, "rotate.log"), output)
	})
	s.Expect(s.active()).To(Equal(active))
	s.Expect(s.containers()).To(Equal(containers))
	s.Expect(sidecar.CheckKeys(t.Context(), s.vault.Target)).To(HaveField("Result", sidecar.KeysVerified))
	current, err := s.vault.Needles(t.Context())
	harness.Must(t, err)
	for _, needle := range old {
		same := func(n leak.Needle) bool { return slices.Equal(n.Value, needle.Value) }
		s.Expect(slices.ContainsFunc(current, same)).To(BeFalse(), "%s was not replaced", needle.Name)
	}

	disks, err := cluster.NewDisks(t.Context(), harness.Cluster())
	harness.Must(t, err)
	scan, err := places.Scan(t.Context(), places.Options{Target: s.vault.Target, Needles: old, Dirs: []string{outputs}, Disks: disks, Plant: true})
	harness.Must(t, err)
	s.Expect(scan.Findings).To(BeEmpty())
	s.Expect(scan.Places).To(HaveEach(HaveField("Unseen", BeEmpty())))

	// A standby takes over with the new encryption key, and the new pod unseals with the new keys.
	s.run("kubectl delete pod -n vault " + active)
	s.requireThreeVoters()
	// Only a run on the kind cluster can read the key store's access log.
	passed := harness.Command(t, "certify", "--cluster", harness.Cluster(), "--images", harness.Images(),
		"--artifacts", harness.Reports(t, t.Name(), "rotated"), "--run-checks", "OPS-03,OPS-19").Run()
	s.Expect(passed.ExitCode()).To(BeZero(), passed.Output())

	// Without the newest versions, the key store is as after a manual rekey whose keys were not stored.
	store := s.vault.Custody.(*custody.Client)
	for i := range 5 {
		id := fmt.Sprint(s.vault.CustodyPrefix, "-", target.ShareSecret, i)
		versions, err := store.Versions(t.Context(), id)
		harness.Must(t, err)
		harness.Cleanup(t, func(ctx context.Context) error { return store.Enable(ctx, id, versions[0].Name) })
		harness.Must(t, store.Disable(t.Context(), id, versions[0].Name))
	}
	failed := harness.Certify(t, harness.Reports(t, t.Name(), "not-stored"), "--profile", "audit", "--run-checks", "OPS-19").Run()
	s.Expect(failed.ExitCode()).To(Equal(1))
	s.Expect(failed.Output()).To(ContainSubstring("do not match Vault"))
}
