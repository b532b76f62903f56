package degraded

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// moveDespiteDelays repeats a move that timed out on a busy machine, as the watcher does.
func (r *rig) moveDespiteDelays(t *testing.T, d decision) (err error) {
	for range 20 {
		e := examination{leader: vault.Leader{Self: true, Address: ownAddress}, peers: []report{fitPeer("a"), fitPeer("b")}}
		err = r.prepare(t.Context(), d.cause, e).err
		if err == nil {
			err = r.move(t.Context(), d, e)
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	return err
}

func (r *rig) get(path string) string {
	response := httptest.NewRecorder()
	r.Board.Handler().ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
	return response.Body.String()
}

func TestAStopIsReportedAndSurvivesAReExec(t *testing.T) {
	g, r := NewWithT(t), newRig(t)
	r.reportDegraded(decision{stay, slowCommits, "a peer is sealed"})
	g.Expect(r.get("/status")).To(ContainSubstring("it stays active: a peer is sealed"))
	g.Expect(r.get("/metrics")).To(ContainSubstring("\nvaultproof_degraded 1\n"))
	g.Expect(r.get("/metrics")).To(ContainSubstring("\nvaultproof_leader_moves_total 0\n"))

	g.Expect(r.moveDespiteDelays(t, decision{action: stop, cause: slowCommits})).To(Succeed())
	g.Expect(r.actions(t)).To(ConsistOf(control.Quit))

	next := newRig(t)
	next.Board.Resume(r.Board.Past())
	g.Expect(next.Board.Leadership().MovedAt).NotTo(BeZero())
	g.Expect(next.get("/status")).To(ContainSubstring("data volume in time; the sidecar stopped Vault"))
	g.Expect(next.get("/metrics")).To(ContainSubstring("\nvaultproof_degraded 0\n"))
	g.Expect(next.get("/metrics")).To(ContainSubstring("\nvaultproof_leader_moves_total 1\n"))
}

func TestAStopNeverCostsTheQuorum(t *testing.T) {
	for want, spoil := range map[string]func(*rig){
		"they are [vault-0 vault-1] instead": func(r *rig) { r.servers = []string{"vault-0", "vault-1", "-vault-2"} },
		"vault-2 vault-3] instead":           func(r *rig) { r.servers = append(r.servers, "vault-3") },
		custody.ErrUnavailable.Error():       func(r *rig) { r.Ring.Store = store{err: custody.ErrUnavailable} },
		"already being stopped":              func(r *rig) { supervisortest.BeginStop(t, r.Control) },
		"a rotation is running":              func(r *rig) { r.MayMove = func() error { return errors.New("a rotation is running") } },
		"might not unseal": func(r *rig) {
			r.CanUnseal = func(context.Context) error { return errors.New("the keys are disabled") }
		},
	} {
		g, r := NewWithT(t), newRig(t)
		spoil(r)
		err := r.moveDespiteDelays(t, decision{action: stop, cause: slowCommits})
		g.Expect(err).To(MatchError(ContainSubstring(want)))
		g.Expect(r.actions(t)).To(BeEmpty(), want)
		g.Expect(r.Board.Leadership().MovedAt).To(BeZero(), want)
	}
}

func TestAStopFollowsAStepDownOnlyIfNeededAndSafe(t *testing.T) {
	const successor = "https://vault-1:8200"
	for name, c := range map[string]struct {
		leader     string
		lost       int
		sealedPeer bool
		unsealing  error
		want       []control.Action
	}{
		"a peer took over":    {leader: successor, lost: 2},
		"no peer took over":   {leader: ownAddress, lost: 2, want: []control.Action{control.Quit}},
		"the port is blocked": {leader: successor, lost: burst, want: []control.Action{control.Quit}},
		"a peer is sealed":    {leader: successor, lost: burst, sealedPeer: true},
		"it could not unseal": {leader: ownAddress, lost: burst, unsealing: errors.New("the keys are disabled")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g, r := NewWithT(t), newRig(t)
			first, second := fitPeer("vault-1"), fitPeer("vault-2")
			first.Leader, first.Lost = c.leader, c.lost
			second.Leader, second.Lost, second.Available = c.leader, c.lost, !c.sealedPeer
			r.reportWith(t, first, second)
			r.CanUnseal = func(context.Context) error { return c.unsealing }

			g.Expect(r.moveDespiteDelays(t, decision{action: stepDown, cause: unreachable})).To(Succeed())
			g.Expect(r.stepDowns.Load()).To(BeEquivalentTo(1))
			g.Expect(r.actions(t)).To(ConsistOf(c.want))
			g.Expect(r.Gate.Progress().Defect).To(BeEquivalentTo(unreachable))
		})
	}
}

func TestAStreakOfMovesContinuesAcrossPods(t *testing.T) {
	g := NewWithT(t)
	g.Expect(streak([]report{{Moves: 2, MovedAgo: streakPause / 2}, {Moves: 3, MovedAgo: streakPause / 3}})).To(Equal(3))
	g.Expect(streak([]report{{Moves: 5, MovedAgo: streakPause}})).To(BeZero())
}
