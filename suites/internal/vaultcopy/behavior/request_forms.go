package behavior

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/hashicorp/vault/api"
)

// requestForms varies a request as proxies and clients do. Vault stores nothing that shows whether any does.
func (r *recorder) requestForms() {
	r.record(probe{area: RequestForms, hypothetical: true, run: func(s *session) {
		withHeader := func(note, change string, header http.Header) {
			varied := get("auth/token/lookup-self").about(note).showing(change)
			varied.header = header
			s.observe(varied)
		}
		for _, size := range []int{4, 8, 16, 32} {
			cookie := "session=" + strings.Repeat("a", size<<10)
			withHeader(fmt.Sprintf("%d KB of cookies", size), largeTokens, http.Header{"Cookie": {cookie}})
		}
		many := http.Header{}
		for i := range 100 {
			many.Set(fmt.Sprint("X-Trace-", i), "1")
		}
		withHeader("100 headers", "", many)
		withHeader("a bearer token", "", http.Header{api.AuthHeaderName: nil, "Authorization": {"Bearer " + s.token}})
		withHeader("a proxy's bearer token of 9 KB", largeTokens,
			http.Header{"Authorization": {"Bearer " + strings.Repeat("a", 9<<10)}})
		withHeader("forwarded by two proxies", "",
			http.Header{"X-Forwarded-For": {"192.0.2.1, 192.0.2.2"}, "X-Forwarded-Proto": {"https"}})
		withHeader("response wrapping", "", http.Header{"X-Vault-Wrap-Ttl": {"60s"}})

		const hash = "sys/tools/hash"
		s.observe(request{
			method: http.MethodPost, path: hash, body: body{"input": transitInput}, note: "curl's default content type",
			header: http.Header{"Content-Type": {"application/x-www-form-urlencoded"}},
		})
		s.observe(put(hash, body{"input": strings.Repeat("a", 512<<10)}).about("a value of 512 KB").showing(largeRequests))
	}})
}

// pathForms sends paths that clients build by joining strings. Vault stores nothing that shows whether one does.
func (r *recorder) pathForms() {
	r.record(probe{area: PathForms, hypothetical: true, run: func(s *session) {
		for _, path := range []string{"sys//mounts", "sys/./mounts", "sys/auth/../mounts"} {
			s.observe(get(path).showing(oddPaths))
		}
	}})
}
