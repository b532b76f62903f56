package standby

import (
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// promotion is how long autopilot may take to promote a new or returning server to voter. The server must be stable
// for 10 s, and autopilot checks it every 10 s.
const promotion = 30 * time.Second

// stabilization is the longest promotion without delays. A later error does not erase a finding that outlasted it.
const stabilization = 20 * time.Second

// AwaitVotes polls the Raft configuration until evaluate accepts it or the promotion time has passed.
func AwaitVotes(ctx context.Context, r *conformance.Case, evaluate func([]target.RaftServer) error) ([]target.RaftServer, error) {
	return awaitVotes(ctx, r, r.Target.RaftServers, evaluate)
}

func awaitVotes(ctx context.Context, r *conformance.Case, read func(context.Context) ([]target.RaftServer, error), evaluate func([]target.RaftServer) error) ([]target.RaftServer, error) {
	limited, cancel := context.WithTimeout(ctx, promotion)
	defer cancel()
	var servers []target.RaftServer
	started, confirmed := time.Now(), false
	wrong := r.Inconclusive("timed out reading the Raft configuration")
	_ = wait.PollUntilContextCancel(limited, time.Second, true, func(ctx context.Context) (bool, error) {
		now, err := read(ctx)
		switch {
		case errors.Is(err, target.ErrNoPrivilege):
			wrong = err
			return false, err
		case err != nil:
			if ctx.Err() == nil && !confirmed {
				wrong = r.ObservationError(err)
			}
			return false, nil
		}
		servers, wrong, confirmed = now, evaluate(now), time.Since(started) >= stabilization
		return wrong == nil, nil
	})
	return servers, wrong
}
