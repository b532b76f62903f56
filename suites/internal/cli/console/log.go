package console

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// openLog replaces the log of the previous setup. It does not follow a link, which a checkout could contain.
func (c *Console) openLog() {
	err := os.MkdirAll(filepath.Dir(c.path), 0o700)
	if err == nil {
		_ = os.Remove(c.path) // OpenFile reports a file that remains
		c.file, err = os.OpenFile(c.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	}
	if err != nil {
		c.print(fmt.Sprintf("warning: printing the setup's log, because it cannot be saved: %v\n", err))
		return
	}
	c.print("Setting up the local environment (log: " + c.shortPath() + ")\n")
}

// Close closes the log file. Later messages are printed.
func (c *Console) Close() { c.locked(c.closeLog) }

func (c *Console) closeLog() {
	_ = c.file.Close() // it may be nil, and every write was checked
	c.file = nil
}

func (c *Console) shortPath() string {
	if dir, err := os.Getwd(); err == nil {
		return strings.TrimPrefix(c.path, dir+string(filepath.Separator))
	}
	return c.path
}

// HideLog prints only the log's warnings until restore is called, unless the console is verbose.
func (c *Console) HideLog() (restore func()) { return c.hide(false) }

// ShowSteps is like HideLog, but prints each message as a line of progress.
func (c *Console) ShowSteps() (restore func()) { return c.hide(true) }

func (c *Console) hide(showSteps bool) (restore func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	hidden, steps := c.hidden, c.steps
	c.hidden, c.steps = true, showSteps
	return func() { c.locked(func() { c.hidden, c.steps = hidden, steps }) }
}

func (c *Console) hidesDetails() bool { return (c.file != nil || c.hidden) && !c.verbose }

// log saves a line, and prints it unless details are hidden.
func (c *Console) log(line string) {
	if c.file != nil {
		line = string(report.Redact([]byte(line)))
		if _, err := io.WriteString(bounded.NewOutput(c.file), line); err != nil {
			c.closeLog()
		}
		tail := c.current.tail
		c.current.tail = append(tail[max(0, len(tail)-tailLines+1):], line)
	}
	if !c.hidesDetails() {
		c.print(line)
	}
}

type writerFunc func(text string)

func (w writerFunc) Write(p []byte) (int, error) {
	w(string(p))
	return len(p), nil
}

// Notices returns a writer for text that is never hidden.
func (c *Console) Notices() io.Writer {
	return writerFunc(func(text string) { c.locked(func() { c.print(text) }) })
}

// Progress returns the writer for the lines of the image builder.
func (c *Console) Progress() io.Writer {
	return writerFunc(func(line string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.log(line)
		c.current.detail = c.current.steps.summarize(strings.TrimSpace(line))
	})
}

// imageSteps counts the builder's finished steps, which do not run in the order of their numbers.
type imageSteps struct{ done int }

var imageStep = regexp.MustCompile(`^\[\d+/(\d+)\] (.+): (.+?)(?: \(all done in (.+)\))?(?:, \w+s)?$`)

func (s *imageSteps) summarize(line string) string {
	match := imageStep.FindStringSubmatch(line)
	if match == nil {
		return line
	}
	total, title, verb, left := match[1], match[2], match[3], match[4]
	if verb == "done" {
		s.done++
	}
	text := fmt.Sprintf("%d/%s", s.done, total)
	if fmt.Sprint(s.done) == total { // another build may follow in this phase
		s.done = 0
	}
	if left != "" {
		text += ", " + left + " left"
	}
	return text + "; " + title + ": " + verb
}

// Logger returns a logger whose latest message is shown as the progress of the current phase.
func (c *Console) Logger() *slog.Logger {
	opts := &slog.HandlerOptions{ReplaceAttr: omitDate}
	if c.verbose {
		opts.Level = slog.LevelDebug
	}
	return slog.New(handler{slog.NewTextHandler(writerFunc(c.log), opts), c})
}

// omitDate shortens the timestamps of a log that a person reads as it is written.
func omitDate(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
		a.Value = slog.StringValue(a.Value.Time().Format(time.TimeOnly))
	}
	return a
}

type handler struct {
	slog.Handler
	c *Console
}

func (h handler) WithAttrs(a []slog.Attr) slog.Handler { return handler{h.Handler.WithAttrs(a), h.c} }
func (h handler) WithGroup(name string) slog.Handler   { return handler{h.Handler.WithGroup(name), h.c} }

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	c, text, warning := h.c, r.Message, r.Level >= slog.LevelWarn
	c.mu.Lock()
	defer c.mu.Unlock()
	step := c.steps && !c.tracking && c.hidesDetails()
	for a := range r.Attrs {
		if warning || step {
			text += "; " + a.Key + ": " + a.Value.String()
		} else if a.Key == "for" { // what a wait is still missing
			text = a.Value.String()
		}
	}
	text = string(report.Redact([]byte(text)))
	err := h.Handler.Handle(ctx, r)
	switch {
	case warning && c.hidesDetails():
		paint := report.PainterFor(c.out)
		if c.hidden { // like the run's own output
			paint = paint.Wrapping()
		}
		c.print(paint.Wrap("  ! warning: "+bounded.Printable(text), 4) + "\n")
	case step: // not wrapped, because it can have a command to copy
		c.print("  … " + bounded.Printable(text) + "\n")
	case r.Level == slog.LevelInfo && c.current.steps.done == 0: // the cluster starts while images are being built
		c.current.detail = text
	}
	return err
}
