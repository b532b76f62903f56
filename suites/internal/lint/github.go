package lint

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

var (
	commandData     = strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A")
	commandProperty = strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A", ":", "%3A", ",", "%2C")
)

// WriteGitHub writes one workflow command for each finding, which GitHub Actions shows as an annotation. w must not be
// a [bounded.Output], which would escape the commands.
func (r *Result) WriteGitHub(w io.Writer) error {
	var out strings.Builder
	for _, f := range r.Findings {
		command, position := string(f.Severity), ""
		if f.Severity == Accepted {
			command = "notice"
		}
		if f.File != manifest.Stdin {
			position = fmt.Sprintf("file=%s,line=%d,", commandProperty.Replace(bounded.Printable(relative(f.File))), f.Line)
		}
		title, lines := f.Check+": "+f.headline(), f.details(true)
		if f.Problem == "" {
			title, lines = f.Check, append([]string{f.headline()}, lines...)
		}
		lines = append(lines, plain(f.Location.String())+", "+f.place())
		fmt.Fprintf(&out, "::%s %stitle=%s::%s\n", command, position, commandProperty.Replace(bounded.Printable(title)), commandData.Replace(strings.Join(lines, "\n")))
	}
	fmt.Fprintf(&out, "%s: %s\n", r.word(), r.summary())
	_, err := io.WriteString(w, out.String())
	return err
}

// relative returns a path relative to the working directory if the file is in it. GitHub resolves paths against the
// repository, which is the working directory of a job.
func relative(path string) string {
	if dir, err := os.Getwd(); err == nil && filepath.IsAbs(path) {
		if within, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(within) {
			path = within
		}
	}
	return filepath.ToSlash(filepath.Clean(path))
}
