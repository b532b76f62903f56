package stack

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/deploy"
)

// Vault unpacks a snapshot of any size in $TMPDIR. The leftovers of an interrupted restore must not use the space that
// the next one needs.
func TestSnapshotIsUnpackedOnTheDataVolume(t *testing.T) {
	pod := typed(t, rendered(t), "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec
	vault := pod.Containers[slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == "vault" })]
	at := slices.IndexFunc(vault.Env, func(e corev1.EnvVar) bool { return e.Name == "TMPDIR" })
	if at < 0 || !strings.HasPrefix(vault.Env[at].Value, "/vault/data/") {
		t.Fatalf("Vault's temporary files are not on the volume of its data: %+v", vault.Env)
	}
	container := supervisortest.New(t, nil)
	dir, unpacked := container.Path("/vault"), container.Path(vault.Env[at].Value)
	for name, content := range map[string]string{
		"../bin/vault":     "#!/bin/sh\nls -A \"$TMPDIR\" > " + filepath.Join(dir, "seen") + "\n",
		"config/vault.hcl": "",
		"data/vault.db":    "data",
		"data/raft/logs":   "more",
	} {
		write(t, filepath.Join(dir, name), content)
	}
	write(t, filepath.Join(unpacked, "snapshot123"), "of a restore that was cut short")
	cmd := container.Command(deploy.FS, "TMPDIR="+unpacked)
	// The supervisor's loop outlives Vault, and only the end of a container would stop it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if seen, err := os.ReadFile(filepath.Join(dir, "seen")); err != nil || len(seen) > 0 {
		t.Errorf("Vault starts with %q there (%v), want an empty folder", seen, err)
	}
	for _, name := range []string{"vault.db", "raft/logs"} {
		if _, err := os.Stat(filepath.Join(dir, "data", name)); err != nil {
			t.Errorf("data is gone: %v", err)
		}
	}
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o700); err != nil {
		t.Fatal(err)
	}
}
