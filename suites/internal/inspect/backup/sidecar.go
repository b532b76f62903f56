package backup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

// retryTime is how long the sidecar retries a snapshot before the error counts as a failed backup.
const retryTime = 15 * time.Minute

// SnapshotInterval returns the interval of the sidecar's snapshots, or 0 if its container does not show it.
func SnapshotInterval(pod corev1.PodSpec, container string) time.Duration {
	containers := slices.Concat(pod.InitContainers, pod.Containers)
	at := slices.IndexFunc(containers, func(c corev1.Container) bool { return c.Name == container })
	if at < 0 {
		return 0
	}
	c := containers[at]
	if len(c.EnvFrom) > 0 || strings.Contains(strings.Join(slices.Concat(c.Command, c.Args), " "), "-snapshot-every") {
		return 0
	}
	i := slices.IndexFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == "SNAPSHOT_EVERY" })
	if i < 0 {
		return time.Hour // the sidecar's default
	}
	every, _ := time.ParseDuration(c.Env[i].Value)
	return every
}

// Sidecar evaluates the snapshots that vaultproof's sidecar takes in the active pod. every is their interval, or 0 if it
// is unknown.
func Sidecar(s sidecar.Status, every time.Duration, now time.Time) []Source {
	if s.Snapshot == nil { // snapshots are disabled
		return nil
	}
	snapshot := s.Snapshot
	// The sidecar only reports its own snapshots. Another pod may have been active since.
	source := Source{Name: "the sidecar of pod " + s.Pod, Succeeded: snapshot.At, AgeUnknown: snapshot.At.Before(s.Since) || snapshot.At.IsZero()}
	source.Verified, source.Restored = true, snapshot.Stored.Drill.Snapshot != "" && snapshot.Stored.Drill.Error == ""
	// The sidecar schedules the next snapshot one interval, plus up to a tenth, after the newest one in the store.
	if earliest := snapshot.Due.Add(-every - every/10); source.AgeUnknown && every > 0 && snapshot.Due.After(now) && earliest.After(source.Succeeded) {
		source.Succeeded = earliest
	}
	if !snapshot.Due.IsZero() {
		source.Overdue = snapshot.Due.Add(grace)
	}
	switch drill := snapshot.Stored.Drill; {
	case drill.Error != "":
		source.Failure = fmt.Sprintf("the restore drill could not restore snapshot %s: %s", drill.Snapshot, drill.Error)
	case snapshot.LastError != "" && !snapshot.Due.IsZero() && now.Sub(snapshot.Due) > retryTime:
		source.Failure = "its last snapshot failed: " + snapshot.LastError
	case snapshot.LastError != "":
		source.Caveat = "its last attempt reported an error: " + snapshot.LastError
	}
	return []Source{source}
}
