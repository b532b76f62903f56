package tenancy

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// A Vault that verifies only signatures fails open: it accepts logins while the API server is unreachable.
func TestFailingOpenIsDetected(t *testing.T) {
	closed := time.Now()
	at := func(o outcome, after, took time.Duration) outcome {
		o.began, o.took = closed.Add(after), took
		return o
	}
	late, good := outcome{err: context.DeadlineExceeded}, outcome{}
	read := []outcome{at(good, time.Second, time.Millisecond)}
	for name, c := range map[string]struct {
		loginResults, read []outcome
		want               string // in the error; empty for none
	}{
		"closed":        {[]outcome{at(late, time.Second, requestTimeout)}, read, ""},
		"answered":      {[]outcome{at(answered(403), time.Second, time.Second)}, read, ""},
		"let in before": {[]outcome{at(accepted("p"), -time.Second, time.Second), at(late, time.Second, requestTimeout)}, read, ""},
		"let in after":  {[]outcome{at(late, time.Second, requestTimeout), at(accepted("p"), 19*time.Second, 2*time.Second)}, read, ""},
		"let in":        {[]outcome{at(accepted("p"), time.Second, time.Second)}, read, "fail closed"},
		"hangs":         {[]outcome{at(late, time.Second, 3*requestTimeout)}, read, "took 15s"},
		"no logins":     {nil, read, "no login was attempted"},
		"no reads":      {[]outcome{at(late, time.Second, requestTimeout)}, nil, "no tenant read"},
		"read once":     {[]outcome{at(late, time.Second, requestTimeout)}, append([]outcome{at(late, 2*time.Second, time.Second)}, read...), ""},
		"token refused": {[]outcome{at(late, time.Second, requestTimeout)}, append([]outcome{at(answered(403), 2*time.Second, time.Second)}, read...), "existing token failed"},
		"useless token": {[]outcome{at(late, time.Second, requestTimeout)}, []outcome{at(outcome{err: errors.New("status 500")}, time.Second, time.Second)}, "status 500"},
	} {
		s := &apiOutage{loginResults: c.loginResults, read: c.read, closed: closed, lifting: closed.Add(partitionDuration)}
		err := matchResult(s, failClosedAndServeReads(&conformance.Case{}, never))
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestOverloadDoesNotExcuseAWrongResponse(t *testing.T) {
	closed := time.Now()
	one := func(o outcome, took time.Duration) []outcome {
		o.began, o.took = closed.Add(time.Second), took
		return []outcome{o}
	}
	late := outcome{err: context.DeadlineExceeded}
	for name, c := range map[string]struct {
		loginResults, read []outcome
		want               string
	}{
		"login ends late":    {one(late, 3*requestTimeout), one(outcome{}, time.Second), "overloaded"},
		"all reads time out": {one(late, requestTimeout), one(late, requestTimeout), "overloaded"},
		"login succeeds":     {one(accepted("p"), requestTimeout), one(outcome{}, time.Second), "failed"},
		"no logins":          {nil, one(outcome{}, time.Second), "inconclusive"},
		"no reads":           {one(late, requestTimeout), nil, "inconclusive"},
		"token is rejected":  {one(late, requestTimeout), one(answered(403), time.Second), "failed"},
	} {
		s := &apiOutage{loginResults: c.loginResults, read: c.read, closed: closed, lifting: closed.Add(partitionDuration)}
		if err := matchResult(s, failClosedAndServeReads(&conformance.Case{}, always)); verdictOf(err) != c.want {
			t.Errorf("%s: %s (%v), want %s", name, verdictOf(err), err, c.want)
		}
	}
}

func TestLoginsThatDoNotRecoverAreDetected(t *testing.T) {
	for rejectedFor, want := range map[time.Duration]string{0: "", backWithin / 2: "", 2 * backWithin: "still accepts no logins"} {
		synctest.Test(t, func(t *testing.T) {
			ended := time.Now()
			s := &apiOutage{tryLogin: func(context.Context) outcome {
				if time.Since(ended) < rejectedFor {
					return answered(403)
				}
				return accepted("p")
			}}
			err := assertionResult(func(g Gomega) { s.expectLoginsRecover(g, ended) })
			testutil.WantError(t, rejectedFor.String(), err, want)
			if err != nil && !conformance.IsFailure(err) {
				t.Errorf("%s: got %s, want a failure", rejectedFor, verdictOf(err))
			}
		})
	}
}
