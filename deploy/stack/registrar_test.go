package stack

import (
	"bytes"
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/deploy"
)

// Without the registrar's certificate, Vault would exit on startup. The container must still stop normally while it
// waits.
func TestVaultWaitsForTheRegistrar(t *testing.T) {
	for _, comes := range []bool{true, false} {
		container := supervisortest.New(t, nil)
		write(t, container.Path("/vault/config/vault.hcl"), "")
		write(t, container.Path("/bin/vault"), "#!/bin/sh\necho Vault runs\n")
		c := container.Command(deploy.FS, "KUBERNETES_SERVICE_HOST=127.0.0.1", "KUBERNETES_SERVICE_PORT=8211")
		c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		asPID1(c)
		var out bytes.Buffer
		c.Stdout = &out
		if err := c.Start(); errors.Is(err, syscall.EPERM) {
			t.Skipf("no namespaces on this machine: %v", err)
		} else if err != nil {
			t.Fatal(err)
		}
		ended := make(chan struct{})
		go func() { _ = c.Wait(); close(ended) }()
		// The shell sets its trap before it starts the supervisor, which creates this directory and then waits.
		waiting := func() bool { _, err := os.Stat(container.Path("/vault/data/tmp")); return err == nil }
		for timeout := time.After(2 * time.Minute); !waiting(); {
			select {
			case <-ended:
				t.Fatalf("Vault's container did not wait; its output is %q", out.String())
			case <-timeout:
				_ = c.Process.Kill()
				t.Fatal("Vault's container does not poll for the certificate")
			case <-time.After(20 * time.Millisecond):
			}
		}
		want := ""
		if comes {
			want = "Vault runs\n"
			write(t, container.Path("/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"), "pem")
		} else if err := c.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		select {
		case <-ended:
		case <-time.After(2 * time.Minute): // a machine may be busy
			_ = c.Process.Kill()
			t.Fatal("Vault's container still waits")
		}
		if got := out.String(); got != want {
			t.Errorf("certificate written: %t; the container's output is %q, want %q", comes, got, want)
		}
	}
}
