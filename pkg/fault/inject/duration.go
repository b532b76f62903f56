package inject

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// autopilot is the part of target.Target that reads autopilot's configuration.
type autopilot interface {
	CheckPeerRemoval(ctx context.Context, traits target.Traits, absence time.Duration) error
}

var _ autopilot = (*target.Target)(nil)

// checkDuration refuses a fault that lasts until autopilot removes the pod, and warns about one that expires late.
func checkDuration(ctx context.Context, v DataHolder, traits target.Traits, f fault.Fault) error {
	if duration := fault.DurationOf(f); duration > fault.LongestDuration {
		slog.Warn("if this run is killed, its next fault lasts until it expires or you run `vaultproof recover`",
			"fault", f.Kind(), "duration", duration.String())
	}
	return checkAbsence(ctx, v, traits, fault.AbsenceOf(f))
}

func checkAbsence(ctx context.Context, v DataHolder, traits target.Traits, absence time.Duration) error {
	vault, ok := v.(autopilot)
	if !ok {
		return nil
	}
	err := vault.CheckPeerRemoval(ctx, traits, absence)
	switch {
	case errors.Is(err, target.ErrPeerRemoval):
		return fmt.Errorf("%w: %w", fault.ErrUnavailable, err)
	case errors.Is(err, target.ErrNoPrivilege):
		return fmt.Errorf("%w: %w; %s", fault.ErrUnavailable, err, fault.HowToGrant("NAMESPACE"))
	}
	return err
}
