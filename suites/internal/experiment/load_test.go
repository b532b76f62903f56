package experiment

import (
	"context"
	"encoding/pem"
	"errors"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/suites/internal/run/provision"
)

func TestExternalLoadUsesUniqueKeysForEachRun(t *testing.T) {
	prefixOf := func(runID string) string {
		load := &Load{Access: &provision.Access{RunID: runID}}
		return load.outsideOptions(probe.OutsideOptions{}).Prefix
	}
	if prefixOf("a") == prefixOf("b") {
		t.Errorf("two runs write from outside below %s", prefixOf("a"))
	}
}

func TestLoadReportsWhatIsNotEvaluated(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	outside, err := probe.StartOutside(t.Context(), probe.OutsideOptions{
		Route: routeIngress, Address: "https://vault.test", CA: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		Token: "t", Mount: "m", Prefix: "p", Rate: outsideRate,
		Dial: func(context.Context) (net.Conn, error) { return nil, errors.New("the ingress is gone") },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // simulate the timeout
	var remarks []string
	load := &Load{outside: outside, opts: LoadOptions{Remark: func(sentence string) { remarks = append(remarks, sentence) }}}
	load.finishOutside(ctx, &history.Final{})
	load.leaveOut("transit: permission denied")
	for _, want := range []string{"Reads and writes from outside the cluster are not evaluated", "not evaluated: transit: permission denied"} {
		if !strings.Contains(strings.Join(remarks, "\n"), want) {
			t.Errorf("the remarks lack %q: %q", want, remarks)
		}
	}
}
