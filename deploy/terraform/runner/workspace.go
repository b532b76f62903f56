package runner

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"

	"github.com/hashicorp/terraform-exec/tfexec"
	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/atomicfile"
	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
)

// Files and directories in a workspace, in addition to those that the tool creates.
const (
	moduleDir     = "module" // the tool's working directory, which contains the state
	homeDir       = "home"   // the tool's HOME
	settingsFile  = "settings.tfrc"
	authorityFile = "vault-ca.crt"
	logFile       = "commands.log"
	pendingFile   = "pending" // the mounts that existed before an apply; removed when it succeeds
	variablesFile = "terraform.tfvars.json"
	planFile      = "last.tfplan" // in moduleDir
)

// Config specifies the module to apply and the Vault to apply it to.
type Config struct {
	Tool  Tool
	Vault Vault
	// Module contains the .tf files of a root module and its child modules.
	Module fs.FS
	// Variables are the module's input variables. They are stored in a file, so they must not be secret. If
	// they are nil, Dir keeps its earlier ones.
	Variables map[string]any
	// Dir stores the state, plan and log across runs. If it is empty, Open uses a temporary directory that Close
	// removes.
	Dir string
	// Abandoned means that the state is from a killed process. Destroy then also compares the roles and configurations
	// inside the mounts, which otherwise count as the caller's.
	Abandoned bool
	// CallerWrites, if set, reports whether the caller itself writes a field at a path outside Terraform, or creates the
	// path if field is empty. Such a change does not stop Destroy.
	CallerWrites func(path, field string) bool
}

// Workspace is a module with its state. One command runs at a time.
type Workspace struct {
	config    Config
	dir       string
	temporary bool

	mu    sync.Mutex
	ready bool // terraform init has succeeded
}

// Open creates the workspace's files. It does not run the tool.
func Open(config Config) (*Workspace, error) {
	if config.Vault.Token == nil || config.Vault.Address == "" && config.Vault.Dial == nil {
		return nil, errors.New("a workspace requires a Vault address and token")
	}
	w := &Workspace{config: config, dir: config.Dir, temporary: config.Dir == ""}
	var err error
	if w.temporary {
		w.dir, err = os.MkdirTemp("", "vaultproof-terraform-")
	} else if w.dir, err = filepath.Abs(config.Dir); err == nil {
		err = os.MkdirAll(w.dir, 0o700)
	}
	if err != nil {
		return nil, fmt.Errorf("creating a directory for Terraform: %w", err)
	}
	if err := w.writeFiles(); err != nil {
		return nil, errors.Join(fmt.Errorf("preparing %s for Terraform: %w", w.dir, err), w.Close())
	}
	return w, nil
}

// writeFiles writes the tool's input files and keeps any existing state.
func (w *Workspace) writeFiles() error {
	for _, dir := range []string{w.dir, w.path(moduleDir), w.path(homeDir)} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		// An existing directory may be accessible to other users.
		if err := os.Chmod(dir, 0o700); err != nil {
			return err
		}
	}
	variables, err := json.MarshalIndent(w.config.Variables, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding the module's variables: %w", err)
	}
	content := map[string][]byte{
		w.path(settingsFile):             []byte(w.config.Tool.settings()),
		w.path(authorityFile):            w.config.Vault.CA,
		w.path(moduleDir, variablesFile): variables,
	}
	if w.config.Variables == nil {
		delete(content, w.path(moduleDir, variablesFile))
	}
	if err := w.sources(content); err != nil {
		return err
	}
	for name, text := range content {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			return err
		}
		// Write atomically. Another process may be applying this workspace, and reading an empty file would make it
		// delete the resources that the file describes.
		write := func(file io.Writer) error { _, err := file.Write(text); return err }
		if err := atomicfile.Write(name, write); err != nil {
			return err
		}
	}
	return w.restrictPermissions()
}

// sources adds the .tf files of the module and its child modules to content.
func (w *Workspace) sources(content map[string][]byte) error {
	found := false
	err := fs.WalkDir(w.config.Module, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || path.Ext(name) != ".tf" {
			return err
		}
		found = true
		content[w.path(moduleDir, filepath.FromSlash(name))], err = fs.ReadFile(w.config.Module, name)
		return err
	})
	if err == nil && !found {
		err = errors.New("the module has no .tf file")
	}
	return err
}

// Another opens a temporary workspace for another module, with the same tool and Vault.
func (w *Workspace) Another(module fs.FS, variables map[string]any) (*Workspace, error) {
	return Open(Config{Tool: w.config.Tool, Vault: w.config.Vault, Module: module, Variables: variables})
}

// Dir returns the workspace directory.
func (w *Workspace) Dir() string { return w.dir }

// Close removes a temporary workspace, including its state. Call Destroy first.
func (w *Workspace) Close() error {
	if !w.temporary {
		return nil
	}
	if err := os.RemoveAll(w.dir); err != nil {
		return fmt.Errorf("removing the workspace: %w", err)
	}
	return nil
}

func (w *Workspace) path(parts ...string) string {
	return filepath.Join(append([]string{w.dir}, parts...)...)
}

// command is the tool, ready to run in a workspace.
type command struct {
	*tfexec.Terraform
	log   io.Writer
	vault *api.Client // for information that the tool does not provide
}

// run calls f with a command that has a token and a connection to Vault until f returns.
func (w *Workspace) run(ctx context.Context, what string, f func(command) error) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	token, err := w.config.Vault.Token(ctx)
	if err != nil {
		return fmt.Errorf("%s: getting a token for Terraform: %w", what, err)
	}
	defer clear(token)
	address := w.config.Vault.Address
	if w.config.Vault.Dial != nil {
		proxy, err := portforward.Listen(ctx, w.config.Vault.Dial)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		defer proxy.Stop()
		scheme, _, _ := strings.Cut(cmp.Or(address, "https"), "://")
		address = scheme + "://" + proxy.Address()
	}
	client, closeIdle, err := w.config.Vault.client(address, string(token))
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	defer closeIdle()
	log, err := os.OpenFile(w.path(logFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("%s: opening the Terraform log: %w", what, err)
	}
	defer func() { err = errors.Join(err, log.Close(), w.restrictPermissions()) }()
	if _, err := fmt.Fprintf(log, "== %s\n", what); err != nil {
		return fmt.Errorf("%s: writing the Terraform log: %w", what, err)
	}
	tf, err := tfexec.NewTerraform(w.path(moduleDir), w.config.Tool.Binary)
	if err != nil {
		return fmt.Errorf("%s: preparing %s: %w", what, w.config.Tool.Binary, err)
	}
	tf.SetStdout(log)
	tf.SetStderr(log)
	if err := tf.SetEnv(w.environment(address, string(token))); err != nil {
		return fmt.Errorf("%s: preparing Terraform's environment: %w", what, err)
	}
	if !w.ready {
		if err := tf.Init(ctx); err != nil {
			return failure(what+": installing the providers", err, token)
		}
		w.ready = true
	}
	return failure(what, f(command{Terraform: tf, log: log, vault: client}), token)
}

// failure adds the operation to err and redacts the token if the tool included it.
func failure(what string, err error, token []byte) error {
	switch {
	case err == nil:
		return nil
	case len(token) > 0 && strings.Contains(err.Error(), string(token)):
		return fmt.Errorf("%s: %s", what, strings.ReplaceAll(err.Error(), string(token), "[redacted]"))
	}
	return fmt.Errorf("%s: %w", what, err)
}
