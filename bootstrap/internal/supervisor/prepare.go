package supervisor

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

const (
	// registrarCA is where Vault's service registration finds the certificate of the sidecar's registrar.
	registrarCA = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"
	// registrarWait limits the wait for the registrar's listener, and registrarPoll is its interval.
	registrarWait, registrarPoll = 5 * time.Second, 25 * time.Millisecond
)

// prepare returns when Vault may start. Its parent is the shell that then becomes Vault.
func (c container) prepare(ctx context.Context) error {
	err := c.rebuild()
	if err != nil {
		return fmt.Errorf("emptying Vault's storage: %w", err)
	}
	// An interrupted upload leaves a file here. Errors are ignored, because Vault must start even on a full disk.
	_ = os.RemoveAll(c.path(tmpDir))
	_ = os.Mkdir(c.path(tmpDir), 0o755)
	c.repairAuditFile()
	c.prepareKeys()
	c.discardUnfinishedJoin()
	if c.control.RecoveryRequested() {
		c.recoverQuorum(ctx)
	}
	c.awaitRegistrar()
	process := control.Process{
		PID: os.Getppid(), Certificate: c.read(certificateFile), CA: c.read(caFile), AwaitsStart: c.autoUnseal(),
	}
	err = c.control.Update(func(s *control.State) {
		s.Process = process
		if c.read(peersFile) != "" {
			s.Recovering, s.Recovery = true, control.Recovery{}
		}
	})
	if err != nil || !process.AwaitsStart {
		return err
	}
	// A Vault with auto-unseal would ignore a hold, and exits if it cannot reach its key. The sidecar checks both.
	c.logf("Vault waits for its sidecar before it starts")
	listener, err := c.control.Serve(c.handleBeforeStart)
	if err != nil {
		return err
	}
	defer listener.Close()
	c.control.Await(ctx, func(s control.State) bool { return s.Process.PID == process.PID && !s.Process.AwaitsStart })
	return nil
}

// awaitRegistrar waits because Vault registers before it listens. Vault exits without the registrar's certificate, so
// that wait has no limit.
func (c container) awaitRegistrar() {
	if c.getenv("KUBERNETES_SERVICE_HOST") != "127.0.0.1" {
		return
	}
	for c.read(registrarCA) == "" {
		time.Sleep(registrarPoll)
	}
	for deadline := time.Now().Add(registrarWait); c.sidecarPort() == closed && time.Now().Before(deadline); {
		time.Sleep(registrarPoll)
	}
}
