package cli

import (
	"io"
	"os"

	"golang.org/x/term"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// terminalSequences are the colors of [report.Painter], and the sequence that redraws the progress line.
var terminalSequences = []string{"\x1b[0m", "\x1b[31m", "\x1b[32m", "\x1b[33m", "\r\x1b[K"}

// terminal is an escaped stream that printers can still recognize as a terminal.
type terminal struct {
	*bounded.Output
	file *os.File
}

func (t terminal) Fd() uintptr { return t.file.Fd() }

// escaped wraps standard output or standard error, so that no text from a file, an argument or a cluster can control
// the terminal or a CI system, whichever code prints it.
func escaped(w io.Writer) io.Writer {
	if file, ok := w.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		return terminal{bounded.NewOutput(w, terminalSequences...), file}
	}
	return bounded.NewOutput(w)
}
