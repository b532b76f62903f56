package diagnose

import (
	"cmp"
	"html"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// The evidence of one trial and of all trials may add this many bytes to the page, including a line's markup.
	trialBytes, runBytes, markupBytes = 32 << 10, 750 << 10, 50
	maxLines, maxKeyLines             = 200, 5
)

// Trial is what the run knows about a trial in addition to its [report.Fault].
type Trial struct {
	End time.Time
	// Failed means that its check failed, or that a promise was violated in its time.
	Failed bool
	// Of is the number of trials that share the page.
	Of     int
	Events []timeline.Event
	Redact Redactor
}

// Explain sets the diagnosis and the loading time of a fault. A later call adds the evidence that has arrived since.
func (c *Collector) Explain(f *report.Fault, t Trial) {
	entries, complete := c.between(f.InjectedAt.Add(-time.Second), t.End) // events and exits have whole seconds
	if complete || f.Diagnosis == nil {
		f.Diagnosis = &report.Diagnosis{End: t.End, Loads: loggedLoads(f, entries, t.End)}
		if len(f.Diagnosis.Loads) == 0 {
			f.Diagnosis.Loads = sampledLoads(f, t.Events, t.End)
		}
		f.Diagnosis.Decision = loggedDecision(f, entries)
		describe(f, entries, t)
	}
	f.Diagnosis.Lines = fit(f.Diagnosis, min(trialBytes, runBytes/max(t.Of, 1)))
}

// describe stores the lines in the order of their importance.
func describe(f *report.Fault, entries []entry, t Trial) {
	d := f.Diagnosis
	if i := slices.IndexFunc(d.Loads, func(l report.Loading) bool { return l.Complete }); i >= 0 {
		f.ElectionMS, f.LoadingMS = new(max(0, d.Loads[0].FromMS)), new(d.Loads[i].ToMS-d.Loads[i].FromMS)
	}
	stage, sentence := f.LongestStage()
	rankEntries(entries, stage, f.Phases.Elected != nil)
	t.Redact.learn(entries)
	entries = fold(entries)
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(b.weight, a.weight) })
	entries, d.Omitted = entries[:min(len(entries), maxLines)], max(0, len(entries)-maxLines)
	t.Redact.clean(entries)
	if len(entries) > 0 && entries[0].weight >= crashWeight {
		t.Failed, sentence = true, sentence+"; "+entries[0].Text
		if entries[0].Similar > 0 {
			sentence += " (" + strconv.Itoa(entries[0].Similar+1) + " times)"
		}
	}
	if i := slices.IndexFunc(entries, func(e entry) bool { return e.kind == moved }); i >= 0 && d.Decision != nil {
		sentence += "; the sidecar logged: " + entries[i].Text
	}
	labelDenied := func(e entry) bool { return e.pod == f.Successor && registrationDenied.MatchString(e.Text) }
	if stage == report.StageRouting && slices.ContainsFunc(entries, labelDenied) {
		sentence += "; it lacks the Kubernetes permission to label its pod"
	}
	if t.Failed || f.Slow() {
		d.Summary = sentence + "."
	}
	for i, e := range entries {
		e.Key = d.Summary != "" && i < maxKeyLines && e.weight >= relevantWeight
		d.Lines = append(d.Lines, e.LogLine)
	}
}

// weight orders the entries by how much they explain.
type weight int

const (
	noticeWeight weight = iota + 1
	problemWeight
	milestoneWeight
	relevantWeight // to the longest stage
	causeWeight
	decisionWeight
	crashWeight
	oomWeight
)

var (
	// causeWords match the problems that do not follow from a fault, and peerWords those that every failover has.
	causeWords = regexp.MustCompile(`(?i)\b403\b|forbidden|permission denied|no space left|seal (?:keys|config|wrapper)|service_registration`)
	peerWords  = regexp.MustCompile(`raft|forward|Readiness probe|handshake`)

	registrationDenied = regexp.MustCompile(`service_registration.*statuscode: 403`)
)

func rankEntries(entries []entry, longest report.Stage, elected bool) {
	takeover := longest == report.StageElection || longest == report.StageLoading
	for i := range entries {
		switch e := &entries[i]; {
		case e.kind == oomKilled:
			e.weight = oomWeight
		case e.kind == crashed:
			e.weight = crashWeight
		case e.kind == moved:
			e.weight = decisionWeight
		case e.kind == problem && causeWords.MatchString(e.Text),
			e.kind == postponed && (longest == report.StageDecision || !elected):
			e.weight = causeWeight
		case e.kind >= lockAcquired && e.kind != setupStarted && takeover,
			e.kind == problem && !takeover && !peerWords.MatchString(e.Text),
			e.kind == problem && longest == report.StageElection && strings.Contains(e.Text, "election"):
			e.weight = relevantWeight
		case e.kind > problem:
			e.weight = milestoneWeight
		case e.kind == problem:
			e.weight = problemWeight
		case e.kind == notice:
			e.weight = noticeWeight
		}
	}
	for _, exit := range entries {
		if exit.kind == crashed {
			markLastErrors(entries, exit)
		}
	}
}

// markLastErrors marks the errors that a container logged as it crashed.
func markLastErrors(entries []entry, exit entry) {
	for i, e := range entries {
		last := e.Source == exit.Source && e.At.Sub(exit.At).Abs() <= time.Second
		if last && e.kind == problem && !strings.HasPrefix(e.Text, "[WARN") {
			entries[i].weight = causeWeight
		}
	}
}

// fold keeps the first of similar entries, and counts the others.
func fold(entries []entry) (folded []entry) {
	index := map[similarity]int{}
	for _, e := range entries {
		if i, ok := index[e.similarity()]; ok {
			folded[i].Similar += 1 + e.Similar
			folded[i].weight = max(folded[i].weight, e.weight)
		} else {
			index[e.similarity()], folded = len(folded), append(folded, e)
		}
	}
	return folded
}

// fit returns the lines that have room on the page, and counts the others as omitted.
func fit(d *report.Diagnosis, room int) []report.LogLine {
	for i, line := range d.Lines {
		size := markupBytes + len(line.Source) + len(html.EscapeString(line.Text))
		if line.Key {
			size *= 2 // the page also shows it with the summary
		}
		room -= size
		if room < 0 {
			d.Omitted += len(d.Lines) - i
			return d.Lines[:i]
		}
	}
	return d.Lines
}

// Redactor removes the secrets that the run knows or recognizes from a text, as it does for the bundle. ok is false if
// one remains.
type Redactor func(text string) (clean string, ok bool)

// learn passes on the lines of `set -x`, so that their credentials are recognized even if these lines are omitted.
func (redact Redactor) learn(entries []entry) {
	for _, e := range entries {
		if strings.HasPrefix(e.Text, "+") {
			redact(e.Text)
		}
	}
}

// clean makes the entries safe to store and to print.
func (redact Redactor) clean(entries []entry) {
	joined := map[string]string{} // by source, because a secret may span lines
	for i, e := range entries {
		text, ok := redact(e.Text)
		if !ok {
			text = leak.Redacted
		}
		entries[i].Text = shorten(bounded.Printable(strings.Join(strings.Fields(leak.RedactEncoded(text)), " ")), maxLength)
		joined[e.Source] += entries[i].Text + "\n"
	}
	for source, text := range joined {
		_, ok := redact(text)
		for i := range entries {
			if !ok && entries[i].Source == source {
				entries[i].Text = leak.Redacted
			}
		}
	}
}
