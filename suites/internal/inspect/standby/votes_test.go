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

// A run that starts right after a deployment finds one voter among three pods.
func TestSettledVoters(t *testing.T) {
	for name, c := range map[string]struct {
		atStart int
		after   time.Duration
		readErr error
		want    int
	}{
		"promoted during the run": {atStart: 1, after: 15 * time.Second, want: 3},
		"never promoted":          {atStart: 1, after: time.Hour, want: 1},
		"all were voters":         {atStart: 3, after: time.Hour, want: 3},
		"the voters are unknown":  {atStart: 0, want: 0},
		"the second read fails":   {atStart: 1, readErr: errors.New("connection refused")},
		"the token is revoked":    {atStart: 1, readErr: target.ErrNoPrivilege},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			read := func(context.Context) ([]target.RaftServer, error) {
				promoted := time.Since(began) >= c.after
				return []target.RaftServer{{Voter: true}, {Voter: promoted}, {Voter: promoted}}, c.readErr
			}
			got, err := settledVoters(t.Context(), &conformance.Case{}, read, c.atStart, 3)
			if got != c.want {
				t.Errorf("%s: %d voters, want %d", name, got, c.want)
			}
			if !errors.Is(err, c.readErr) {
				t.Errorf("%s: the error is %v, want %v", name, err, c.readErr)
			}
		})
	}
}
