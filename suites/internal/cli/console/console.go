// Package console shows the setup of the kind environment as a few named phases, and keeps its details in a log file.
package console

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// maxSilence is just under a minute, so that even a slow setup prints few lines without a terminal.
	maxSilence = 55 * time.Second
	// tailLines is how much of its log a failed phase prints.
	tailLines = 10
)

// Console prints logs and progress. From the first tracked phase until Close, it hides everything but warnings.
type Console struct {
	out     io.Writer
	path    string
	verbose bool

	mu       sync.Mutex
	file     *os.File // nil unless details are being saved
	hidden   bool     // see HideLog
	steps    bool     // see ShowSteps
	tracking bool
	current  phase
	finished map[string]bool
	printed  time.Time
	midLine  bool // the cursor follows text that must not be erased
}

type phase struct {
	name, detail string
	began        time.Time
	tail         []string
	steps        imageSteps
}

// New returns a Console that prints to out, and saves the details at path. With verbose, it also prints them.
func New(out io.Writer, path string, verbose bool) *Console {
	return &Console{out: out, path: path, verbose: verbose, finished: map[string]bool{}}
}

// Track runs setUp, and shows the phases that it starts. If it fails, Track prints the end of the last phase's log.
func (c *Console) Track(setUp func() error) (err error) {
	c.locked(func() { c.tracking = true })
	done := make(chan struct{})
	defer close(done)
	go func() {
		for tick := time.Tick(time.Second); ; {
			select {
			case <-done:
				return
			case <-tick:
				c.locked(c.refresh)
			}
		}
	}()
	err = setUp()
	c.locked(func() {
		c.tracking = false
		c.endPhase(err)
	})
	return err
}

// Phase ends the current phase and starts the next one. It does nothing outside of Track.
func (c *Console) Phase(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.tracking || name == c.current.name {
		return
	}
	if c.current.name == "" && c.file == nil {
		c.openLog()
	}
	c.endPhase(nil)
	c.current = phase{name: name, began: time.Now()}
	c.refresh()
}

func (c *Console) endPhase(err error) {
	p, paint := c.current, report.PainterFor(c.out)
	c.current = phase{}
	switch {
	case p.name == "":
	case err != nil:
		c.print(p.line(paint.Verdict(report.NotCertified, "✕"), "") + "\n")
		if c.hidesDetails() && len(p.tail) > 0 && !errors.Is(err, context.Canceled) {
			c.print(fmt.Sprintf("The end of %s:\n  | %s", c.shortPath(), strings.Join(p.tail, "  | ")))
		}
	case c.finished[p.name] && time.Since(p.began) < 10*time.Second: // it only confirmed its earlier work
		_, _ = io.WriteString(c.out, paint.Status(""))
	default:
		c.finished[p.name] = true
		c.print(p.line(paint.Verdict(report.Certified, "✓"), "") + "\n")
	}
}

// line has the same columns as the script fixtures/setup/progress.
func (p phase) line(mark, detail string) string {
	elapsed := time.Since(p.began).Round(time.Second)
	return strings.TrimRight(fmt.Sprintf("  %s %-16s %6s  %s", mark, p.name, elapsed, bounded.Printable(detail)), " ")
}

func (c *Console) refresh() {
	switch paint := report.PainterFor(c.out); {
	case c.current.name == "" || c.midLine:
	case paint.Redraws():
		_, _ = io.WriteString(c.out, paint.Status(c.current.line("…", c.current.detail)))
	case time.Since(c.printed) >= maxSilence:
		c.print(c.current.line("…", c.current.detail) + "\n")
	}
}

// print replaces the status line, also that of the checks. It ignores errors, because a closed terminal must not end
// the setup.
func (c *Console) print(text string) {
	if !c.midLine {
		text = report.PainterFor(c.out).Status("") + text
	}
	_, _ = io.WriteString(c.out, text)
	c.printed, c.midLine = time.Now(), !strings.HasSuffix(text, "\n")
}

func (c *Console) locked(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}
