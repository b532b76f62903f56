package standby

import (
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// promotion is how long raft's autopilot may take to let a server vote that is new or back: it has to
// be stable for 10 s first, and is looked at every 10 s.
const promotion = 30 * time.Second

// stabilization is how long that takes at most without delays. A later error does not erase a finding that outlasted it.
const stabilization = 20 * time.Second

// AwaitVotes reads raft's configuration until judge finds nothing wrong with it, for promotion at most.
func AwaitVotes(ctx context.Context, r *conformance.Case, judge func([]target.RaftServer) error) ([]target.RaftServer, error) {
	return awaitVotes(ctx, r, r.Target.RaftServers, judge)
}

func awaitVotes(ctx context.Context, r *conformance.Case, read func(context.Context) ([]target.RaftServer, error), judge func([]target.RaftServer) error) ([]target.RaftServer, error) {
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
				wrong = r.CannotTell(err)
			}
			return false, nil
		}
		servers, wrong, confirmed = now, judge(now), time.Since(started) >= stabilization
		return wrong == nil, nil
	})
	return servers, wrong
}
