package report

import (
	"cmp"
	"slices"
	"strings"
)

// Category is a group of checks that has its own result in addition to the overall verdict.
type Category string

// The categories.
const (
	// Resilience covers whether Vault stays available and keeps its data during failures.
	Resilience Category = "resilience"
	// Hardening covers the protection of keys, tokens and secrets.
	Hardening Category = "hardening"
	// Operations covers monitoring, maintenance and upgrades.
	Operations Category = "operations"
)

var (
	// categoryByID has the checks that belong to another category than the rest of their area.
	categoryByID = map[string]Category{
		"BOOT-01": Resilience, // the pods form one cluster
		"BOOT-15": Resilience, // unsealing cannot be wedged
		"OPS-10":  Resilience, // raft's quorum
		"OPS-19":  Resilience, // a restarted pod is unsealed
		"OPS-20":  Resilience, // standbys can take over
		"OPS-21":  Resilience, // the data outlives a pod
		"OPS-23":  Resilience, // the next start has its files
		"OPS-25":  Resilience, // a replacement pod is admitted
		"OPS-26":  Resilience, // an empty pod can join
		"OPS-27":  Resilience, // standbys can lead
		"OPS-39":  Resilience, // logins survive a restart
		"OPS-02":  Hardening,  // audit log
		"OPS-03":  Hardening,  // reads of unseal keys are logged
		"OPS-05":  Hardening,  // unauthenticated endpoints
		"OPS-08":  Hardening,  // secrets in logs
		"OPS-14":  Hardening,  // long-lived tokens
		"BOOT-10": Operations, // break-glass procedure
		"BOOT-12": Operations, // token renewal
		"BOOT-16": Operations, // a deliberate seal is respected
	}
	categoryByPrefix = map[string]Category{
		"REH": Resilience, "RES": Resilience, "ACT": Resilience,
		"TLS": Hardening, "ISO": Hardening, "TEN": Hardening, "BOOT": Hardening,
		"OPS": Operations,
	}
	// categoryByArea lets users place their own checks.
	categoryByArea = map[string]Category{
		"resilience": Resilience, "rehearsal": Resilience, "routing": Resilience,
		"hardening": Hardening, "security": Hardening, "tls": Hardening, "isolation": Hardening, "tenancy": Hardening, "bootstrap": Hardening,
	}
)

// Category returns the category of the check: by its id, otherwise by its area, otherwise Operations.
func (c Check) Category() Category {
	prefix, _, _ := strings.Cut(c.ID, "-")
	return cmp.Or(categoryByID[c.ID], categoryByPrefix[prefix], categoryByArea[strings.ToLower(c.Area)], Operations)
}

// CategoryStatus is the result of one category.
type CategoryStatus string

// The results of a category.
const (
	CategoryPassed       CategoryStatus = "passed"
	CategoryFailed       CategoryStatus = "failed"
	CategoryInconclusive CategoryStatus = "inconclusive"
	// CategoryNotChecked means that the run had no applicable check in the category.
	CategoryNotChecked CategoryStatus = "not-checked"
)

// CategoryResult is the result of one category, determined by the same rules as the verdict. Each check is included
// in exactly one of the counts other than NotTested.
type CategoryResult struct {
	Category Category       `json:"category"`
	Result   CategoryStatus `json:"result"`
	// Checks are the ids of its checks in this run.
	Checks []string `json:"checks,omitempty"`
	Passed int      `json:"passed"`
	// Failed counts the failures that fail the category, Accepted those that are accepted, and Warnings
	// those of SHOULD checks that the profile does not require.
	Failed   int `json:"failed"`
	Accepted int `json:"accepted"`
	Warnings int `json:"warnings"`
	// Blocked counts the checks whose result follows from that of another check.
	Blocked       int `json:"blocked"`
	Inconclusive  int `json:"inconclusive"`
	Skipped       int `json:"skipped"`
	NotApplicable int `json:"notApplicable"`
	// NotTested is the part of NotApplicable that does apply to the Vault, but that the run had no means to test.
	NotTested int `json:"notTested,omitempty"`
}

// CategoryResults evaluates resilience, hardening and operations separately, and returns them in that order. It also
// works on a report that was written without Categories.
func (r *Report) CategoryResults() []CategoryResult {
	judged := r.judged()
	var results []CategoryResult
	for _, category := range []Category{Resilience, Hardening, Operations} {
		part := judged.only(category)
		result := CategoryResult{Category: category, Result: categoryStatus(part)}
		for _, c := range inOrder(part.Checks) {
			result.add(part, c)
		}
		results = append(results, result)
	}
	return results
}

// only returns the part of the report that concerns one category. What concerns the entire run, such as
// an interruption, stays in every part.
func (r *Report) only(category Category) *Report {
	other := func(id string) bool { return r.check(id).Category() != category }
	part := *r
	part.Checks = without(r.Checks, func(c Check) bool { return c.Category() != category })
	part.Required = without(r.Required, other)
	part.Faults, part.Promises = nil, nil
	for _, p := range r.Promises {
		p.Violations = without(p.Violations, func(v Violation) bool { return other(v.Check) })
		part.Promises = append(part.Promises, p)
	}
	for _, f := range r.Faults {
		// A lost write is a failure of resilience, whichever check injected the fault.
		lost := f.AckedWritesLost > 0
		if category != Resilience {
			f.AckedWritesLost = 0
		}
		if !other(f.Check) || lost && category == Resilience {
			part.Faults = append(part.Faults, f)
		}
	}
	if category != Resilience {
		part.Trend = nil
	}
	if r.Baseline != nil {
		b := *r.Baseline
		b.Failed, b.Unproved = without(b.Failed, other), without(b.Unproved, other)
		b.Times = without(b.Times, func(t Timing) bool { return other(t.Check) })
		part.Baseline = &b
	}
	return &part
}

func without[T any](all []T, drop func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), drop)
}

func categoryStatus(part *Report) CategoryStatus {
	broken, _ := failures(part)
	open := missingProof(part)
	judged := slices.ContainsFunc(part.Checks, func(c Check) bool { return c.Status == Passed || c.Status == Failed })
	switch {
	case len(broken) == 0 && len(part.Required) == 0 && !slices.ContainsFunc(part.Checks, Check.applicable):
		return CategoryNotChecked
	case part.Broken != "":
		return CategoryInconclusive
	case len(broken) > 0:
		return CategoryFailed
	case len(open) > 0:
		return CategoryInconclusive
	case !judged: // only optional checks, and none of them had a result
		return CategoryNotChecked
	default:
		return CategoryPassed
	}
}

func (result *CategoryResult) add(r *Report, c Check) {
	result.Checks = append(result.Checks, c.ID)
	_, accepted := r.accepted(c)
	switch {
	case c.Status == Passed:
		result.Passed++
	case !c.applicable():
		result.NotApplicable++
		if r.leftUntested(c) {
			result.NotTested++
		}
	case c.blocked():
		result.Blocked++
	case accepted:
		result.Accepted++
	case r.denies(c):
		result.Failed++
	case c.Status == Failed:
		result.Warnings++
	case c.Status == Skipped:
		result.Skipped++
	default:
		result.Inconclusive++
	}
}
