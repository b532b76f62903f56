package standby

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	. "github.com/onsi/gomega"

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

// SettledVoters returns the number of voters after autopilot has had time to promote the pods that joined just before
// the run. atStart is the number that the run found, or 0 if it is unknown.
func SettledVoters(ctx context.Context, r *conformance.Case, atStart int) (int, error) {
	return settledVoters(ctx, r, r.Target.RaftServers, atStart, r.Target.Replicas)
}

func settledVoters(
	ctx context.Context, r *conformance.Case, read func(context.Context) ([]target.RaftServer, error), atStart, pods int,
) (int, error) {
	if atStart == 0 || atStart >= pods {
		return atStart, nil
	}
	servers, err := awaitVotes(ctx, r, read, func(now []target.RaftServer) error { return target.AllVote(now, pods) })
	if err != nil && !conformance.IsFailure(err) {
		return 0, err
	}
	return len(target.Voters(servers)), nil
}

func awaitVotes(ctx context.Context, r *conformance.Case, read func(context.Context) ([]target.RaftServer, error), evaluate func([]target.RaftServer) error) ([]target.RaftServer, error) {
	limited, cancel := context.WithTimeout(ctx, promotion)
	defer cancel()
	var servers []target.RaftServer
	started, confirmed := time.Now(), false
	readErr := errors.New("timed out reading the Raft configuration")
	var finding error
	beAccepted := conformance.Matcher(func([]target.RaftServer) error { return finding })
	latest := func(ctx context.Context) ([]target.RaftServer, error) {
		switch now, err := read(ctx); {
		case err == nil:
			servers, readErr, confirmed = now, nil, time.Since(started) >= stabilization
			finding = evaluate(now) // once per response, because it may send requests of its own
		case errors.Is(err, target.ErrNoPrivilege), errors.As(err, new(*tls.CertificateVerificationError)):
			return nil, conformance.Violation(r.ObservationError(err))
		case ctx.Err() == nil && !confirmed:
			readErr = err
		}
		return servers, readErr
	}
	err := r.Intercept(limited, func(g Gomega) {
		g.Eventually(latest).Within(promotion).WithPolling(time.Second).Should(beAccepted)
	})
	return servers, err
}
