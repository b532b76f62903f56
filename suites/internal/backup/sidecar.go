package backup

import (
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/suites/internal/sidecar"
)

// retryTime is how long the sidecar retries a snapshot before the error counts as a failed backup.
const retryTime = 15 * time.Minute

// Sidecar evaluates the snapshots that vaultproof's sidecar takes in the active pod.
func Sidecar(s sidecar.Status, now time.Time) []Source {
	if s.Snapshot == nil { // snapshots are disabled
		return nil
	}
	snapshot := s.Snapshot
	// The sidecar only reports its own snapshots. Another pod may have been active since.
	source := Source{Name: "the sidecar of pod " + s.Pod, Succeeded: snapshot.At, AgeUnknown: snapshot.At.Before(s.Since) || snapshot.At.IsZero()}
	if !snapshot.Due.IsZero() {
		source.Overdue = snapshot.Due.Add(grace)
	}
	switch drill := snapshot.Stored.Drill; {
	case drill.Error != "":
		source.Failure = fmt.Sprintf("the restore drill could not restore snapshot %s: %s", drill.Snapshot, drill.Error)
	case snapshot.LastError != "" && !snapshot.Due.IsZero() && now.Sub(snapshot.Due) > retryTime:
		source.Failure = "its last snapshot failed: " + snapshot.LastError
	case snapshot.LastError != "":
		source.Doubt = "its last attempt reported an error: " + snapshot.LastError
	}
	return []Source{source}
}
