package isolation

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	osexec "os/exec"
	"path/filepath"
	"testing"

	"k8s.io/client-go/util/exec"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

func TestProbingServersThatAreNotVault(t *testing.T) {
	path := t.TempDir()
	if err := os.Symlink(testprogram.Vault(t), filepath.Join(path, "vault")); err != nil {
		t.Fatal(err)
	}
	apiServer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Vault-Token") != "" {
			t.Error("the probe sent the pod's token")
		}
		http.Error(w, `{"kind":"Status"}`, http.StatusForbidden)
	}))
	defer apiServer.Close()
	closing := httptest.NewUnstartedServer(nil)
	closing.Config.ConnState = func(conn net.Conn, _ http.ConnState) { _ = conn.Close() }
	closing.Start()
	defer closing.Close()

	for address, want := range map[string]bool{
		apiServer.Listener.Addr().String(): true, closing.Listener.Addr().String(): true, testprogram.Address(t): false,
	} {
		probe := osexec.CommandContext(t.Context(), "sh", "-c", attempt, "sh", "https://"+address)
		probe.Env = []string{"PATH=" + path, "HOME=" + path, "VAULT_TOKEN=seal", "VAULT_CACERT=/missing"}
		output, err := probe.CombinedOutput()
		var exit *osexec.ExitError
		if !errors.As(err, &exit) {
			t.Fatalf("got %v, want an exit code: %s", err, output)
		}
		if got, err := connected(fmt.Errorf("%w (%s)", exec.CodeExitError{Err: exit, Code: exit.ExitCode()}, output)); got != want || err != nil {
			t.Errorf("got %t (%v), want %t: %s", got, err, want, output)
		}
	}
}
