package retrieve

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/fault"
)

// limits bound an archive, which anyone who can write to the volume or create pods next to it controls.
type limits struct {
	bytes int64
	files int
}

var defaultLimits = limits{bytes: 4 << 30, files: 50_000}

var (
	// runStart matches the time in the ID of a run.
	runStart = regexp.MustCompile(`\d{8}t\d{6}`)
	// runFile matches the path of a file in the directory of a drill or another run, and captures the run's ID.
	runFile = regexp.MustCompile(`^(restore-drill-\d{8}t\d{6}|(?:restore-drill-)?\d{8}t\d{6}-[0-9a-f]+)/`)
)

// extract writes the files of runs in a tar stream to dir, and returns the IDs of the runs in order. It ignores other
// files, so it replaces only what an earlier retrieval wrote.
func extract(stream io.Reader, dir string, limit limits) (runs []string, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir) // a Root follows no symbolic link out of dir
	if err != nil {
		return nil, err
	}
	defer root.Close()
	archive, left := tar.NewReader(stream), limit
	for {
		header, err := archive.Next()
		if err == io.EOF { // the error of a broken connection may wrap io.EOF
			return slices.Compact(slices.Sorted(slices.Values(runs))), nil
		}
		if err != nil {
			return nil, fmt.Errorf("reading the volume (this requires the prober image of this release): %w", err)
		}
		if header.Typeflag != tar.TypeReg || !fs.ValidPath(header.Name) {
			return nil, fmt.Errorf("the helper pod sent %.200q, which is not a regular file inside the volume", header.Name)
		}
		if left.files == 0 || header.Size > left.bytes {
			return nil, fmt.Errorf("the volume has more than %s or %d files to copy: omit --all, or lower the CronJob's -keep",
				bounded.Size(limit.bytes), limit.files)
		}
		left.files, left.bytes = left.files-1, left.bytes-header.Size
		match := runFile.FindStringSubmatch(header.Name)
		// With a copy of the journal, a local run would revert the faults of a run in the cluster.
		if match == nil || path.Base(header.Name) == fault.JournalFile {
			continue
		}
		if err := writeFile(root, header.Name, archive); err != nil {
			return nil, fmt.Errorf("copying %.200q to %s: %w", header.Name, dir, err)
		}
		runs = append(runs, match[1])
	}
}

// writeFile replaces a file only when its content is complete, so that a broken connection keeps the earlier copy.
func writeFile(root *os.Root, name string, content io.Reader) error {
	if err := root.MkdirAll(path.Dir(name), 0o700); err != nil {
		return err
	}
	partial := name + ".partial"
	file, err := root.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	if err := errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, root.Remove(partial))
	}
	return root.Rename(partial, name)
}
