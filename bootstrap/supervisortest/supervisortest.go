// Package supervisortest runs the command of Vault's container without a container. The test's own executable serves as
// the supervisor. Not intended for use outside vaultproof.
package supervisortest

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/supervisor"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func init() {
	if filepath.Base(os.Args[0]) == filepath.Base(podspec.Supervisor) {
		os.Exit(supervisor.Main(os.Args[1:]))
	}
}

// ControlPath is where both containers mount the directory that they share.
const ControlPath = string(control.DefaultDir)

// absolutePath matches the start of each path in the container's script.
var absolutePath = regexp.MustCompile(`([\s=])(/(vault|tmp|run|bin)/)`)

// Container is a directory that replaces the root of Vault's container.
type Container struct {
	t    testing.TB
	root string
}

// New creates the container's directories. links maps the container's paths to others that replace them.
func New(t testing.TB, links map[string]string) Container {
	t.Helper()
	c := Container{t, string(ControlDir(t))}
	program, err := os.Executable()
	testutil.Must(t, err)
	c.link(podspec.Supervisor, program)
	for path, target := range links {
		c.link(path, target)
	}
	for _, dir := range []string{"/vault/data", "/vault/config", "/vault/audit", "/tmp", ControlPath} {
		testutil.Must(t, os.MkdirAll(c.Path(dir), 0o700))
	}
	return c
}

func (c Container) link(path, target string) {
	testutil.Must(c.t, os.MkdirAll(filepath.Dir(c.Path(path)), 0o700))
	testutil.Must(c.t, os.Symlink(target, c.Path(path)))
}

// Path returns where a path of the container is.
func (c Container) Path(path string) string { return filepath.Join(c.root, path) }

// Control returns the directory that the container shares with the sidecar.
func (c Container) Control() control.Dir { return control.Dir(c.Path(ControlPath)) }

// Command returns the command with which the StatefulSet in manifests starts the container. env adds to the test's variables.
func (c Container) Command(manifests fs.FS, env ...string) *exec.Cmd {
	c.t.Helper()
	manifest, err := fs.ReadFile(manifests, "vault/base/statefulset.yaml")
	testutil.Must(c.t, err)
	var set appsv1.StatefulSet
	testutil.Must(c.t, yaml.Unmarshal(manifest, &set))
	words := set.Spec.Template.Spec.Containers[0].Command
	command := exec.Command(words[0], words[1], absolutePath.ReplaceAllString(words[2], "${1}"+c.root+"$2"))
	command.Env = append(append(os.Environ(), supervisor.RootVariable+"="+c.root), env...)
	return command
}

// StopHook returns the container's preStop hook. env adds to the test's variables.
func (c Container) StopHook(env ...string) *exec.Cmd {
	command := exec.Command(c.Path(podspec.Supervisor), "stop")
	command.Env = append(append(os.Environ(), supervisor.RootVariable+"="+c.root), env...)
	return command
}

// ControlDir returns an empty directory. The name of t.TempDir can be too long for a socket.
func ControlDir(t testing.TB) control.Dir {
	t.Helper()
	dir, err := os.MkdirTemp("", "pod")
	testutil.Must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return control.Dir(dir)
}

// BeginStop records that Vault is stopping, as its preStop hook does.
func BeginStop(t testing.TB, dir control.Dir) {
	t.Helper()
	testutil.Must(t, dir.BeginStop())
}
