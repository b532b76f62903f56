package promisecheck

import (
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// add appends an operation that is called ms after the start of the run.
func (s *stored) add(ms int64, op history.Op) {
	op.Call, op.Return = begin+ms*1e6, begin+(ms+1)*1e6
	s.Ops = append(s.Ops, op)
}

func lookup(key string, valid bool) history.Op {
	if valid {
		return history.Op{Kind: history.Use, Key: key, Outcome: history.OK}
	}
	return history.Op{Kind: history.Use, Key: key, Outcome: history.Fail, Denied: true}
}

// addFinalLookups adds the correct responses for token-live and the revoked token-0 after the end of the load.
func (s *stored) addFinalLookups() {
	s.add(0, history.Op{Kind: history.Issue, Key: "token-live", Outcome: history.OK, Expires: begin + 3600e9})
	s.add(31_000, lookup("token-live", true))
	s.add(31_000, lookup("token-0", false))
}

// scenario is a change to a good run, the resulting verdict, and a part of the printed result.
type scenario struct {
	change  func(*stored)
	verdict report.Verdict
	text    string
}

func (c scenario) check(t *testing.T, name string, run *stored) {
	t.Helper()
	c.change(run)
	j := run.judge(t)
	var out strings.Builder
	if err := Print(&out, j); err != nil || j.Verdict != c.verdict || !strings.Contains(out.String(), c.text) {
		t.Errorf("%s: want %s and %q, got (%v):\n%s", name, c.verdict, c.text, err, &out)
	}
}

func adding(ms int64, op history.Op) func(*stored) { return func(r *stored) { r.add(ms, op) } }

func removing(is func(history.Op) bool) func(*stored) {
	return func(r *stored) { r.Ops = slices.DeleteFunc(r.Ops, is) }
}

func staleRead(via string) func(*stored) {
	return func(r *stored) {
		i := slices.IndexFunc(r.Ops, func(op history.Op) bool { return op.Version > 0 })
		r.add(12_500, history.Op{Kind: history.Read, Key: r.Ops[i].Key, Outcome: history.OK, Via: via})
	}
}

func TestStandbyReadsWithoutPodNames(t *testing.T) {
	const gap = report.VerdictInconclusive
	direct := func(op history.Op) bool { return op.Via != "" }
	for name, c := range map[string]scenario{
		"correct":             {func(*stored) {}, report.Certified, ""},
		"a lagging standby":   {adding(20_000, lookup("token-0", true)), report.Certified, ""},
		"one that catches up": {adding(30_500, lookup("token-0", true)), report.Certified, ""},
		"a recent revocation": {adding(30_500, lookup("token-74", true)), report.Certified, ""},
		"a restored token":    {adding(33_000, lookup("token-0", true)), report.NotCertified, "token-0 was still valid"},
		"a lost token":        {adding(33_000, lookup("token-live", false)), report.NotCertified, "was reported missing"},
		"a stale standby":     {staleRead("vault-1"), report.Certified, ""},
		"a stale active pod":  {staleRead("vault-0"), report.NotCertified, "through vault-0"},
		"no final lookups":    {removing(func(op history.Op) bool { return op.Call >= begin+31e9 }), gap, "no lookup of a revoked token"},
		"no direct reads":     {removing(direct), gap, "enable_response_header_hostname"},
		"no lease was issued": {adding(0, history.Op{Kind: history.Issue, Key: "lease-1", Outcome: history.Fail}), gap, "no lookup of a valid lease"},
		"nothing was decrypted": {func(r *stored) {
			removing(func(op history.Op) bool { return op.Kind == history.Decrypt })(r)
			r.add(0, history.Op{Kind: history.Encrypt, Key: "load", Value: "d1", Outcome: history.Fail})
		}, gap, "no decryption succeeded"},
		"a single pod": {func(r *stored) {
			removing(direct)(r)
			r.Events = r.Events[:len(r.Events)-1]
		}, report.Certified, ""},
	} {
		run := aRun()
		for i := range run.Ops {
			run.Ops[i].Pod = ""
		}
		first(run, history.Read, history.OK, func(op *history.Op) { op.Via = "vault-0" })
		run.addFinalLookups()
		run.Final.OldReads = history.OfStandbys
		run.Events = append(run.Events, at(0, timeline.Leader, "vault-1", "standby"))
		c.check(t, name, run)
	}
}

func TestUnreadableFinalState(t *testing.T) {
	const gap, denied = report.VerdictInconclusive, "HTTP 403 permission denied"
	failing := func(ms int64, err string) func(*stored) {
		return func(r *stored) {
			for after := int64(0); after < ms; after += 100 {
				r.add(31_000+after, history.Op{Kind: history.Read, Key: "k0000", Outcome: history.Fail, Error: err})
			}
		}
	}
	for name, c := range map[string]scenario{
		"sealed":              {failing(10_000, "HTTP 503 Vault is sealed"), gap, "the reason"},
		"rejected by a proxy": {failing(10_000, "HTTP 403"), gap, ""},
		"rejected briefly":    {failing(2_000, denied), gap, ""},
		"a lost token":        {failing(10_000, denied), report.NotCertified, "own token or its policy was lost"},
		"a lost mount":        {failing(10_000, "HTTP 404 no handler for route"), report.NotCertified, "secrets engine was lost"},
		"an expired token": {func(r *stored) {
			failing(10_000, denied)(r)
			r.addFinalLookups()
			r.add(35_000, lookup("token-live", false))
			r.Final.TokenExpires = begin + 31e9
		}, gap, ""},
		"a loss in the readable part": {func(r *stored) {
			r.Final.Journals = map[string][]string{"journal-0": {}}
		}, report.NotCertified, "missing from the 0 journal entries"},
		"an overwritten loss": {func(r *stored) {
			r.add(1_000, history.Op{Kind: history.Write, Key: "k", Value: "a", Version: 1, Outcome: history.OK})
			r.add(20_000, history.Op{Kind: history.Write, Key: "k", Value: "b", Version: 1, Outcome: history.OK})
		}, report.NotCertified, "key k, version 1: lost and overwritten"},
	} {
		run := aRun()
		run.Final = &history.Final{Rate: run.Final.Rate, Unread: "the reason"}
		c.check(t, name, run)
	}
}

func TestStaleReadAfterAFreeze(t *testing.T) {
	for via, tolerated := range map[string]bool{"vault-0": true, "": true, "vault-1": false} {
		run := aRun()
		run.Events = append(run.Events, at(0, timeline.Leader, "vault-1", "standby"))
		for i := range run.Events {
			run.Events[i].Detail = "process-stop of vault-0"
		}
		staleRead(via)(run)
		if j := run.judge(t); (j.Verdict == report.Certified) != tolerated || (j.StaleOnResume == 1) != tolerated {
			t.Errorf("through %q: %s with %d tolerated reads", via, j.Verdict, j.StaleOnResume)
		}
	}
}

func TestRepeatedLookupsAreOneViolation(t *testing.T) {
	for _, op := range []history.Op{lookup("token-0", true), lookup("token-live", false)} {
		scenario{func(r *stored) {
			r.addFinalLookups()
			r.add(33_000, op)
			r.add(34_000, op)
		}, report.NotCertified, "was violated once in"}.check(t, op.Key, aRun())
	}
}
