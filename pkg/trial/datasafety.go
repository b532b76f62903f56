package trial

import (
	"context"
	"errors"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/internal/datasafe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// choose creates the plan's fault. It returns an error if the fault could destroy Vault's data.
func (p Plan) choose(ctx context.Context, r *conformance.Case, states []target.PodState, active target.PodState) (fault.Fault, error) {
	f, err := p.Make(ctx, states, active)
	if err != nil {
		return nil, err
	}
	return f, checkDataSafety(ctx, r, f)
}

// checkDataSafety returns fault.ErrUnavailable if a fault could destroy Vault's data.
func checkDataSafety(ctx context.Context, r *conformance.Case, f fault.Fault) error {
	err := datasafe.Check(ctx, r.Target, func(context.Context) (target.Traits, error) { return r.Traits, nil }, f)
	if errors.Is(err, fault.ErrUnavailable) {
		return err
	}
	return r.ObservationError(err)
}
