package secretfile

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

var (
	// secretKind matches a Secret in YAML or JSON.
	secretKind = regexp.MustCompile(`\bkind"?: *["']?Secret\b`)
	// metadataField matches the line that starts an object's metadata, and captures its indentation.
	metadataField = regexp.MustCompile(`^([ -]*)"?metadata"?:`)
)

// withoutMetadata empties the lines of a Secret's metadata, whose checksums and earlier values resemble keys. It relies
// on the indentation, because a YAML parser would not accept the text around a Secret, and would enlarge the sidecar.
func withoutMetadata(text string) string {
	lines, depth := strings.Split(text, "\n"), -1
	for i, line := range lines {
		content := strings.TrimLeft(line, " ")
		if depth >= 0 && (content == "" || len(line)-len(content) > depth) {
			lines[i] = ""
			continue
		}
		depth = -1
		if match := metadataField.FindStringSubmatch(line); match != nil {
			lines[i], depth = "", len(match[1])
		}
	}
	return strings.Join(lines, "\n")
}

// readMounted returns the files in a directory as the JSON of the Secret that is mounted there.
func readMounted(dir string) ([]byte, error) {
	// The kubelet links ..data to the current files, and may still have the previous ones.
	current := filepath.Join(dir, "..data")
	if _, err := os.Stat(current); err == nil {
		dir = current
	}
	secret := struct {
		Kind string            `json:"kind"`
		Data map[string][]byte `json:"data"`
	}{"Secret", map[string][]byte{}}
	defer func() {
		for _, content := range secret.Data {
			clear(content)
		}
	}()
	files, size := os.DirFS(dir), 0
	err := fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := fs.Stat(files, name) // follows a link
		if err != nil || !info.Mode().IsRegular() {
			return err
		}
		size += len(name) + int(info.Size())
		if size > bounded.LargestText {
			return fmt.Errorf("the files in the directory exceed %s", bounded.Size(bounded.LargestText))
		}
		secret.Data[name], err = fs.ReadFile(files, name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return json.Marshal(secret)
}
