package standby

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// A new Vault has one voter until autopilot considers the other servers stable.
func TestAwaitVotesWaitsForPromotion(t *testing.T) {
	lone := errors.New("raft counts 1 voter")
	for name, c := range map[string]struct {
		after time.Duration
		want  error
	}{
		"soon":  {15 * time.Second, nil},
		"never": {time.Hour, lone},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			read := func(context.Context) ([]target.RaftServer, error) {
				return []target.RaftServer{{ID: "vault-0", Voter: true}, {ID: "vault-1", Voter: time.Since(began) >= c.after}}, nil
			}
			servers, err := awaitVotes(t.Context(), &conformance.Case{}, read, func(now []target.RaftServer) error {
				if now[1].Voter {
					return nil
				}
				return lone
			})
			if !errors.Is(err, c.want) || len(servers) != 2 {
				t.Errorf("%s: %v of %d servers after %s, want %v", name, err, len(servers), time.Since(began), c.want)
			}
		})
	}
}
