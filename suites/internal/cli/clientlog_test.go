package cli

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/klog/v2"
)

func TestClientGoDoesNotLogToTheTerminal(t *testing.T) {
	isolate(t)
	terminal, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	original := os.Stderr
	os.Stderr = terminal
	t.Cleanup(func() { os.Stderr = original; _ = terminal.Close() })

	klog.ClearLogger()
	if _, _, err := execute(t, "upgrade", "watch", "--to", "2.0.4", "--context", "missing"); err == nil {
		t.Fatal("the command succeeded without a cluster")
	}
	klog.Background().Error(errors.New("closed"), "Copying stderr failed")
	if text, err := os.ReadFile(terminal.Name()); err != nil || len(text) > 0 {
		t.Errorf("stderr has %q (%v), want nothing", text, err)
	}
}
