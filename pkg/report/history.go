package report

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// HistoryFile is the page that shows all runs of an artifacts directory.
const HistoryFile = "history.html"

// historyMarker distinguishes the page from a user's file of the same name.
const historyMarker = `<meta name="generator" content="vaultproof">`

// WriteHistory creates or replaces history.html in an artifacts directory, from the report.json of each run in it or
// in its subdirectories. The page names the reports that cannot be read. If there is no run, WriteHistory removes the
// page. It never changes a history.html that it did not create.
func WriteHistory(artifacts string) error {
	reader := runReader{root: artifacts, limit: mostRunsInFolder, overview: true}
	if err := reader.read(".", folderDepth); err != nil {
		return err
	}
	runs, skipped := reader.sorted(), reader.skipped
	path := filepath.Join(artifacts, HistoryFile)
	old, err := bounded.ReadFile(path, largestReport)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("reading the previous history page: %w", err)
	}
	found, generated := err == nil, bytes.Contains(old, []byte(historyMarker))
	switch empty := len(runs)+len(skipped) == 0; {
	case empty && generated:
		return os.Remove(path)
	case empty:
		return nil
	case found && !generated:
		return fmt.Errorf("%s was not written by vaultproof: move it, or use another directory", path)
	}
	history := historyOf(artifacts, runs, skipped, time.Now())
	return writeFile(path, func(b *bytes.Buffer) error { return render(b, "history.gohtml", history) })
}

// RefreshHistory is [WriteHistory] for the end of a run. The page has no result that the reports lack, so an error is
// only a warning.
func RefreshHistory(artifacts string) {
	if err := WriteHistory(artifacts); err != nil {
		slog.Warn("cannot write the history page", "reason", err.Error())
	}
}
