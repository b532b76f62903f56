package degraded

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

func neverRespond(_ http.ResponseWriter, request *http.Request) {
	_, _ = io.Copy(io.Discard, request.Body) // the server notices a closed connection only after the body
	<-request.Context().Done()
}

func TestOnlyATimeoutIsALateCommit(t *testing.T) {
	g, r := NewWithT(t), newRig(t)
	r.renew = neverRespond
	g.Expect(r.commitsLate(t.Context())).To(BeTrue())

	for _, code := range []int{http.StatusForbidden, http.StatusTooManyRequests, http.StatusInternalServerError} {
		r := newRig(t)
		r.renew = func(out http.ResponseWriter, _ *http.Request) { out.WriteHeader(code) }
		// On a busy machine, a single response can be late.
		g.Eventually(r.commitsLate, "1m").WithContext(t.Context()).Should(BeFalse(), "status %d", code)
	}
}

func TestNoCommitIsTestedWithoutTheKeyStoreOrDuringASnapshot(t *testing.T) {
	g, r := NewWithT(t), newRig(t)
	r.renew = neverRespond
	g.Expect(r.examine(t.Context(), depth{commit: true}).late).To(BeTrue())

	r.TakesSnapshot = func() bool { return true }
	g.Expect(r.examine(t.Context(), depth{commit: true}).late).To(BeFalse())

	r.Ring.Store = store{err: custody.ErrUnavailable}
	r.TakesSnapshot = func() bool { return false }
	g.Expect(r.examine(t.Context(), depth{commit: true}).late).To(BeFalse())
	g.Expect(r.Board.Leadership().Degraded).To(ContainSubstring("needs a token")) // the rig's supervisor never responds
}

func TestASidecarWithoutAReportIsUnfit(t *testing.T) {
	g, r := NewWithT(t), newRig(t)
	earlier, _ := serve(t, r.Board.Handler().ServeHTTP)
	r.Sidecars["vault-1"] = earlier
	e := r.examine(t.Context(), thorough)
	g.Expect(e.peers).To(BeEmpty())
	g.Expect(e.unfit(1, 0)).To(ContainSubstring("unreachable"))
}

func TestReportOfASealedPodWithUnreachablePeers(t *testing.T) {
	g, r := NewWithT(t), newRig(t)
	closed, server := serve(t, http.NotFound)
	server.Close()
	r.Peers["vault-1"], r.Peers["vault-2"] = closed, closed
	request := func(source string) (got report) {
		call := httptest.NewRequest(http.MethodGet, "/v1/peer-report?pod=vault-1&thorough=true", nil)
		call.RemoteAddr = source
		response := httptest.NewRecorder()
		r.ServeReport(response, call)
		g.Expect(json.Unmarshal(response.Body.Bytes(), &got)).To(Succeed())
		return got
	}
	got := request("127.0.0.1:40000")
	g.Expect(got.MovedAgo).To(BeNumerically(">", longBackoff), "a pod that has never moved")
	g.Expect(got).To(Equal(report{Pod: "vault-0", Lost: burst, MovedAgo: got.MovedAgo}))
	g.Expect(request("127.0.0.2:40000").Lost).To(BeZero(), "the caller's name resolves to its previous address")
}

func TestEachPeerGetsOneReportAtATime(t *testing.T) {
	r := newRig(t)
	r.callers.Store("vault-1", true)
	for caller, want := range map[string]int{"vault-1": http.StatusTooManyRequests, "other": http.StatusBadRequest} {
		response := httptest.NewRecorder()
		r.ServeReport(response, httptest.NewRequest(http.MethodGet, "/v1/peer-report?pod="+caller, nil))
		NewWithT(t).Expect(response.Code).To(Equal(want), caller)
	}
}
