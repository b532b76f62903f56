package run

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// overrunMargin is by how much a check must exceed one and a half times its estimate before the run reports it.
const overrunMargin = 30 * time.Second

// maxSilence is how long a run prints nothing before it reports what it is doing.
const maxSilence = 45 * time.Second

// longStep is how long a step of a check must last before the status line names it.
const longStep = 10 * time.Second

// runningStep is what a check is doing; see [conformance.Case.By].
type runningStep struct {
	text  string
	began time.Time
}

// progress prints a line for each fault, and maintains a status line with the running checks and the remaining time.
type progress struct {
	progressOptions
	out         io.Writer
	takes       map[string]time.Duration // how long checks took in earlier runs
	stopRefresh func()

	mu         sync.Mutex
	left       []registered // unordered
	running    map[string]time.Time
	steps      map[string]runningStep // by check
	ended      []report.Check
	summarized bool // the summary before the first fault was printed
	stopped    bool
	printed    time.Time

	planned, spent time.Duration        // of the checks that set the pace
	areaBegan      map[string]time.Time // when the first check of each area began
	performers     map[string]string    // by trialOwner, the check that has started the trials
}

type progressOptions struct {
	verbose bool // every check gets a line
	target  report.Target
	// staticOnly counts the checks that an audit evaluates after all others. The summary includes them.
	staticOnly int
}

// watch starts reporting the progress of the checks.
func watch(out io.Writer, checks []registered, takes map[string]time.Duration, opts progressOptions) *progress {
	p := &progress{
		progressOptions: opts, out: out, takes: takes, left: slices.Clone(checks),
		steps:   map[string]runningStep{},
		running: map[string]time.Time{}, areaBegan: map[string]time.Time{}, performers: map[string]string{},
	}
	where := ""
	if t := opts.target; t.Namespace != "" {
		where = bounded.Printable(fmt.Sprintf(" (namespace %s, cluster %s)", t.Namespace, t.Cluster))
	}
	p.printLine("%s, about %s%s", english.Count(p.total(), "check"), minutes(p.remaining(time.Now())), where)
	p.stopRefresh = every(time.Second, p.refresh)
	return p
}

func (p *progress) total() int { return len(p.ended) + len(p.left) + p.staticOnly }

// every calls do at an interval. stop waits for a call in progress.
func every(interval time.Duration, do func()) (stop func()) {
	done := make(chan struct{})
	go func() {
		for tick := time.Tick(interval); ; {
			select {
			case <-done:
				return
			case <-tick:
				do()
			}
		}
	}()
	return sync.OnceFunc(func() { done <- struct{}{} })
}

// heartbeat reports an activity that has no output of its own, if it takes long.
func heartbeat(out io.Writer, activity string) (stop func()) {
	return every(maxSilence, func() { _, _ = fmt.Fprintln(out, "  …", activity) })
}

// refresh redraws the status line. Without a terminal, it prints that line after a silence.
func (p *progress) refresh() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if paint := report.PainterFor(p.out); paint.Redraws() {
		_, _ = io.WriteString(p.out, paint.Status(p.state(time.Now())))
	} else if time.Since(p.printed) >= maxSilence {
		p.print(p.painter().Wrap(p.state(time.Now()), 4))
	}
}

func (p *progress) painter() report.Painter {
	if p.verbose {
		return report.PainterFor(p.out)
	}
	return report.PainterFor(p.out).Wrapping()
}

func (p *progress) printLine(format string, args ...any) {
	p.print(p.painter().Wrap(fmt.Sprintf(format, args...), 2))
}

// print replaces the status line. It ignores errors, because a closed terminal must not end the run.
func (p *progress) print(text string) {
	_, _ = io.WriteString(p.out, report.PainterFor(p.out).Status("")+text+"\n")
	p.printed = time.Now()
}

// fault prints what a fault did.
func (p *progress) fault(f report.Fault) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.print(p.painter().Fault(f))
}

// discarded prints why an attempt was discarded.
func (p *progress) discarded(why string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.printLine("  … %s", why)
}

// beginStep records what a check is doing.
func (p *progress) beginStep(id, text string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.steps[id].text != text {
		p.steps[id] = runningStep{text, time.Now()}
	}
}

// describeStep returns the step of a check and its duration as the end of a line, or "" if it has lasted less than least.
func (p *progress) describeStep(id string, now time.Time, least time.Duration) string {
	step, known := p.steps[id]
	if !known || now.Sub(step.began) < least {
		return ""
	}
	return fmt.Sprintf("; %s (%s)", step.text, now.Sub(step.began).Round(time.Second))
}

// begin records that a check has started. Before the first fault, it prints a summary of the results so far.
func (p *progress) begin(c registered) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.Kind == conformance.Chaos && !p.summarized {
		p.summarized = true
		blocked := slices.ContainsFunc(p.ended, func(c report.Check) bool { return c.Area == rehearsalArea && c.BlockedBy != "" })
		if len(p.ended) > 0 && !blocked {
			p.printLine("  %s; starting fault injection, about %s", tally(p.ended), minutes(p.remaining(time.Now())))
		}
	}
	id := c.Check.ID
	now := time.Now()
	p.running[id] = now
	delete(p.steps, id) // the check may have run before, as a restart precondition
	p.noteBegin(c, now)
	wait := p.untilExpiry(id, now)
	if wait >= time.Minute {
		p.printLine("  … %s is waiting for a token to expire, about %s", id, minutes(wait))
	}
	estimate := max(p.paced(id), wait, defaultDuration)
	time.AfterFunc(estimate*3/2+overrunMargin, func() { p.overrun(id, now, estimate) })
}

// overrun reports a check that is still running long after its estimate.
func (p *progress) overrun(id string, began time.Time, estimate time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped || !p.running[id].Equal(began) {
		return
	}
	p.printLine("  … %s is still running after %s, estimated %s; the run needs at least %s more%s",
		id, time.Since(began).Round(time.Second), estimate.Round(time.Second), minutes(p.remaining(time.Now())),
		p.describeStep(id, time.Now(), 0))
}

// end records the result of a check. Only a disruption that went wrong is printed at once, because the operator may
// have to intervene. The summary has the other results.
func (p *progress) end(result report.Check) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.running, result.ID)
	urgent := false
	if i := slices.IndexFunc(p.left, func(c registered) bool { return c.Check.ID == result.ID }); i >= 0 {
		wentWrong := result.Status == report.Failed || result.Status == report.Inconclusive
		urgent = wentWrong && result.BlockedBy == "" && (p.left[i].Kind == conformance.Chaos || p.left[i].MayDisrupt())
		p.notePace(p.left[i], result)
		p.left = slices.Delete(p.left, i, i+1)
	}
	p.ended = append(p.ended, result)
	if p.verbose || urgent {
		p.print(p.painter().Line(result))
	}
}

// stop removes the status line.
func (p *progress) stop() {
	if p == nil {
		return
	}
	p.stopRefresh()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	_, _ = io.WriteString(p.out, report.PainterFor(p.out).Status(""))
}

// state returns the status line: the running checks, the number of finished checks, the remaining time, and a step that
// takes long.
func (p *progress) state(now time.Time) string {
	if len(p.left) == 0 {
		return "  … cleaning up and writing the report"
	}
	ids := slices.SortedFunc(maps.Keys(p.running), func(a, b string) int { return p.running[a].Compare(p.running[b]) })
	const maxShown = 4
	if len(ids) > maxShown {
		ids = append(ids[:maxShown], fmt.Sprintf("%d more", len(ids)-maxShown))
	}
	text := fmt.Sprintf("  … %s   %d of %d, about %s left",
		strings.Join(ids, ", "), len(p.ended), p.total(), minutes(p.remaining(now)))
	for _, id := range ids {
		if step := p.describeStep(id, now, longStep); step != "" {
			return text + step
		}
	}
	for _, c := range p.left {
		if len(ids) == 1 && c.Check.ID == ids[0] && c.Check.Title != "" {
			text += "; checking that " + c.Check.Title
		}
	}
	return text
}

// tally counts the checks that passed, and lists the others by outcome.
func tally(checks []report.Check) string {
	passed := 0
	others := map[string][]string{}
	for _, c := range checks {
		if c.Status == report.Passed {
			passed++
		} else {
			others[c.DisplayOutcome()] = append(others[c.DisplayOutcome()], c.ID)
		}
	}
	text := fmt.Sprintf("%d of %s passed so far", passed, english.Count(len(checks), "check"))
	order := []string{string(report.Failed), string(report.Inconclusive), string(report.Skipped), report.Blocked, report.Untested, report.NotApplicable}
	for _, status := range order {
		if ids := others[status]; len(ids) > 0 {
			slices.Sort(ids)
			text += fmt.Sprintf(", %s: %s", status, strings.Join(ids, " "))
		}
	}
	return text
}

// minutes formats an estimated duration, rounded to minutes or tens of seconds.
func minutes(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%d s", int(d.Round(10*time.Second).Seconds()))
	}
	return fmt.Sprintf("%d min", int((d + time.Minute/2).Minutes()))
}
