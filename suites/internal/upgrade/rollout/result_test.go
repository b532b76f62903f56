package rollout

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

func TestClientsDecide(t *testing.T) {
	outage := func(d time.Duration, open bool) []probe.Window {
		start := time.Unix(1000, 0)
		return []probe.Window{{Start: start, End: start.Add(d), Open: open, FirstError: "read: timeout"}}
	}
	for name, c := range map[string]struct {
		seen    measure.Result
		err     error
		want    report.Answer
		message string
	}{
		"a short outage":      {measure.Result{Outages: outage(time.Second, false), Acknowledged: 9}, nil, report.Go, "Vault unavailable for 1s (read: timeout)"},
		"a long outage":       {measure.Result{Outages: outage(9*time.Second, false), Acknowledged: 9}, nil, report.No, "for 9s; the budget is 8s"},
		"an open outage":      {measure.Result{Outages: outage(time.Second, true)}, nil, report.No, "until the end of the run"},
		"a lost write":        {measure.Result{Acknowledged: 9, Lost: []history.Loss{{Key: "k", Version: 3, Reason: "gone"}}}, nil, report.No, "Lost writes: 1 (of 9 acknowledged)"},
		"no measurement":      {measure.Result{}, errors.New("the prober\nis gone"), report.CannotTell, "the prober is gone"},
		"lost, and not known": {measure.Result{Lost: []history.Loss{{Key: "k"}}}, errors.New("x"), report.No, "NO"},
	} {
		r := &Result{From: "1.20.4", To: "1.21.1", Answer: report.Go}
		r.judgeClients(c.seen, c.err, 8*time.Second)
		// CI gates read the report.
		if certified := r.Report(report.Target{}).Verdict == report.Certified; certified != (c.want == report.Go) {
			t.Errorf("%s: the answer is %s, and certified is %t", name, r.Answer, certified)
		}
		if text := printed(t, r); r.Answer != c.want || !strings.Contains(text, c.message) {
			t.Errorf("%s: %s, want %s and %q in:\n%s", name, r.Answer, c.want, c.message, text)
		}
	}
}

// A forced or unmeasured upgrade is not certified.
func TestOnlyAMeasuredUpgradeIsCertified(t *testing.T) {
	for name, c := range map[string]struct {
		r    Result
		want bool
	}{
		"measured":             {Result{Answer: report.Go, Clients: &Clients{}}, true},
		"by force":             {Result{Answer: report.Go, Clients: &Clients{}, Overridden: []string{"upgrade check says NO"}}, false},
		"nothing was replaced": {Result{Answer: report.Go}, false},
	} {
		if certified := c.r.Report(report.Target{}).Verdict == report.Certified; certified != c.want {
			t.Errorf("%s: certified is %t, want %t", name, certified, c.want)
		}
	}
}

// The command's final message is the first reason.
func TestTheMostSevereReasonComesFirst(t *testing.T) {
	r := &Result{Answer: report.Go}
	r.Object(report.CannotTell, "a")
	r.Object(report.No, "b")
	r.Object(report.CannotTell, "c")
	if r.Answer != report.No || strings.Join(r.Reasons, "") != "bac" {
		t.Errorf("%s because of %v", r.Answer, r.Reasons)
	}
}
