package vaulttest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
)

// proxyCallInterval keeps the requests that Verify causes far below the rate of a loop without a pause.
const proxyCallInterval = 500 * time.Millisecond

// An application may make this many attempts: for each second and replica, for each call of Verify, and for each write
// that it sent before the fault. Vault's Go client makes three attempts for a request.
const attemptsPerSecond, attemptsPerCall, attemptsPerWrite = 10, 4, 2

const untrustedProxy = "it does not trust the proxy's certificate; take its CA from the ConfigMap vaulttest"

// responses names what an application gets in each mode.
var responses = map[probe.ProxyMode]string{
	probe.ProxyRefuses: "refused", probe.ProxySealed: "503", probe.ProxyRateLimits: "429", probe.ProxyLimitsLogins: "429 at login",
}

// attempts counts the requests and connections of an application between two readings.
type attempts struct {
	all, logins int
	// renewals includes the connections without a request, because their purpose is unknown.
	renewals int
	took     time.Duration
}

func attemptsBetween(from, to reading) attempts {
	connections := to.Refused - from.Refused + to.FailedHandshakes - from.FailedHandshakes
	return attempts{
		all: connections + to.Requests - from.Requests, logins: to.Logins - from.Logins,
		renewals: connections + to.Renewals - from.Renewals, took: to.at.Sub(from.at),
	}
}

func (a attempts) perSecond(count int) float64 { return float64(count) / a.took.Seconds() }

// renewalBurst returns the renewals in the busiest intervals of the readings, up to a total duration.
func renewalBurst(readings []reading, longest time.Duration) (renewals int) {
	var intervals []attempts
	for i := range len(readings) - 1 {
		intervals = append(intervals, attemptsBetween(readings[i], readings[i+1]))
	}
	slices.SortFunc(intervals, func(a, b attempts) int { return cmp.Compare(b.renewals, a.renewals) })
	for _, interval := range intervals {
		if longest > 0 {
			renewals += interval.renewals
		}
		longest -= interval.took
	}
	return renewals
}

// byMode splits readings into phases. Each ends with the first reading of the next.
func byMode(readings []reading) (phases [][]reading) {
	start := 0
	for i, r := range readings {
		if r.mode != readings[start].mode {
			phases, start = append(phases, readings[start:i+1]), i
		}
	}
	return phases
}

// addRetries adds an application's attempts to the outcome of a step.
func (f *proxyFault) addRetries(a *App, step string, o outcome) outcome {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.errs[a] != nil { // the application may have had no fault, or no end of it
		return outcome{findings: []Finding{a.finding(step, NotTested, proxyFailed, f.errs[a].Error())}, broken: true}
	}
	readings, replicas := f.readings[a], max(a.replicas, 1)
	before, start, end := readings[0], readings[1], readings[len(readings)-1]
	usual := float64(start.Segments-before.Segments) / max(start.at.Sub(before.at), time.Second).Seconds()
	calls := float64(len(a.calls)) / proxyCallInterval.Seconds()
	limit := attemptsPerSecond*float64(replicas) + attemptsPerCall*calls + attemptsPerWrite*usual
	// Vault Agent repeats a failed renewal at once, for up to a fifth of the token's TTL. No setting changes that.
	longestBurst := time.Duration(replicas) * (a.Tenant.state.ttl()/5 + time.Second)
	var rates, excessive []string
	for _, phase := range byMode(readings[1:]) {
		sent, response := attemptsBetween(phase[0], phase[len(phase)-1]), responses[phase[0].mode]
		rate := sent.perSecond(sent.all)
		rates = append(rates, fmt.Sprintf("%.1f (%s)", rate, response))
		switch {
		case rate <= limit:
		case sent.perSecond(sent.all-renewalBurst(phase, longestBurst)) <= limit:
			a.note("it retried without a pause for a few seconds, which is accepted, because Vault Agent does that for a renewal")
		default:
			text := fmt.Sprintf("%s: %d attempts in %s", response, sent.all, sent.took.Round(time.Second))
			if sent.logins > 0 {
				text += fmt.Sprintf(", of which %d were logins", sent.logins)
			}
			excessive = append(excessive, fmt.Sprintf("%s; that is %.0f per second, and the limit is %.0f", text, rate, limit))
		}
	}
	a.retries = append(a.retries, step+" "+strings.Join(rates, " and "))
	if len(excessive) > 0 {
		o.findings = append(o.findings, a.finding(step, RetryStorm, retriesWithoutPause, strings.Join(excessive, "\n  ")))
	}
	if end.Requests == start.Requests && end.FailedHandshakes > start.FailedHandshakes {
		a.proxy.untrusted = true
		a.note(fmt.Sprintf("in %s, it got TLS errors instead of responses, because %s", step, untrustedProxy))
	}
	return o
}
