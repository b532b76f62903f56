package stack

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testprogram"
)

// Without the registrar's certificate, Vault would exit on startup. The container must still stop normally while it
// waits.
func TestVaultWaitsForTheRegistrar(t *testing.T) {
	pod := typed(t, rendered(t), "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec
	for _, comes := range []bool{true, false} {
		dir := t.TempDir()
		polls := filepath.Join(dir, "polls") // grows by one byte each time that the script sleeps
		for name, content := range map[string]string{"data/.keep": "", "tls/tls.crt": "pem", "config/vault.hcl": "",
			"bin/sleep": fmt.Sprintf("#!/bin/sh\necho >>'%s'\nexec '%s' \"$@\"\n", polls, testprogram.System(t, "sleep")),
			"bin/nc":    "#!/bin/sh\nexit 0\n", "bin/vault": "#!/bin/sh\necho Vault runs\n"} {
			if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		command := vaultCommand(t, pod)
		script := movedTo(dir, dir+"/bin/vault").Replace(command[2])
		c := exec.Command(command[0], command[1], script)
		c.Env = []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH"), "KUBERNETES_SERVICE_HOST=127.0.0.1", "KUBERNETES_SERVICE_PORT=8211"}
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
		// The script sets its trap before it polls. Until then it would miss SIGTERM.
		waiting := func() bool { info, err := os.Stat(polls); return err == nil && info.Size() >= 10 }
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
			if err := os.WriteFile(filepath.Join(dir, "ca.crt"), []byte("pem"), 0o600); err != nil {
				t.Fatal(err)
			}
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
