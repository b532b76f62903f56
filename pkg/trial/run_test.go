package trial

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestErrorsDoNotOutrankAFailure(t *testing.T) {
	r := simulatedCase(3)
	failure, expired := errors.New("the isolated pod acknowledged a write"), r.Inconclusive("the token expired")
	afterOutage := func(length time.Duration) error {
		_, err := simulatedRunner(r, func(_ context.Context, n int) (Result, error) {
			if n > 1 {
				return Result{}, expired
			}
			return outage(length), nil
		}).repeat(t.Context(), Plan{Outage: 8 * time.Second}, Ended)
		return err
	}
	for name, c := range map[string]struct {
		err  error
		want report.Status
	}{
		"the undo fails after a failure":  {undoFailed(r, "RES-05#1", failure, errors.New("timeout")), report.Failed},
		"only the undo fails":             {undoFailed(r, "RES-05#1", nil, errors.New("timeout")), report.Inconclusive},
		"the load expires with a failure": {firstFailure(expired, nil, failure), report.Failed},
		"only the load expires":           {firstFailure(nil, expired), report.Inconclusive},
		"an error after an overrun":       {afterOutage(9 * time.Second), report.Failed},
		"an error after a good trial":     {afterOutage(time.Second), report.Inconclusive},
	} {
		if got := statusOf(c.err); got != c.want {
			t.Errorf("%s: %s (%v), want %s", name, got, c.err, c.want)
		}
	}
}

func TestFailedTrialIsProvenUnlessAnInterruptionExplainsIt(t *testing.T) {
	failure := errors.New("no standby took over")
	for name, c := range map[string]struct {
		length         time.Duration // of the first trial's outage
		evaluated      error
		canceled, lost bool // while the first trial is evaluated
		want           bool
	}{
		"failed":              {length: time.Second, evaluated: failure, want: true},
		"over budget":         {length: 9 * time.Second, want: true},
		"over budget, lost":   {length: 9 * time.Second, lost: true, want: true},
		"passed":              {length: time.Second},
		"inconclusive":        {length: time.Second, evaluated: simulatedCase(1).Inconclusive("no witness")},
		"canceled evaluation": {length: time.Second, evaluated: context.Canceled, canceled: true},
		"lost cluster":        {length: time.Second, evaluated: errors.New("no route"), lost: true},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		trials := simulatedRunner(simulatedCase(3), func(_ context.Context, n int) (Result, error) {
			if n > 1 {
				cancel()
				return Result{}, context.Canceled
			}
			return outage(c.length), nil
		})
		if c.lost {
			trials.reach = func(context.Context) error { return errors.New("no route") }
		}
		proven := false
		trials.proven = func(err error) error {
			proven = proven || statusOf(err) == report.Failed
			return err
		}
		_, err := trials.repeat(ctx, Plan{Outage: 8 * time.Second}, func(Result) error {
			if c.canceled {
				cancel()
			}
			return c.evaluated
		})
		cancel()
		if err == nil || proven != c.want {
			t.Errorf("%s: proven is %t (%v), want %t and an error", name, proven, err, c.want)
		}
	}
}

func TestProvenOutageCountsOnlyRecordedRequestsWithAValidToken(t *testing.T) {
	start := time.Unix(100, 0)
	for name, c := range map[string]struct{ recorded, valid, want time.Duration }{
		"the token expires":   {time.Minute, 10 * time.Second, 10 * time.Second},
		"the prober is lost":  {3 * time.Second, time.Hour, 3 * time.Second},
		"nothing is recorded": {0, time.Hour, 0},
	} {
		res := Result{At: start, End: start.Add(time.Minute)}
		for at := time.Duration(0); at < c.recorded; at += 100 * time.Millisecond {
			res.Events = append(res.Events, timeline.Event{Kind: timeline.Operation, At: start.Add(at), Detail: "refused"})
		}
		got := provenOutage(res, 10, func(by time.Time) error {
			if by.Sub(start) >= c.valid {
				return errors.New("expired")
			}
			return nil
		})
		if got.Length() != c.want || got.Open {
			t.Errorf("%s: got %+v, want %s", name, got, c.want)
		}
	}
}

func TestAdmissionWaitsForTheMachine(t *testing.T) {
	for name, c := range map[string]struct {
		overloadedFor, wait time.Duration
		want                report.Status
	}{
		"not overloaded": {0, 0, report.Passed},
		"for a while":    {20 * time.Second, 20 * time.Second, report.Passed},
		"for too long":   {time.Hour, admissionTimeout, report.Inconclusive},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, began := simulatedCase(1), time.Now()
			a := admission{r: r, id: "RES-01#1", overload: func(_, to time.Time) string {
				if to.Sub(began) < c.overloadedFor {
					return "the machine stalled"
				}
				return ""
			}}
			var shedFor time.Duration
			a.shed = func(context.Context) func() { return func() { shedFor = time.Since(began) } }
			discarded, err := a.wait(t.Context())
			if shedFor != c.wait {
				t.Errorf("%s: the load was reduced for %s, want %s", name, shedFor, c.wait)
			}
			waited := time.Since(began)
			if statusOf(err) != c.want {
				t.Errorf("%s: got %v, want %s", name, err, c.want)
			}
			if waited != c.wait {
				t.Errorf("%s: waited %s, want %s", name, waited, c.wait)
			}
			if errors.Is(err, errNotAdmitted) != (err != nil) {
				t.Errorf("%s: got %v, want errNotAdmitted", name, err)
			}
			notes := r.Log.Events()
			if noted := len(notes) == 1 && strings.Contains(notes[0].Value, "RES-01#1 was discarded"); noted != (c.wait > 0) || discarded != noted {
				t.Errorf("%s: discarded is %t, with the notes %v", name, discarded, notes)
			}
		})
	}
}
