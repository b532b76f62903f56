package target

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestConnectionErrorsIncludeTheFix(t *testing.T) {
	strict := httptest.NewUnstartedServer(http.NotFoundHandler())
	strict.Config.ErrorLog = log.New(io.Discard, "", 0)
	strict.TLS = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert}
	strict.StartTLS()
	defer strict.Close()
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, strict.URL, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := hintTransport{transport, ""}.RoundTrip(request)
	if err == nil {
		response.Body.Close()
	}
	if err == nil || !strings.Contains(err.Error(), "tls_require_and_verify_client_cert") || !strings.Contains(err.Error(), "set port in a target file") {
		t.Errorf("without a certificate: %v", err)
	}
	only := helmRaft()
	only.port = -1 // a port-forward is refused
	only.config = map[string]string{"vault.hcl": strings.Replace(tcpListener, "[::]", "POD_IP", 1)}
	states, err := only.find(t, File{}).State(t.Context())
	if err != nil || states[0].Err == nil || !strings.Contains(states[0].Err.Error(), "Vault listens only on POD_IP") {
		t.Errorf("a listener that a port-forward does not reach: %+v (%v)", states, err)
	}
}
