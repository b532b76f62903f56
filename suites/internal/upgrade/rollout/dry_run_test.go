package rollout

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

func TestDryRunWritesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		snapshot, refusal string
		raft              bool
	}{
		"a new snapshot":    {snapshot: "before.snap", raft: true},
		"missing directory": {snapshot: "missing/before.snap", raft: true, refusal: "an existing directory"},
		"other storage":     {snapshot: "before.snap", refusal: "requires Raft storage"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, c.snapshot)
			found, client := cluster(statefulSet(oldImage, rolling))
			pods, replacer, _ := three(1)
			s := &set{t: found, image: oldImage, next: newImage}
			r := &Result{From: "1.21.1", To: "2.0.1", Image: newImage, Answer: report.Go, DryRun: &Plan{
				Context: "staging", Server: "https://cluster.example", Namespace: "keeper", StatefulSet: "safe",
			}}
			u := &running{
				vault: measure.On(found, measure.Options{Artifacts: dir}), live: &live{Target: found, raft: c.raft}, set: s, roller: replacer,
				old: oldImage, before: pods.pods, opts: Options{Snapshot: path, Logf: t.Logf}, result: r,
			}

			_, failure := execute(t.Context(), u, s, r)
			requireOnlyReads(t, client)
			if files, err := os.ReadDir(dir); err != nil || len(files) > 0 || len(pods.did) > 0 || r.Clients != nil {
				t.Errorf("got files %v (%v), replaced pods %v and load %v, want none", files, err, pods.did, r.Clients)
			}
			if (failure != nil) != (c.refusal != "") || failure != nil && !strings.Contains(failure.Error(), c.refusal) {
				t.Fatalf("got error %v, want %q", failure, c.refusal)
			}
			if failure != nil {
				return
			}
			out := printed(t, r)
			for _, want := range []string{
				"Dry run", "https://cluster.example (context staging)", "keeper/safe", oldImage, newImage, path + " (would be saved first)",
				"order:\n    - vault-2 (standby, 1.21.1)", "- vault-1 (active, 1.21.1)\n\n", "Nothing was changed",
			} {
				if !strings.Contains(out, want) {
					t.Errorf("the output lacks %q:\n%s", want, out)
				}
			}
		})
	}
}

// If an interrupted upgrade has replaced all pods, a real run restores the update strategy.
func TestDryRunKeepsTheUpdateStrategy(t *testing.T) {
	for _, plan := range []*Plan{{}, nil} {
		found, client := cluster(statefulSet(newImage, onDelete))
		s := &set{t: found, image: newImage, next: newImage, held: true}
		s.strategy.Type = rolling
		if _, err := execute(t.Context(), nil, s, &Result{DryRun: plan}); err != nil {
			t.Fatal(err)
		}
		if dryRun := plan != nil; (len(client.Actions()) == 0) != dryRun {
			t.Errorf("dry run %t: got requests %v, want a patch only from a real run", dryRun, client.Actions())
		}
	}
}

func TestDryRunPlansTheRealOrder(t *testing.T) {
	for active := range 3 {
		for _, resumed := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				s, r, _ := three(active)
				if resumed {
					s.pods[(active+1)%3].image = s.image
				}
				var planned []string
				for _, pod := range r.order(s.pods) {
					planned = append(planned, pod.Name)
				}
				if err := r.roll(t.Context()); err != nil || !slices.Equal(planned, s.did) {
					t.Errorf("active pod %d, resumed %t: planned %v, but replaced %v (%v)", active, resumed, planned, s.did, err)
				}
			})
		}
	}
}
