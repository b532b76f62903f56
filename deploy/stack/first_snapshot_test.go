package stack

import (
	"context"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/bootstrap/status"
)

func TestDeployWaitsForASnapshot(t *testing.T) {
	const denied = "permission denied"
	type report = *status.Snapshot
	for name, c := range map[string]struct {
		// at returns the sidecar's report for a time since the start.
		at      func(start time.Time, since time.Duration) report
		took    time.Duration
		failure string
	}{
		"an earlier pod's snapshot is current": {at: func(start time.Time, _ time.Duration) report {
			return &status.Snapshot{Due: start.Add(time.Hour)}
		}},
		"a retry succeeds": {took: 10 * time.Second, at: func(start time.Time, since time.Duration) report {
			if since < 10*time.Second {
				return &status.Snapshot{Due: start, Next: start.Add(10 * time.Second), LastError: denied}
			}
			return &status.Snapshot{Name: "first", Due: start.Add(time.Hour)}
		}},
		"only the pruning fails": {at: func(start time.Time, _ time.Duration) report {
			return &status.Snapshot{Name: "first", Due: start.Add(time.Hour), Next: start.Add(time.Hour), LastError: denied}
		}},
		"snapshots have stopped working": {failure: denied, at: func(start time.Time, _ time.Duration) report {
			return &status.Snapshot{Name: "old", Due: start.Add(-time.Hour), Next: start.Add(time.Minute), LastError: denied}
		}},
		"the sidecar takes none": {
			took: time.Minute, failure: "has not started a snapshot (it is retired)",
			at: func(time.Time, time.Duration) report { return nil },
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, start := NewWithT(t), time.Now()
			err := awaitSnapshot(t.Context(), Options{Timeout: time.Minute}, func(context.Context) (status.Status, time.Time, error) {
				return status.Status{Role: "active", Why: "it is retired", Snapshot: c.at(start, time.Since(start))}, time.Now(), nil
			})
			g.Expect(time.Since(start)).To(Equal(c.took), name)
			if c.failure == "" {
				g.Expect(err).NotTo(HaveOccurred(), name)
				return
			}
			g.Expect(err).To(MatchError(ContainSubstring(c.failure)), name)
		})
	}
}

func TestASnapshotThatIsJustDueIsNotCurrent(t *testing.T) {
	g, board := NewWithT(t), status.NewBoard("vault-0")
	board.Set(status.Status{Role: "active"}, false)
	board.SetSnapshot(status.Snapshot{Due: time.Now(), LastError: "read-only file system"})
	sidecar := httptest.NewServer(board.Handler())
	defer sidecar.Close()
	s, now, err := getStatus(t.Context(), sidecar.Client(), sidecar.URL)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(missingSnapshot(s, now)).To(MatchError(ContainSubstring("read-only file system")))
}

func TestNoSnapshotIsAwaitedIfTheyAreDisabled(t *testing.T) {
	g, opts := NewWithT(t), production()
	opts.Patches = []Patch{{Text: `{kind: StatefulSet, metadata: {name: vault}, spec: {template: {spec: {
  containers: [{name: bootstrap, env: [{name: SNAPSHOT_EVERY, value: "0"}]}]}}}}`}}
	objects, err := Render(opts)
	g.Expect(err).NotTo(HaveOccurred())
	set, err := statefulSetOf(objects)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(AwaitSnapshot(t.Context(), nil, fake.NewClientset(set), opts)).To(Succeed())

	opts.Snapshots = NoSnapshots
	g.Expect(AwaitSnapshot(t.Context(), nil, fake.NewClientset(), opts)).To(Succeed())
}
