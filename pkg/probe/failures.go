package probe

import (
	"strings"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// FirstFailures divides the first n failed operations by how they failed.
func FirstFailures(events []timeline.Event, n int) (f report.Failures) {
	for _, e := range events {
		switch {
		case e.Kind != timeline.Operation, e.OK, f.Responses+f.Timeouts+f.Connections == n:
		case e.Value != "", strings.HasPrefix(e.Detail, wire.StatusPrefix):
			f.Responses++
		case strings.Contains(e.Detail, wire.TimeoutMark):
			f.Timeouts++
		default:
			f.Connections++
		}
	}
	return f
}
