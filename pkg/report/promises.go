package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// promiseView is a promise for display.
type promiseView struct {
	Name, Text string
	Status     Status
	// OutOfReach is set if Text only counts these places.
	OutOfReach []string
}

// longestOutOfReach is how many characters a promise's line spends on what the run could not observe.
const longestOutOfReach = 60

// Mark returns the status as a symbol.
func (v promiseView) Mark() string { return marks[v.Status] }

// promiseViews omits the promises that only a fault could have verified, unless the run injected one.
func promiseViews(r *Report) (views []promiseView) {
	for _, p := range r.Promises {
		if p.Status == NotVerified && len(r.Faults) == 0 {
			continue
		}
		view := promiseView{Name: string(p.Name), Status: p.checkStatus()}
		if p.Status != Violated && len(strings.Join(p.OutOfReach, "; ")) > longestOutOfReach {
			view.OutOfReach, p.OutOfReach = p.OutOfReach, []string{english.Count(len(p.OutOfReach), "item")}
		}
		view.Text = p.String()
		switch {
		case p.Status == Violated && len(r.Unaccepted(p)) == 0:
			view.Text += " (accepted)"
		case p.Status == Held && len(r.Substitutions) > 0 && (p.Name == Reunseal || p.Name == Custody):
			view.Text += " (with the sandbox's keys)"
		}
		view.Text = string(Redact([]byte(bounded.Printable(view.Text))))
		views = append(views, view)
	}
	return views
}

func (p Promise) checkStatus() Status {
	return cmp.Or(map[PromiseStatus]Status{Held: Passed, Violated: Failed}[p.Status], Inconclusive)
}

// String returns the result with its evidence and limits.
func (p Promise) String() string {
	text := strings.ReplaceAll(string(p.Status), "-", " ") + ": " + p.Text
	if len(p.OutOfReach) > 0 && p.Status != Violated {
		text += "; out of reach: " + strings.Join(p.OutOfReach, "; ")
	}
	return text
}

// Scope states what the verdict covers, such as "3 of 4 promises verified; custody not verified". It is empty for a
// report without promises.
func (r *Report) Scope() string {
	if len(r.Promises) == 0 {
		return ""
	}
	names := map[PromiseStatus][]string{}
	for _, p := range r.Promises {
		names[p.Status] = append(names[p.Status], string(p.Name))
	}
	scope := fmt.Sprintf("%d of %d promises verified", len(names[Held]), len(r.Promises))
	if len(names[Violated]) > 0 {
		scope += "; " + english.List(names[Violated]) + " violated"
	}
	if len(r.Faults) == 0 {
		scope += "; profile " + r.Profile + " injected no fault"
	} else if len(names[NotVerified]) > 0 {
		scope += "; " + english.List(names[NotVerified]) + " not verified"
	}
	return bounded.Printable(scope)
}

// WithScope returns the name of a verdict and the number of accepted findings, followed by what it covers if it
// passes, and otherwise by what failed. For a report without promises, it omits the last part.
func (r *Report) WithScope(verdict string) string {
	if r.Scope() == "" {
		return r.withAccepted(verdict)
	}
	return r.withAccepted(verdict) + " (" + r.headline() + ")"
}

// withAccepted adds the number of accepted findings to the name of a verdict.
func (r *Report) withAccepted(verdict string) string {
	if len(r.Accepted) == 0 {
		return verdict
	}
	switch n := len(explanation{Findings: findingsOf(r)}.AcceptedFindings()); {
	case n == 0:
		return verdict
	case r.Verdict == NotCertified:
		return verdict + " despite " + english.Count(n, "accepted finding")
	default:
		return verdict + " with " + english.Count(n, "accepted finding")
	}
}

// longestHeadline leaves room for the verdict in a line.
const longestHeadline = referenceWidth - len("  NOT CERTIFIED ()")

// headline is the text that follows the verdict. A count of verified promises would contradict one that does not pass.
func (r *Report) headline() string {
	switch r.Verdict {
	case Certified, VerdictPassed:
		if len(r.Faults) == 0 && len(r.Promises) > 0 {
			return bounded.Printable("profile " + r.Profile + " injected no fault")
		}
		return r.Scope()
	case Infrastructure:
		return "the run could not be completed"
	case VerdictInconclusive:
		return "the evidence is incomplete"
	}
	var violated, parts []string
	for _, p := range r.Promises {
		if len(r.Unaccepted(p)) > 0 {
			violated = append(violated, string(p.Name))
		}
	}
	findings := blockingFindings(findingsOf(r))
	switch {
	case len(findings) == 1 && len(violated) == 0 && len(findings[0].Headline()) <= longestHeadline:
		parts = append(parts, findings[0].Headline())
	case len(findings) > 0:
		parts = problemsOf(findings)
	}
	if len(violated) > 0 {
		parts = append(parts, english.List(violated)+" violated")
	} else if len(lostWrites(r)) > 0 {
		parts = append(parts, "acknowledged writes were lost")
	}
	return bounded.Printable(string(Redact([]byte(cmp.Or(strings.Join(parts, "; "), "worse than earlier runs")))))
}

// problemsOf states the problems of the first findings while they fit, and counts the other checks.
func problemsOf(findings []finding) (parts []string) {
	const room = longestHeadline - len("; 10 other checks failed")
	var named []string
	for _, f := range findings {
		if f.quotes || len(parts) > 0 && len(strings.Join(append(parts, f.Problem), "; ")) > room {
			break
		}
		parts, named = append(parts, f.Problem), union(named, f.Checks)
	}
	failed := blockingChecks(findings)
	switch {
	case len(named) == 0:
		return []string{fewerIDs(english.List(failed)) + " failed"}
	case len(named) < len(failed):
		return append(parts, english.Count(len(failed)-len(named), "other check")+" failed")
	}
	return parts
}

// writesVerified reports whether the run has evidence that no acknowledged write was lost. Older reports have no promises.
func (r *Report) writesVerified() bool {
	held := func(p Promise) bool { return p.Name == Writes && p.Status == Held }
	return slices.ContainsFunc(r.Promises, held) || len(r.Promises) == 0 && r.has("RES-10", Passed)
}

// unverifiedPromises describes the promises that the run required and did not verify.
func unverifiedPromises(r *Report) (open []string) {
	for _, p := range r.Promises {
		if r.RequirePromises && p.checkStatus() == Inconclusive {
			open = append(open, sentence(fmt.Sprintf("The %s promise is required, but was not verified: %s", p.Name, p.Text)))
		}
	}
	for _, s := range r.Substitutions {
		if s.ReplacesUnsealer && len(r.Faults) > 0 && len(r.Promises) > 0 {
			open = append(open, "Your unsealer was not tested: "+s.Change+". Fix the cause that the substitutions name, "+
				"such as an image that Docker lacks, or pass --unseal (Options.Unseal in Go) to test everything else.")
		}
	}
	return open
}

// Unaccepted returns the violations of a promise that no valid acceptance covers.
func (r *Report) Unaccepted(p Promise) []Violation {
	return without(p.Violations, func(v Violation) bool { return r.Accepts(Check{ID: v.Check, Findings: []Finding{v.Finding}}) })
}

// unreportedViolations describes the unaccepted violations whose checks are not part of the verdict, as with
// --run-checks. An overloaded machine may explain the doubtful ones.
func unreportedViolations(r *Report) (proven, doubtful []string) {
	for _, p := range r.Promises {
		for _, v := range r.Unaccepted(p) {
			text := fmt.Sprintf("The %s promise was violated: %s", p.Name, strings.Join(v.Observed, "; "))
			switch {
			case slices.ContainsFunc(r.Checks, func(c Check) bool { return c.ID == v.Check && c.Status != Passed && c.Status != Skipped }):
			case v.Unjudged == "":
				proven = append(proven, sentence(text))
			default:
				doubtful = append(doubtful, sentence(text+", but "+v.Unjudged))
			}
		}
	}
	return proven, doubtful
}
