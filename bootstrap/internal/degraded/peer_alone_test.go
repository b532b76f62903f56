package degraded

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
)

func TestOnlyALeaderWithoutItsSidecarIsReplaced(t *testing.T) {
	const leader = "https://vault-1.vault-internal:8200"
	for name, c := range map[string]struct {
		follows, source                   string
		sidecarRuns, replaced, isStopping bool
		refusal                           string
	}{
		"its sidecar is down":    {follows: leader},
		"its sidecar responds":   {follows: leader, sidecarRuns: true, refusal: "responds"},
		"another pod asks":       {follows: leader, source: "192.0.2.1", refusal: "not from the leader"},
		"it has stepped down":    {follows: leader, replaced: true, refusal: "not active"},
		"this pod is stopping":   {follows: leader, isStopping: true, refusal: "stopping"},
		"this pod has no leader": {refusal: "not one of the peers"},
	} {
		t.Run(name, func(t *testing.T) {
			g, r := NewWithT(t), newRig(t)
			var stepDowns atomic.Int32
			r.Vault, _ = serve(t, func(out http.ResponseWriter, _ *http.Request) {
				_ = json.NewEncoder(out).Encode(map[string]any{"leader_address": c.follows})
			})
			r.Peers["vault-1"], _ = serve(t, func(out http.ResponseWriter, request *http.Request) {
				if request.URL.Path == "/v1/sys/step-down" {
					stepDowns.Add(1)
				}
				_ = json.NewEncoder(out).Encode(map[string]any{"is_self": !c.replaced})
			})
			sidecar, server := serve(t, http.NotFound)
			r.Sidecars["vault-1"] = sidecar
			if !c.sidecarRuns {
				server.Close()
			}
			if c.isStopping {
				supervisortest.BeginStop(t, r.Control)
			}
			response, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
			request.RemoteAddr = cmp.Or(c.source, "127.0.0.1") + ":1234"
			r.ServeStepDown(response, request)
			g.Expect(response.Body.String()).To(ContainSubstring(c.refusal))
			g.Expect(response.Code == http.StatusOK).To(Equal(c.refusal == ""))
			g.Expect(stepDowns.Load() == 1).To(Equal(c.refusal == ""))
		})
	}
}
