package run

import (
	"context"
	"io"

	"github.com/vaultproof/vaultproof/pkg/fault"
)

// Clients are the live counterpart of a run's settings. Each one is optional.
type Clients struct {
	// Power and CustodySwitch inject node and key store faults.
	Power         fault.NodePower
	CustodySwitch fault.CustodySwitch
	// Outside is the external test host of the kind cluster. Options.Outside takes precedence.
	Outside string
	// Sleeper pauses the tenant cluster during faults that do not involve tenants.
	Sleeper Sleeper
	// ReportOut receives a copy of report.json when the run ends.
	ReportOut io.Writer
}

// Sleeper pauses a cluster while it is not needed, and resumes it.
type Sleeper interface {
	// Rest pauses the cluster. It keeps its state and stops responding.
	Rest(ctx context.Context) error
	// Wake resumes the cluster and waits until it responds.
	Wake(ctx context.Context) error
}
