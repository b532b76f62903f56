package vaultcopy

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	. "github.com/onsi/gomega"
)

// A backup contains the user's token, so the rehearsal may use it in a copy. The original accepts it too.
func TestTheUsersTestNeverGetsTheUsersToken(t *testing.T) {
	const users, generated, created = "token-of-the-user", "root-of-the-copy", "orphan-of-the-copy"
	for name, c := range map[string]struct {
		admin  string
		denied bool
		// want has the token of each run of the user's test.
		want []string
	}{
		"a root token of the copy":      {admin: generated, want: []string{generated}},
		"the user's token":              {admin: users, want: []string{created}},
		"it may not create a new token": {admin: users, denied: true},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				if c.denied || req.URL.Path != "/v1/auth/token/create-orphan" {
					http.Error(w, `{"errors": ["permission denied"]}`, http.StatusForbidden)
					return
				}
				fmt.Fprintf(w, `{"auth": {"client_token": %q}}`, created)
			}))
			defer server.Close()
			var got []string
			r := &session{original: &original{token: []byte(users)}, result: &Result{Compared: map[string]int{}}}
			r.test = func(_ context.Context, copied Copy) error {
				got = append(got, copied.Token)
				return nil
			}
			admin := adminAccess{pod: server.Listener.Addr().String(), token: c.admin}

			g := NewWithT(t)
			g.Expect(r.runUserTest(t.Context(), &raftCopy{servers: &processes{}}, admin, &Trial{})).To(Succeed())
			g.Expect(got).To(Equal(c.want))
			if c.denied {
				g.Expect(r.result.Unread).To(ConsistOf(And(HaveField("Part", userTest), HaveField("Blocks", true))))
			}
		})
	}
}
