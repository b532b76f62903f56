package vaulttest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Problem is a kind of failure that [Vault.Verify] detects.
type Problem string

// The problems. App.Allow accepts all except NotResumed.
const (
	NotResumed    Problem = "not resumed"    // it missed App.ResumeWithin, or failed again later
	Restarted     Problem = "restarted"      // a container exited, or a pod was replaced
	Unready       Problem = "unready"        // a workload had no ready pod, or a pod stayed unready
	CacheExpired  Problem = "cache expired"  // it served without Vault at first, but not until the fault ended
	SecretChanged Problem = "secret changed" // a KV secret was overwritten or deleted
	LeaseLost     Problem = "lease lost"     // its token or database lease ended and was not replaced
	NotReached    Problem = "not reached"    // the fault cannot have reached it
	NotTested     Problem = "not tested"     // the fault or an observation was not possible
)

// Finding is a problem of one application during one fault.
type Finding struct {
	// Request is App, followed by the path if there is one.
	App, Request, Fault string
	Problem             Problem
	// Cause is what usually causes it, and Result shows what happened and when.
	Cause  string
	Result Result
}

// String returns the message with which Verify fails.
func (f Finding) String() string {
	if f.Result.Fault == "" {
		return fmt.Sprintf("%s, %s: %s: %s", f.App, f.Fault, f.Problem, f.Cause)
	}
	return fmt.Sprintf("%s, %s: %s\nusual cause: %s\n%s", f.Request, f.Fault, f.Problem, f.Cause, f.Result)
}

// evaluate returns the problems in the result of one of an application's requests.
func (a *App) evaluate(s step, request string, r Result) (findings []Finding) {
	check := func(problem Problem, found bool, cause string) {
		if found {
			findings = append(findings, Finding{a.Name, request, s.name, problem, cause, r})
		}
	}
	if s.needsSidecar && r.Fault == "" {
		check(NotTested, true, "only the hardened stack supports this fault; to accept that, allow NotTested")
		return findings
	}
	logsInPerRequest := s.revokes && a.needsVault // so it may have no token to revoke
	restarted := len(r.Restarts) > 0
	late := r.Calls == 0 || r.Lag > a.ResumeWithin+s.grace
	undecided := r.App.Open && !late // Vault never served for as long as the application may take
	check(NotResumed, !r.unstable && late, s.cause)
	check(NotTested, undecided || r.unstable && late, "Vault kept failing after the fault, because the cluster lacks CPU")
	check(Restarted, restarted, "the process exits after an error from Vault, or its liveness probe depends on Vault")
	check(Unready, !restarted && len(r.Unready) > 0, "the readiness probe depends on Vault, so all replicas leave the Service")
	check(Unready, !restarted && len(r.stillUnready) > 0, "one replica lost its token or lease, and did not replace it")
	check(CacheExpired, !restarted && r.cacheExpired(), "the cache discards a value that it cannot refresh")
	check(SecretChanged, len(r.ChangedSecrets) > 0, "the client treats a failed read as a missing secret, and generates a new one")
	check(LeaseLost, len(r.lost) > 0, "the client stops renewing after an error, or does not replace what has ended")
	check(NotReached, r.missed != "" && !logsInPerRequest, "the fault does not select its pod, or it rarely calls Vault after its start")
	check(NotTested, len(r.Untested) > 0, "the setup of the test; see the last line")
	return findings
}

// cacheExpired reports whether the application began to fail well into Vault's outage, and until the fault ended.
func (r Result) cacheExpired() bool {
	if r.usesDatabase { // those credentials expire without Vault, whatever the application does
		return false
	}
	ended := r.At.Add(r.Held)
	atEnd := func(o Outage) bool { return o.Start.Before(ended.Add(-callTimeout)) && !o.End.Before(ended) }
	app, vault := slices.IndexFunc(r.Outages, atEnd), slices.IndexFunc(r.vaultOutages, atEnd)
	if app < 0 || vault < 0 {
		return false
	}
	began := r.Outages[app].Start
	unreadyFirst := len(r.Unready) > 0 && r.Unready[0].Start.Before(began.Add(pollInterval))
	return !unreadyFirst && began.Sub(r.vaultOutages[vault].Start) > 5*time.Second
}

// report reports each problem of the application once, and returns its cell of the table.
func (a *App) report(t T, s step, results map[string]Result, fail func(T, Finding)) string {
	var lag time.Duration
	var verdict string
	var problems []string
	for _, name := range slices.Sorted(maps.Keys(a.calls)) {
		lag = max(lag, results[name].Lag)
		a.needsVault = a.needsVault || results[name].App.CutShort
		for _, f := range a.evaluate(s, name, results[name]) {
			if slices.Contains(problems, string(f.Problem)) {
				continue
			}
			problems = append(problems, string(f.Problem))
			if slices.Contains(a.Allow, f.Problem) {
				t.Logf("allowed: %s", f)
				continue
			}
			fail(t, f)
			verdict = "FAIL"
			a.stopped = a.stopped || f.Result.App.Open || f.Problem == NotResumed || f.Problem == LeaseLost
		}
	}
	if results == nil {
		verdict = cmp.Or(verdict, "allowed:")
	}
	return strings.TrimSpace(cmp.Or(verdict, fmt.Sprintf("ok %.1fs", lag.Seconds())) + " " + strings.Join(problems, ", "))
}
