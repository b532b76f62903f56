package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// Diagnosis is the evidence of a trial, from its injection until End. It does not affect the verdict.
type Diagnosis struct {
	End time.Time `json:"end"`
	// Summary states where the time went. It is empty unless the trial was slow or failed.
	Summary string `json:"summary,omitempty"`
	// Decision is nil unless a sidecar started the failover.
	Decision *Decision `json:"decision,omitempty"`
	Loads    []Loading `json:"loads,omitempty"`
	// Lines are redacted, and ordered by importance. Omitted counts those that exceeded the size limit.
	Lines   []LogLine `json:"lines,omitempty"`
	Omitted int       `json:"omitted,omitempty"`
}

// Decision is when the sidecar of a pod moved the leadership, in milliseconds after the injection.
type Decision struct {
	Pod  string  `json:"pod"`
	AtMS float64 `json:"atMs"`
}

// Loading is a period in which a new leader loaded its mounts and other state, in milliseconds after the injection.
type Loading struct {
	Pod      string  `json:"pod"`
	FromMS   float64 `json:"fromMs"`
	ToMS     float64 `json:"toMs"`
	Complete bool    `json:"complete"`
}

// LogLine is a line of a container's log, a Kubernetes event or the exit of a container.
type LogLine struct {
	At     time.Time `json:"at"`
	Source string    `json:"source"`
	Text   string    `json:"text"`
	// Similar counts the later lines that differ only in their values.
	Similar int `json:"similar,omitempty"`
	// Key means that the line shows what the summary states.
	Key bool `json:"key,omitempty"`
}

// Failures divides failed requests into error responses, the prober's own timeouts and failed connections.
type Failures struct {
	Responses   int `json:"responses"`
	Timeouts    int `json:"timeouts"`
	Connections int `json:"connections"`
}

// String lists the three counts.
func (f Failures) String() string {
	return english.Count(f.Responses, "error response") + ", " + english.Count(f.Timeouts, "prober timeout") + ", " +
		english.Count(f.Connections, "failed connection")
}

// failuresOf adds up the failed requests. It returns nil if no trial has divided them.
func failuresOf(faults []Fault) (sum *Failures) {
	for _, f := range faults {
		if f.Failures != nil {
			sum = cmp.Or(sum, &Failures{})
			sum.Responses += f.Failures.Responses
			sum.Timeouts += f.Failures.Timeouts
			sum.Connections += f.Failures.Connections
		}
	}
	return sum
}

// OOMKill is a container that ran out of memory.
type OOMKill struct {
	At         time.Time `json:"at"`
	Pod        string    `json:"pod"`
	Container  string    `json:"container"`
	LimitBytes int64     `json:"limitBytes,omitempty"`
}

// String names the container and its limit.
func (k OOMKill) String() string {
	text := "container " + k.Container + " of " + k.Pod + " was OOM-killed"
	if k.LimitBytes > 0 {
		text += " with a memory limit of " + bytesOf(float64(k.LimitBytes))
	}
	return text
}

// oomTexts returns one sentence for each container that was OOM-killed.
func oomTexts(kills []OOMKill) []string {
	times := map[string][]string{}
	for _, k := range kills {
		times[k.String()] = append(times[k.String()], k.At.UTC().Format(time.TimeOnly))
	}
	return textsOf(sortedIDs(textsOf(kills, OOMKill.String)), func(text string) string {
		return text + ", at " + english.List(times[text]) + " UTC."
	})
}

func (f Fault) diagnosis() *Diagnosis { return cmp.Or(f.Diagnosis, &Diagnosis{}) }

// lineView is a LogLine with its time after the injection.
type lineView struct{ At, Source, Text string }

// lines returns the evidence in time order.
func (f Fault) lines(onlyKey bool) (views []lineView) {
	lines := without(f.diagnosis().Lines, func(l LogLine) bool { return onlyKey && !l.Key })
	slices.SortStableFunc(lines, func(a, b LogLine) int { return a.At.Compare(b.At) })
	for _, l := range lines {
		if l.Similar > 0 {
			l.Text += fmt.Sprintf(" (and %d similar)", l.Similar)
		}
		views = append(views, lineView{fmt.Sprintf("%.2f s", l.At.Sub(f.InjectedAt).Seconds()), l.Source, l.Text})
	}
	return views
}

// diagnosisLines returns the summary's lines on slow or failed trials: those of failed checks, then the longest outages.
func diagnosisLines(r *Report) (lines []string) {
	const most = 2
	explained := without(r.Faults, func(f Fault) bool { return f.diagnosis().Summary == "" })
	failedCheck := func(f Fault) int {
		return min(0, slices.IndexFunc(r.Checks, func(c Check) bool { return c.ID == f.Check && c.Status == Failed }))
	}
	slices.SortStableFunc(explained, func(a, b Fault) int {
		return cmp.Or(cmp.Compare(failedCheck(b), failedCheck(a)), cmp.Compare(b.OutageMS, a.OutageMS))
	})
	names := faultNamesIn(r.Faults)
	for _, f := range explained[:min(len(explained), most)] {
		lines = append(lines, names.Replace(f.ID)+": "+f.Diagnosis.Summary)
		for _, l := range f.lines(true) {
			lines = append(lines, fmt.Sprintf("%9s  %s  %s", l.At, l.Source, l.Text))
		}
	}
	if len(explained) > most {
		lines = append(lines, "The page explains "+english.Count(len(explained)-most, "more trial")+".")
	}
	return lines
}
