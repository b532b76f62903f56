package bounded

import (
	"os"
	"path/filepath"
	"strings"
)

// Resolve resolves a path that is written in a file in dir. It may be absolute, relative to dir, or start with ~/.
func Resolve(dir, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	relative := filepath.Join(dir, name)
	if _, err := os.Stat(relative); err != nil && ExpandHome(name) != name { // a directory may be named ~
		return ExpandHome(name)
	}
	return relative
}

// ExpandHome replaces a leading ~/ with the home directory, as a shell would.
func ExpandHome(path string) string {
	rest, found := strings.CutPrefix(path, "~/")
	if home, err := os.UserHomeDir(); found && err == nil {
		return filepath.Join(home, rest)
	}
	return path
}
