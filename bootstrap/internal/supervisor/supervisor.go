// Package supervisor does the work in Vault's container that the sidecar cannot do from its own: it changes Vault's data
// before Vault starts, signals Vault, hastens an election, and gives up leadership if the sidecar is down. Package
// control is their protocol.
//
// An init container copies the program into the pod, so that it runs in the unmodified Vault image. Its commands are:
//
//   - prepare runs before Vault. If it fails, Vault does not start.
//   - run works concurrently with Vault, which remains the container's first process. If it fails, it is started again.
//   - stop is the preStop hook. It never fails, so that Vault always stops.
//   - isolate starts the Vault of a copy, without access to other systems. It is then the container's first process.
package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

// The paths in Vault's container.
const (
	vaultProgram    = "/bin/vault"
	dataDir         = "/vault/data"
	certificateFile = "/vault/tls/tls.crt"
	keyFile         = "/vault/tls/tls.key"
	caFile          = "/vault/tls/ca.crt"
	mountedConfig   = "/vault/config/vault.hcl"
	extraConfig     = "/vault/config/extra.hcl"
	auditFile       = "/vault/audit/audit.log"
	// configFile is the copy of the configuration that Vault loads.
	configFile = "/tmp/vault.hcl"
	// tmpDir is Vault's TMPDIR, where it unpacks uploaded snapshots.
	tmpDir = dataDir + "/tmp"
)

// RootVariable names a directory that replaces the container's root, so that tests can run without a container.
const RootVariable = "VAULTPROOF_SUPERVISOR_ROOT"

// container is Vault's container.
type container struct {
	root    string
	control control.Dir
	getenv  func(string) string
	kill    func(pid int, signal unix.Signal) error
	sockets func(family uint8) ([]socket, error)
	out     io.Writer
}

// Main runs a command, and returns the exit code.
func Main(args []string) int {
	c := container{root: os.Getenv(RootVariable), getenv: os.Getenv, kill: unix.Kill, sockets: readSockets, out: os.Stdout}
	c.control = control.Dir(c.path(string(control.DefaultDir)))
	commands := map[string]func(context.Context) error{"prepare": c.prepare, "run": c.run, "stop": c.stop}
	err := errors.New("usage: supervisor prepare|run|stop|isolate COMMAND")
	if len(args) == 1 && commands[args[0]] != nil {
		err = commands[args[0]](context.Background())
	} else if len(args) > 1 && args[0] == "isolate" {
		err = c.isolate(args[1:])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "supervisor:", err)
		return 1
	}
	return 0
}

func (c container) path(elements ...string) string {
	return filepath.Join(c.root, filepath.Join(elements...))
}

func (c container) logf(format string, args ...any) { fmt.Fprintf(c.out, format+"\n", args...) }

// read returns an empty string for a file that cannot be read.
func (c container) read(file string) string {
	content, _ := os.ReadFile(c.path(file))
	return string(content)
}

// signal sends a signal to Vault.
func (c container) signal(signal unix.Signal) error {
	pid := c.control.State().Process.PID
	if pid <= 0 { // the signal would go to a process group
		return errors.New("Vault's process is unknown, because the command prepare has not run")
	}
	return c.kill(pid, signal)
}

// askVault decodes the output of Vault's own client.
func (c container) askVault(ctx context.Context, into any, args ...string) error {
	command := exec.CommandContext(ctx, c.path(vaultProgram), args...)
	command.Env = append(os.Environ(), "VAULT_CLIENT_TIMEOUT=2", "VAULT_MAX_RETRIES=0")
	output, _ := command.Output() // the command status also fails for a sealed Vault
	return json.Unmarshal(output, into)
}

func (c container) autoUnseal() bool { return c.getenv("VAULTPROOF_AUTO_UNSEAL") != "" }
