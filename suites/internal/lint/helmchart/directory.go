package helmchart

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"

	"helm.sh/helm/v4/pkg/chart/loader/archive"
	"helm.sh/helm/v4/pkg/ignore"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// maxChartFile limits each file of a chart, which is read into memory.
const maxChartFile = 5 << 20

// readDirectory returns the files of a chart. Helm's own loader follows symbolic links out of the directory, and blocks
// on a named pipe.
func readDirectory(dir string) (files []*archive.BufferedFile, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	rules := ignore.Empty()
	var visit fs.WalkDirFunc
	visit = func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, unresolved := root.Stat(name)
		if unresolved != nil {
			if info, err = entry.Info(); err != nil {
				return err
			}
		}
		// A checkout's .git may contain the token of a CI job.
		switch ignored := rules.Ignore(name, info) || entry.Name() == ".git"; {
		case ignored && entry.IsDir():
			return fs.SkipDir
		case ignored || entry.IsDir():
			return nil
		case unresolved != nil:
			return fmt.Errorf("%s is a symbolic link that is absolute, is broken or leaves the chart: replace it with a copy", name)
		case info.IsDir():
			return fs.WalkDir(root.FS(), name, visit)
		case !info.Mode().IsRegular() || info.Size() > maxChartFile:
			return fmt.Errorf("%s is not a regular file of at most %s: remove it", name, bounded.Size(maxChartFile))
		}
		data, err := root.ReadFile(name)
		files = append(files, &archive.BufferedFile{Name: name, Data: bytes.TrimPrefix(data, []byte("\ufeff"))})
		return err
	}
	if fs.WalkDir(root.FS(), ignore.HelmIgnore, visit) == nil && len(files) > 0 { // the full walk reports the error
		if rules, err = ignore.Parse(bytes.NewReader(files[0].Data)); err != nil {
			return nil, fmt.Errorf("correct the patterns in .helmignore: %w", err)
		}
	}
	rules.AddDefaults()
	files = nil
	err = fs.WalkDir(root.FS(), ".", visit)
	return files, err
}
