package takeover

import (
	"cmp"
	"context"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

// Question asks whether the deployment under whose name the data last served is still running.
type Question struct {
	// Of is that deployment. It is empty while nothing keeps Vault sealed.
	Of string `json:"of,omitempty"`
	// Answered means that it is running, so that this Vault is a clone. Later silence does not change that.
	Answered bool `json:"answered,omitempty"`
	// Until is the end of the wait, and After the version of the claim that precedes the question.
	Until  time.Time `json:"until,omitzero"`
	After  int       `json:"after,omitempty"`
	Stored bool      `json:"stored,omitempty"`
	// Expired means that there was no answer.
	Expired bool `json:"expired,omitempty"`
}

// Admit reads the claim before Vault is unsealed. Vault must stay sealed if the state has a superseding deployment or
// an open question. Admit does not wait for an answer, so call it again.
//
// peerServes reports whether another pod of this deployment is unsealed. Keeping this one sealed then prevents nothing,
// and the answer may be from that pod, which has yet to see the cluster's new CA.
func (w *Watcher) Admit(ctx context.Context, peerServes func(context.Context) bool) State {
	began := time.Now()
	user, history, err := w.refresh(ctx)
	_, state := w.current()
	q, predecessors := state.Question, user.Predecessors(history)
	if err != nil && (user.Moved() || q.Of != "") && user.Pending == nil {
		predecessors = []string{cmp.Or(q.Of, user.Served)}
	}
	switch {
	case err != nil && q.Answered && user.Pending == nil:
	case len(predecessors) == 0 || state.SupersededBy != "" || peerServes(ctx):
		q = Question{}
	case q.Answered, q.Expired:
	default:
		q = q.evaluate(history, predecessors, began)
		if q.Of != "" && !q.Stored && err == nil {
			q = w.ask(ctx, q, user, history)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.Question = q
	return w.state
}

// evaluate looks for an answer in a history whose read began at the given time.
func (q Question) evaluate(history keys.History, predecessors []string, began time.Time) Question {
	if q.Until.IsZero() {
		return Question{Of: predecessors[0], Until: answerDeadline()}
	}
	if running := history.Answered(predecessors, q.After); q.After > 0 && running != "" {
		return Question{Of: running, Answered: true}
	}
	if began.After(q.Until) {
		return Question{Expired: true}
	}
	return q
}

func (w *Watcher) ask(ctx context.Context, q Question, user keys.User, history keys.History) Question {
	if q.After == 0 { // a write that reports an error may have been stored
		q.After = history.Last()
	}
	err := user.Ask(ctx, history)
	if err != nil {
		w.Log.Warn("cannot ask whether the Vault that had this data is running; retrying", "vault", q.Of, "error", err.Error())
		return q
	}
	q.Stored, q.Until = true, answerDeadline()
	return q
}

// answerDeadline gives the other sidecars two reads of the claim.
func answerDeadline() time.Time { return time.Now().Add(2*keys.WatchInterval + time.Second) }
