package testutil

import (
	"io/fs"
	"slices"
)

// Generated reports whether a directory holds the output of a tool. Tests that walk the source tree skip it.
func Generated(entry fs.DirEntry) bool {
	return entry.IsDir() && slices.Contains([]string{".git", ".terraform", "artifacts", "bin", "dist"}, entry.Name())
}
