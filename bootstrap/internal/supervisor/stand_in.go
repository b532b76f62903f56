package supervisor

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"

	"github.com/vaultproof/vaultproof/bootstrap/internal/podtls"
)

// registrarPair has the certificate and the key of the sidecar's registrar.
const registrarPair = "/var/run/secrets/kubernetes.io/serviceaccount/registrar.pem"

// standIn responds to Vault's service registration in place of the sidecar, until ctx is done. Vault would otherwise block
// at its next change of role, and could neither become active nor step down. It takes the connections of a sidecar that
// hangs, and loses them to one that starts.
func (c container) standIn(ctx context.Context) error {
	port, found := c.registrarPort()
	if !found {
		return nil
	}
	server := podtls.Server{
		Address: fmt.Sprint("127.0.0.1:", port), CertFile: c.path(registrarPair), KeyFile: c.path(registrarPair), Shared: true,
		What: "Vault's service registration", Flag: "KUBERNETES_SERVICE_PORT", Log: slog.New(slog.DiscardHandler),
	}
	return server.Serve(ctx, http.HandlerFunc(c.recordRole))
}

// recordRole drops all other labels. The next sidecar reads them from Vault.
func (c container) recordRole(out http.ResponseWriter, request *http.Request) {
	const patchLimit = 64 << 10
	var patch []struct {
		Path  string
		Value any
	}
	_ = json.NewDecoder(io.LimitReader(request.Body, patchLimit)).Decode(&patch) // a GET has none
	for _, operation := range patch {
		if operation.Path != "/metadata/labels/vault-active" {
			continue
		}
		_, err := c.control.SetRole(operation.Value == "true")
		if err != nil {
			c.logf("supervisor: %v", err)
		}
	}
	_, _ = io.WriteString(out, `{"metadata": {"labels": {}}}`) // Vault repeats a request that fails
}
