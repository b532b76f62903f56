// Package secretfile reads unseal keys and tokens from files as people save them, such as the output of the Vault CLI.
// No error or warning repeats a file's content.
// Not intended for use outside vaultproof.
package secretfile

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// piped has the content of each pipe that was read, by absolute path, because a command validates its files before it
// uses them.
var piped sync.Map

// IsPipe reports whether a file can be read only once, so that another process cannot use its path.
func IsPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && (info.Mode()&fs.ModeNamedPipe != 0 || path == "/dev/stdin" && !info.Mode().IsRegular())
}

// Read returns the content of a file. Its errors do not repeat the path, which may be the secret itself.
func Read(path string) ([]byte, error) {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	if content, wasRead := piped.Load(absolute); wasRead {
		return bytes.Clone(content.([]byte)), nil
	}
	content, err := bounded.ReadFile(path, bounded.LargestText)
	if err == nil && IsPipe(path) {
		piped.Store(absolute, bytes.Clone(content))
	}
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	return content, err
}

// ReadToken returns the token in the file that a flag names.
func ReadToken(flag, path string) ([]byte, error) {
	content, err := Read(bounded.ExpandHome(path))
	if err != nil {
		return nil, fmt.Errorf("cannot read %s (%w): pass the path of a file, not a token", flag, err)
	}
	defer clear(content)
	token, err := ParseToken(content)
	if err != nil {
		return nil, fmt.Errorf("%s %s %w", flag, path, err)
	}
	return token, nil
}

// ReadKeys returns the keys, in base64, of the file or the directory that a flag names. It logs a warning for each
// part that it ignores. See [ParseKeys] for the formats.
func ReadKeys(flag, path string) ([][]byte, error) {
	read := Read
	if info, err := os.Stat(bounded.ExpandHome(path)); err == nil && info.IsDir() {
		read = readMounted
	}
	content, err := read(bounded.ExpandHome(path))
	if err != nil {
		return nil, fmt.Errorf("cannot read %s (%w): pass the path of a file, not a key", flag, err)
	}
	defer clear(content)
	keys, ignored, err := ParseKeys(content)
	for _, line := range ignored {
		bounded.Warn(flag + " " + path + ": " + line)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s %w: pass the keys of one Vault: one on each line, the output of `vault operator init`, "+
			"or that of `kubectl get secret -o yaml`",
			flag, path, err)
	}
	for i, key := range keys {
		keys[i] = base64.StdEncoding.AppendEncode(nil, DecodeKey(string(key)))
		clear(key)
	}
	return keys, nil
}
