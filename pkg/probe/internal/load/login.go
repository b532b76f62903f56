package load

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// LoginKind is the kind of a login with a service account token. Logins are evaluated only by their outages; no
// history tracks the resulting token.
const LoginKind history.Kind = "login"

// logins repeatedly request a token and discard it. An application does the same once at startup.
type logins struct {
	*stream
	path string
	body []byte
}

func newLogins(s *stream) *logins {
	body, _ := json.Marshal(map[string]string{"role": s.cfg.Role, "jwt": s.cfg.JWT}) // marshaling strings cannot fail
	return &logins{stream: s, path: s.client.root + "auth/" + s.cfg.Mount + "/login", body: body}
}

func (l *logins) next() task {
	op := history.Op{Kind: LoginKind, Key: l.cfg.Mount}
	return task{op: op, do: func(ctx context.Context, t turn) history.Outcome {
		op := t.begin(op)
		got := l.client.do(ctx, request{method: http.MethodPost, path: l.path, body: l.body}).evaluate(readToken)
		got.err = strings.ReplaceAll(got.err, l.cfg.JWT, "the service account's token")
		got.into(&op)
		t.end(op, false)
		return op.Outcome
	}}
}

// final has nothing to read, because logins keep no state.
func (*logins) final(context.Context, *history.Final) error { return nil }
