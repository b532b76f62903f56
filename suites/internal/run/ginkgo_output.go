package run

import (
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// lockedBuffer collects Ginkgo's output. After a signal, Ginkgo writes to it while the last spec collects the bundle.
type lockedBuffer struct {
	mu   sync.Mutex
	text []byte
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text = append(b.text, p...)
	return len(p), nil
}

// Bytes returns a copy of the output.
func (b *lockedBuffer) Bytes() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.text)
}

// stepLog holds the steps of a check until Ginkgo reaches its spec.
type stepLog struct {
	mu      sync.Mutex
	pending []string
	emit    func(step string) // nil unless the spec is running
}

// add emits a step, or keeps it until the spec runs. l is nil outside of Ginkgo.
func (l *stepLog) add(step string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.emit != nil {
		l.emit(step)
	} else {
		l.pending = append(l.pending, step)
	}
}

// follow passes the pending steps to emit, and then each new one until stop is called.
func (l *stepLog) follow(emit func(string)) (stop func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, step := range l.pending {
		emit(step)
	}
	l.pending = nil
	l.emit = emit
	return func() { l.follow(func(string) {}) }
}

// specResult is the report entry of a spec. Ginkgo has no inconclusive state, and measures only how long the spec of a
// concurrent check waited.
type specResult struct {
	Outcome      string             `json:"outcome"`
	Seconds      float64            `json:"seconds"`
	Measurements map[string]float64 `json:"measurements,omitempty"`
}

// reportToGinkgo ends the current spec with the result of its check. A failure that the verdict may tolerate must not
// fail a user's suite, so it skips the spec.
func (rn *runner) reportToGinkgo(id string) {
	result, ended := rn.results.result(id)
	if !ended {
		ginkgo.Skip("not started: the run was interrupted")
	}
	finite := maps.Clone(result.Measurements)
	maps.DeleteFunc(finite, func(_ string, v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) })
	ginkgo.AddReportEntry("vaultproof", specResult{result.Outcome(), result.Seconds, finite}, ginkgo.ReportEntryVisibilityNever)
	if result.Status == report.Passed {
		return
	}
	switch reason := rn.results.secrets.printable(result.Reason); {
	case result.Status != report.Failed, result.BlockedBy != "" && rn.results.accepts(report.Check{ID: result.BlockedBy}):
		ginkgo.Skip(result.Outcome() + ": " + reason)
	case rn.results.accepts(result):
		ginkgo.Skip("accepted: " + reason)
	case result.Level == report.Should && !slices.Contains(rn.plan.required, id) && !rn.plan.partial():
		ginkgo.Skip("warning: " + reason)
	default:
		ginkgo.Fail(reason + "\nsource: " + result.Source)
	}
}
