package vaulttest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Problem is a kind of failure that [Vault.Verify] detects.
type Problem string

// The problems. App.Allow accepts all except NotResumed, and NotStarted before the faults.
const (
	// NotResumed means that a request failed more than App.ResumeWithin after Vault resumed, or that later timeouts add
	// up to more than this limit. The limit is 3 s longer after RevokeTokens, and 8 s longer after RevokeLeases.
	NotResumed Problem = "not resumed"
	// Restarted means that a container exited, or a pod was replaced.
	Restarted Problem = "restarted"
	// Unready means that a workload had no ready pod, or a replica stayed unready.
	Unready Problem = "unready"
	// CacheExpired means that a request worked without Vault for over 5 s, but not until the fault ended. Applications
	// with database leases are exempt.
	CacheExpired Problem = "cache expired"
	// SecretChanged means that a KV secret was overwritten or deleted.
	SecretChanged Problem = "secret changed"
	// LeaseLost means that the tenant's last renewed token or database lease ended and was not replaced.
	LeaseLost Problem = "lease lost"
	// WrongValue means that a 2xx response lacked a secret value, or still had only the previous one 76 s (by default)
	// after a rotation.
	WrongValue Problem = "wrong value"
	// Stale means that the application followed the rotation before the faults, but not the one after them.
	Stale Problem = "stale"
	// NotStarted means that the application did not work before the faults; the other applications are still tested.
	// In ColdStart, it means that the application did not serve in time after Vault resumed. The limit is the sum of
	// App.ResumeWithin, its usual startup time and the time that it waited for Vault, and is 20 s longer after a crash.
	NotStarted Problem = "not started"
	// RetryStorm means that the application made too many attempts while its connections were refused, or it got 503
	// or 429. The limit per second is 10 for each replica, plus 8 for each path, plus twice its usual traffic. A burst
	// of renewals or connections for 3 s is accepted, because Vault Agent sends one.
	RetryStorm Problem = "retry storm"
	// SecretLogged means that a container logged a Vault token, a JWT, a labeled database password, or a KV value of at
	// least six characters, plain or encoded. Keys such as username and host are exempt. The finding never quotes the
	// log.
	SecretLogged Problem = "secret logged"
	// NotReached means that the pod lacks the client label, or showed no use of Vault. A pod that reads its secret only
	// at startup is reported as "not affected" until ColdStart.
	NotReached Problem = "not reached"
	// NotTested means that a TTL exceeds 90 s, an observation failed, Vault kept failing, an overloaded machine explains
	// a delay, or a restart precondition refused the fault.
	NotTested Problem = "not tested"
)

// Finding is a problem of one application during one step of Verify.
type Finding struct {
	// Request is App, followed by the path if the problem concerns one. Fault is the name of the step.
	App, Request, Fault string
	Problem             Problem
	// Cause describes the problem's usual cause, and Result shows what happened and when. Result is empty if the
	// problem was not found by calls during a fault.
	Cause  string
	Result Result
	// Fix names the setting or pattern that fixes the usual cause. Detail has the evidence that Result lacks.
	Fix, Detail string
}

// String returns the message with which Verify fails.
func (f Finding) String() string {
	text := fmt.Sprintf("%s, %s: %s\nusual cause: %s\nfix: %s", cmp.Or(f.Request, f.App), f.Fault, f.Problem, f.Cause, f.Fix)
	if f.Result.Fault != "" {
		text += "\n" + f.Result.String()
	}
	if f.Detail != "" {
		text += "\n  " + f.Detail
	}
	return text
}

func (a *App) finding(step string, problem Problem, h hint, detail string) Finding {
	return Finding{App: a.Name, Request: a.Name, Fault: step, Problem: problem, Cause: h.cause, Fix: h.fix, Detail: detail}
}

// evaluateFault combines the results of the application's requests.
func (a *App) evaluateFault(s step, results map[string]Result) (o outcome) {
	for _, name := range slices.Sorted(maps.Keys(a.calls)) {
		r := results[name]
		r.Restarts = slices.Clone(r.Restarts)
		for i, restart := range r.Restarts {
			r.Restarts[i].Log = a.secrets.redact(restart.Log)
		}
		o.lag = max(o.lag, r.Lag)
		o.result = r
		a.crashed = len(r.Restarts) > 0
		a.needsVault = a.needsVault || r.App.CutShort
		a.usedVault = a.usedVault || r.missed == ""
		a.heldToken = a.heldToken || r.missed == "" && !r.affected() && len(r.Restarts) == 0
		if len(r.ChangedSecrets) > 0 {
			a.stopCheckingValues(r.ChangedSecrets...)
		}
		o.findings = append(o.findings, a.evaluate(s, name, r)...)
		if a.wrong[name] == nil {
			continue
		}
		detail, persists := a.wrong[name].take(r.At)
		if detail != "" && len(a.served) > 0 {
			f := a.finding(s.name, WrongValue, cachesError, detail)
			f.Request, f.Result = name, r
			o.findings = append(o.findings, f)
			o.broken = o.broken || persists && !slices.Contains(a.Allow, WrongValue)
		}
	}
	idle := !slices.ContainsFunc(slices.Collect(maps.Keys(a.calls)), func(name string) bool { return !results[name].idle })
	if idle && (a.mayBeIdle() || s.name == maxTTLStep) {
		a.idle, o.instead = true, notAffected
	}
	return o
}

// mayBeIdle reports whether a later step evaluates an application that a fault finds without a token. ColdStart does
// that for one that reads its secret only at its start. One that has lost its token could hide that behind a cache,
// unless its values are checked.
func (a *App) mayBeIdle() bool {
	return a.follows() || a.restartable && !a.noColdStart && (!a.heldToken || len(a.served) > 0)
}

// evaluate returns the problems in the result of one of an application's requests.
func (a *App) evaluate(s step, request string, r Result) (findings []Finding) {
	check := func(problem Problem, found bool, h hint) {
		if found {
			f := a.finding(s.name, problem, h, "")
			f.Request, f.Result = request, r
			findings = append(findings, f)
		}
	}
	logsInPerRequest := s.revokes && a.needsVault                         // so it may have no token to revoke
	missed := r.missed != "" && !logsInPerRequest && s.name != maxTTLStep // only a renewed token reaches its maximum
	lostLease := losesLease
	if s.name == maxTTLStep {
		lostLease = s.hint
	}
	restarted := len(r.Restarts) > 0
	late := r.Calls == 0 || r.Lag > a.ResumeWithin+s.grace
	undecided := r.App.Open && !late // Vault never served for as long as the application may take
	explainable := time.Duration(float64(a.ResumeWithin+s.grace) * timeline.Slowdown(r.contention))
	overloaded := late && !r.unstable && r.Calls > 0 && !r.App.Open && r.Lag <= explainable
	check(NotResumed, !r.unstable && late && !overloaded, s.hint)
	check(NotTested, overloaded, overloadedMachine(r.contention))
	check(NotTested, undecided || r.unstable && late, unstableVault)
	check(Restarted, restarted, exitsOnError)
	check(Unready, !restarted && len(r.Unready) > 0, readinessNeedsVault)
	check(Unready, !restarted && len(r.stillUnready) > 0, replicaStaysUnready)
	check(CacheExpired, !restarted && r.cacheExpired(), discardsCache)
	check(SecretChanged, len(r.ChangedSecrets) > 0, overwritesSecret)
	check(LeaseLost, len(r.lost) > 0, lostLease)
	check(NotReached, missed && !r.idle && !s.revokes, notSelected)
	check(NotReached, missed && (r.idle && !a.mayBeIdle() || !r.idle && s.revokes), neverUsesVault)
	check(NotTested, len(r.Untested) > 0, unobserved)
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
