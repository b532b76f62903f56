package load

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// tokens are children of the load's own token and have its policies, so they are always revoked with it. They omit the
// default policy, which Vault parses again on every request.
type tokens struct{ *client }

func (tokens) name() string { return "token" }

func (k tokens) issue(ctx context.Context) reply {
	body := fmt.Appendf(nil, `{"no_default_policy":true,"ttl":"%ds","display_name":"load"}`, int(grantTTL/time.Second))
	return k.do(ctx, request{method: http.MethodPost, path: k.root + "auth/token/create", body: body}).evaluate(readToken)
}

func (k tokens) use(ctx context.Context, id string, renew bool) reply {
	if !renew {
		return denied(readOnly(k.do(ctx, request{method: http.MethodGet, path: k.root + "auth/token/lookup-self", token: id}).evaluate(anyBody)))
	}
	return denied(k.do(ctx, request{method: http.MethodPost, path: k.root + "auth/token/renew-self", token: id}).evaluate(readToken))
}

func (k tokens) revoke(ctx context.Context, id string) reply {
	return k.do(ctx, request{method: http.MethodPost, path: k.root + "auth/token/revoke-self", token: id}).evaluate(anyBody)
}

// readToken parses a token and its TTL.
func readToken(body []byte, r *reply) string {
	var got struct {
		Auth struct {
			ClientToken   string `json:"client_token"`
			LeaseDuration int64  `json:"lease_duration"`
		} `json:"auth"`
	}
	if json.Unmarshal(body, &got) != nil || got.Auth.ClientToken == "" || got.Auth.LeaseDuration <= 0 {
		return "the response contains no token with a TTL"
	}
	r.value, r.ttlSeconds = got.Auth.ClientToken, got.Auth.LeaseDuration
	return ""
}

// anyBody accepts any response body.
func anyBody([]byte, *reply) string { return "" }

// unknownToOpenBao is OpenBao's error for an unknown token. A standby that serves reads itself also returns it for a
// token that has not replicated yet. A token that lacks a permission gets a longer message.
const unknownToOpenBao = "HTTP 403 permission denied"

// denied marks a reply in which Vault reports an unknown token. A token that lacks a permission gets a different
// message.
func denied(r reply) reply {
	r.denied = strings.HasPrefix(r.err, "HTTP 403") && strings.Contains(r.err, "invalid token")
	if r.denied {
		r.outcome = history.Fail // definitive, even if a standby had forwarded the request before
	}
	return r
}
