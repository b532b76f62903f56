package runner

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// names lists the programs to search for, in order of preference.
var names = []string{"terraform", "tofu"}

// ErrNoTool means that neither Terraform nor OpenTofu is on this machine.
var ErrNoTool = errors.New("neither terraform nor tofu is in PATH: install one of them, or set --terraform")

// Tool is a Terraform or OpenTofu binary and the source of its providers.
type Tool struct {
	// Binary is the path of the program.
	Binary string
	// Mirror is a directory that holds the providers in the layout of a filesystem mirror.
	// Empty means the tool's public registry.
	Mirror string
}

// Find looks for a tool. An empty binary means terraform or tofu, whichever is in PATH.
// Paths are made absolute, because commands run in another directory.
func Find(binary, mirror string) (Tool, error) {
	tool := Tool{Mirror: mirror}
	var err error
	if tool.Binary, err = locate(binary); err != nil {
		return Tool{}, err
	}
	if mirror == "" {
		return tool, nil
	}
	if tool.Mirror, err = filepath.Abs(mirror); err != nil {
		return Tool{}, fmt.Errorf("resolving the path of provider mirror %s: %w", mirror, err)
	}
	if found, err := os.Stat(tool.Mirror); err != nil || !found.IsDir() {
		return Tool{}, fmt.Errorf("provider mirror %s is not a directory: check --terraform-mirror", tool.Mirror)
	}
	return tool, nil
}

func locate(binary string) (string, error) {
	if binary == "" {
		for _, name := range names {
			if path, err := exec.LookPath(name); err == nil {
				return filepath.Abs(path)
			}
		}
		return "", ErrNoTool
	}
	path, err := exec.LookPath(binary)
	if err != nil {
		return "", fmt.Errorf("cannot run %s (%w): check --terraform", binary, err)
	}
	return filepath.Abs(path)
}

// settings returns the CLI configuration file. With a mirror, the tool never contacts a registry.
func (t Tool) settings() string {
	text := "disable_checkpoint = true\n"
	if t.Mirror != "" {
		text += fmt.Sprintf("provider_installation {\n  filesystem_mirror {\n    path = %q\n  }\n}\n", t.Mirror)
	}
	return text
}
