package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// testRow identifies the test among the checks of its report.
	testRow = "TEST"
	// evidenceTimeout limits reading Vault's logs, which also happens after an interrupt.
	evidenceTimeout = 30 * time.Second
)

// Test describes the test of a load, for its report.
type Test struct {
	Name string
	// Err is the error of its injection, or nil.
	Err error
	// Notes describe what its own clients observed.
	Notes []string
	// Logs has the logs of those clients by name. Save redacts only Vault's tokens and keys.
	Logs map[string]string
}

// Evidence is the saved record of a load.
type Evidence struct {
	dir      string
	report   *report.Report
	events   []timeline.Event
	redact   func(string) string
	failures int // those that were added after Save
}

// Save writes the evidence of a stopped load as a run does: the timeline, the client history, Vault's redacted logs and
// the report. They get a new directory below "tests" in Options.Artifacts. If only a part is missing, Save returns both
// the evidence and an error.
func (l *Load) Save(ctx context.Context, test Test) (*Evidence, error) {
	l.injecting.Lock()
	defer l.injecting.Unlock()
	if !l.ended {
		return nil, errors.New("the load is still running: call Stop before Save")
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), evidenceTimeout)
	defer cancel()
	dir, err := createDirectory(l.handle.artifacts(), l.id, test.Name)
	if err != nil {
		return nil, err
	}
	e := &Evidence{dir: dir, events: l.log.Events(), redact: l.observer.Redact}
	_, drawErr := l.record.evaluation.Draw(dir)
	partErr := errors.Join(drawErr,
		history.Save(filepath.Join(dir, history.File), l.record.ops),
		history.SaveFinal(filepath.Join(dir, history.FinalFile), l.record.final))
	e.report, err = l.observer.Report(ctx, dir, l.reportedFaults(e.events), l.record.evaluation)
	e.report.Target.Context = l.handle.opts.ContextName
	return e.save(test, "Vault recovers from the test's fault", errors.Join(partErr, err))
}

// Save is [Load.Save] for a fault that only the test's own clients saw, so that there was no load. calls are their
// operations. The report evaluates no promise.
func (v *Vault) Save(test Test, i Injection, calls []timeline.Event) (*Evidence, error) {
	now := time.Now()
	id := newRunID(now)
	dir, err := createDirectory(v.artifacts(), id, test.Name)
	if err != nil {
		return nil, err
	}
	e := &Evidence{dir: dir, events: slices.Clone(calls), redact: leak.RedactText}
	timeline.Sort(e.events)
	e.report = &report.Report{RunID: id, Started: now, Ended: now}
	e.report.Target = report.Target{Cluster: v.ClusterName, Context: v.opts.ContextName, Namespace: v.Namespace}
	for n, call := range e.events {
		e.events[n].Detail = e.redact(call.Detail)
		e.report.Started = timeline.Earlier(e.report.Started, call.At)
	}
	if !i.At.IsZero() {
		e.report.Faults = []report.Fault{{
			ID: "fault #1", Check: testRow, Kind: i.Kind, Target: i.Target, InjectedAt: i.At, RecoveredAt: i.Recovered,
			Witness: e.redact(i.Witness.Evidence), WitnessedAt: i.Witness.At,
			OutageMS: i.Outage.MS(), Outages: inject.Intervals(i.Outages),
		}}
	}
	return e.save(test, "the test's fault takes effect and ends", nil)
}

// save adds the test to the report, and writes the remaining files. partErr has the errors from the earlier files.
func (e *Evidence) save(test Test, title string, partErr error) (*Evidence, error) {
	r := e.report
	r.Profile = "test"
	r.Checks = append(r.Checks, e.checkFor(test, title))
	r.Conditions = append(r.Conditions, "This is the record of "+cmp.Or(test.Name, "a test")+". It certifies nothing")
	for _, note := range test.Notes {
		r.Remarks = append(r.Remarks, e.redact(note))
	}
	for name, log := range test.Logs {
		partErr = errors.Join(partErr, os.WriteFile(filepath.Join(e.dir, fileName(name)+".log"), []byte(e.redact(log)), 0o600))
	}
	if err := errors.Join(e.writeTimeline(), e.writeReport()); err != nil {
		return nil, err
	}
	return e, partErr
}

// Page returns the path of the report page.
func (e *Evidence) Page() string { return filepath.Join(e.dir, report.HTMLFile) }

var notInFileNames = regexp.MustCompile(`[^A-Za-z0-9_]+`)

func fileName(text string) string {
	const longest = 120
	name := notInFileNames.ReplaceAllString(text, "-")
	return strings.Trim(name[:min(len(name), longest)], "-")
}

// createDirectory returns the absolute path of a new directory, whose name sorts by time and shows the test.
func createDirectory(artifacts, runID, test string) (string, error) {
	dir, err := filepath.Abs(filepath.Join(artifacts, report.TestsDir, fileName(strings.TrimPrefix(runID, "test-")+"-"+test)))
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return "", fmt.Errorf("cannot create the directory for the evidence (%w): set Options.Artifacts", err)
	}
	return dir, nil
}

func (e *Evidence) writeTimeline() error {
	file, err := os.OpenFile(filepath.Join(e.dir, timeline.File), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	saved := timeline.New(file)
	for _, event := range e.events {
		saved.Append(event)
	}
	return saved.Close()
}

// reportedFaults measures each fault until the next one, so that the report also has an outage after the recovery, or
// one of a fault that ended with an error.
func (l *Load) reportedFaults(events []timeline.Event) []report.Fault {
	faults := slices.Clone(l.attempts)
	for i := range faults {
		f, until := &faults[i], l.result.To
		if i+1 < len(faults) {
			until = faults[i+1].InjectedAt
		} else {
			f.AckedWritesLost = len(l.result.Lost)
		}
		outages := probe.Outages(events, f.InjectedAt, until)
		outage, requests := probe.Total(outages), probe.Measure(events, f.InjectedAt, until)
		f.Outages = inject.Intervals(outages)
		f.OutageMS, f.LowerBound, f.FailedRequests = outage.MS(), outage.LowerBound(), new(requests.Total-requests.OK)
		f.Phases = probe.Phases(events, probe.Hit{At: f.InjectedAt, Until: until, Active: f.Active, Service: l.service})
		if slices.Contains([]combinationKind{overlap, sequence, repetition}, combinationKind(f.Kind)) {
			f.Phases.Unsealed = nil // it may be the time of another part
		}
		_, f.Successor = inject.LeadersAround(timeline.Between(events, time.Time{}, until), f.InjectedAt, f.Active)
	}
	return faults
}

// attemptOf returns the report's entry for a fault that was injected, or may have been.
func attemptOf(t *inject.Trial, active string) report.Fault {
	witness := t.Witness
	if c, combined := t.Fault.(*combination); combined {
		witness = c.witness // also of the parts before an error
	}
	return report.Fault{
		ID: t.ID, Check: testRow, Kind: t.Fault.Kind(), Target: t.Fault.Target(), Active: active,
		InjectedAt: t.At, EndingAt: t.Ending, RecoveredAt: t.Ended, Witness: witness.Evidence, WitnessedAt: witness.At,
	}
}

// checkFor returns the row that shows the test's error. It fails only if Vault did not recover, because any other
// error proves nothing about Vault.
func (e *Evidence) checkFor(test Test, title string) report.Check {
	c := report.Check{
		ID: testRow, Area: string(report.Resilience), Level: report.Must, Status: report.Passed,
		Title: title, Assertion: title,
	}
	if test.Err == nil {
		return c
	}
	c.Status, c.Reason = report.Inconclusive, e.redact(test.Err.Error())
	if errors.As(test.Err, new(notRecoveredError)) || errors.Is(test.Err, fault.ErrOtherPodFailed) {
		c.Status = report.Failed
		c.Advice = &report.Advice{
			Rank: 2, Problem: "Vault did not recover from the fault",
			Fix: "Read the pods' logs and events in the directory bundle next to this page.",
		}
	}
	return c
}

// AddFailure adds a failure of the test's own clients to the report, and writes it again.
func (e *Evidence) AddFailure(problem, fix, observed string) error {
	return e.add(report.Check{
		Title: "the application survives the fault", Assertion: "the application works again once Vault serves",
		Advice: &report.Advice{Rank: 2, Problem: e.redact(problem), Fix: fix},
	}, observed)
}

// AddLeak is [Evidence.AddFailure] for a secret that those clients have exposed.
func (e *Evidence) AddLeak(problem, fix, observed string) error {
	advice := &report.Advice{Rank: 1, Problem: e.redact(problem), Fix: fix}
	return e.add(report.Check{Area: "security", Assertion: "the application logs no secret", Advice: advice}, observed)
}

// Fail records that the test has failed, unless the report already does not pass. observed names the test.
func (e *Evidence) Fail(observed string) error {
	if report.ExitCode(e.report.Verdict) != 0 {
		return nil
	}
	advice := &report.Advice{Problem: "An assertion of the test does not hold", Fix: "Read the test's output."}
	return e.add(report.Check{Assertion: "the test passes", Advice: advice}, observed)
}

func (e *Evidence) add(failure report.Check, observed string) error {
	e.failures++
	failure.ID, failure.Area = fmt.Sprintf("%s-%d", testRow, e.failures), cmp.Or(failure.Area, string(report.Resilience))
	failure.Level, failure.Status, failure.Reason = report.Must, report.Failed, e.redact(observed)
	e.report.Checks = append(e.report.Checks, failure)
	return e.writeReport()
}

func (e *Evidence) writeReport() error {
	r := e.report
	report.Judge(r, nil)
	if r.Verdict == report.Certified {
		r.Verdict = report.VerdictPassed
	}
	return report.Write(e.dir, r, e.events)
}
