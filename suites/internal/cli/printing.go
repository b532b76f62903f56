package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func printJSON[T any](w io.Writer, value T) error {
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	return out.Encode(value)
}

// printValue prints a line for a shell to read, unless err is set.
func (c *Call) printValue(text string, err error) error {
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.Out, text)
	return err
}

// printResult calls write, and colors the first line that ends in word, which states the verdict.
func (c *Call) printResult(verdict report.Verdict, word string, write func(io.Writer) error) error {
	var text strings.Builder
	if err := write(&text); err != nil {
		return err
	}
	_, err := io.WriteString(c.Out, strings.Replace(text.String(), word+"\n", report.PainterFor(c.Out).Verdict(verdict, word)+"\n", 1))
	return err
}

func oneLine(text string) string { return bounded.Printable(strings.Join(strings.Fields(text), " ")) }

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
