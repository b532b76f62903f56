package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// promise is a guarantee that the verdict states in words.
type promise struct {
	// claim completes "not verified that". verified is shown instead if the evidence is complete.
	name, claim, verified string
	// measurement counts the first proof's evidence, in units of noun. It is the argument of verified.
	measurement, noun string
	// proofs must all pass without a limitation or, with anyProof, one of them must pass.
	proofs   []string
	anyProof bool
	// related checks need not run, but may have observed a violation if they fail or are inconclusive.
	related []string
}

const unsealPromise, custodyPromise, writesPromise = "re-unseal", "custody", "writes"

var promises = []promise{{
	name: "routing", claim: "client traffic follows the active pod",
	verified: "client traffic followed the active pod through %s", measurement: "failovers_total", noun: "failover",
	proofs:  []string{"ACT-04"},
	related: strings.Fields("ACT-01 ACT-02 ACT-03 ACT-05 ACT-06 ACT-07 ACT-08 ACT-10 ACT-11 ACT-12 RES-05 RES-11"),
}, {
	name: unsealPromise, claim: "restarted pods are unsealed automatically",
	verified: "restarted pods were unsealed automatically",
	proofs:   strings.Fields("REH-01 REH-05 RES-02 RES-08 RES-14"), anyProof: true,
	related: strings.Fields("OPS-19 BOOT-15 REH-02 REH-06 RES-01 RES-03 RES-04 RES-06 RES-07 RES-09 RES-13 RES-15 RES-16 TEN-13"),
}, {
	name: custodyPromise, claim: "unseal keys and root tokens stay secret",
	verified: "no unseal key or root token leaked to logs or Kubernetes objects",
	proofs:   []string{"ISO-11", "OPS-08"},
	related:  strings.Fields("BOOT-07 BOOT-13 BOOT-14 OPS-02 OPS-03 OPS-07 TEN-05"),
}, {
	name: writesPromise, claim: "acknowledged writes survive faults",
	verified: "none of %s was lost", measurement: "lost_writes_judged_total", noun: "acknowledged write",
	proofs:  []string{"RES-10"},
	related: strings.Fields("RES-07 RES-08 RES-14 TEN-13"),
}}

// promiseView is what a run has shown about a promise.
type promiseView struct {
	Name, Text string
	Status     Status
}

// Mark returns the status as a symbol.
func (v promiseView) Mark() string { return marks[v.Status] }

// promiseViews returns nil for a run that evaluated none of the promises, such as an upgrade check.
func promiseViews(r *Report) (views []promiseView) {
	for _, p := range promises {
		status, text := p.evaluate(r)
		views = append(views, promiseView{p.name, text, status})
	}
	if !slices.ContainsFunc(views, func(v promiseView) bool { return v.Status != Skipped }) {
		return nil
	}
	return views
}

func (p promise) evaluate(r *Report) (Status, string) {
	lost := r.check("RES-10").Measurements["lost_writes_total"] > 0 ||
		slices.ContainsFunc(r.Faults, func(f Fault) bool { return f.AckedWritesLost > 0 })
	if p.name == writesPromise && lost {
		return Failed, "Vault lost writes that it had acknowledged"
	}
	// A check can fail for another reason, such as its budget, so a failure does not prove the opposite of the claim.
	status, reason := p.checkResults(r)
	if status == Passed {
		status, reason = Inconclusive, p.limitation(r)
	}
	if reason != "" {
		return status, "not verified that " + p.claim + ": " + reason
	}
	text := p.verified
	if p.measurement != "" {
		text = fmt.Sprintf(text, count(p.evidence(r), p.noun))
	}
	if len(r.Substitutions) > 0 && (p.name == unsealPromise || p.name == custodyPromise) {
		text += " (with the sandbox's keys)"
	}
	return Passed, text
}

func (p promise) evidence(r *Report) int {
	return int(r.check(p.proofs[0]).Measurements[p.measurement])
}

// checkResults returns Passed, or the most serious result among the promise's checks and its description.
func (p promise) checkResults(r *Report) (Status, string) {
	var inconclusive, missing string
	passed := false
	for i, id := range slices.Concat(p.proofs, p.related) {
		switch c, proof := r.check(id), i < len(p.proofs); {
		case c.Status == Failed && r.Accepts(c):
			inconclusive = cmp.Or(inconclusive, id+" failed, which is accepted")
		case c.Status == Failed && proof:
			return Failed, id + " failed"
		case c.Status == Failed:
			inconclusive = cmp.Or(inconclusive, id+" failed")
		case c.Status != Passed && c.Status != Skipped:
			inconclusive = cmp.Or(inconclusive, id+" was inconclusive")
		case !proof:
		case c.Status == Passed:
			passed = true
		case c.Inapplicable:
			missing = cmp.Or(missing, id+" does not apply")
		default:
			missing = cmp.Or(missing, id+" did not run")
		}
	}
	switch {
	case missing != "" && !(p.anyProof && passed) && inconclusive == "":
		return Skipped, missing
	case inconclusive != "":
		return Inconclusive, inconclusive
	}
	return Passed, ""
}

// limitation returns why the passed checks do not prove the promise, or "" if they do.
func (p promise) limitation(r *Report) string {
	mentions := func(all []string, text string) bool { return strings.Contains(strings.Join(all, "\n"), text) }
	switch {
	case r.Broken != "" || r.Interrupted != "":
		return "the run did not finish"
	case len(r.Gaps) > 0 || slices.ContainsFunc(r.Faults, func(f Fault) bool { return !f.Witnessed() }):
		return "the run's evidence is incomplete"
	case p.name == unsealPromise && mentions(r.Conditions, "--unseal"):
		return "this run unsealed them"
	case p.name == writesPromise && len(r.Faults) == 0:
		return "no fault was injected"
	case p.measurement != "" && p.evidence(r) == 0:
		return "no " + p.noun + " was recorded"
	case p.anyProof:
		return ""
	}
	for _, id := range p.proofs {
		c := r.check(id)
		if len(c.Warnings) > 0 {
			return id + " passed with a warning"
		}
		if len(c.Excused)+len(c.Coverage) > 0 || mentions(r.Remarks, id+" was not fully evaluated") {
			return id + " was not fully evaluated"
		}
	}
	return ""
}

// check returns the result of a check. One that the report lacks counts as skipped.
func (r *Report) check(id string) Check {
	if i := slices.IndexFunc(r.Checks, func(c Check) bool { return c.ID == id }); i >= 0 {
		return r.Checks[i]
	}
	return Check{ID: id, Status: Skipped}
}
