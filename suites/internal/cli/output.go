package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// format is a value of --output.
type format string

const (
	formatText format = "text"
	formatJSON format = "json"
)

func parseFormat(text string) (format, error) {
	if f := format(text); f == formatText || f == formatJSON {
		return f, nil
	}
	return "", errors.New("must be text or json")
}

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
