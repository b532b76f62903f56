// Package conformance is what the author of a check needs. A [Check] describes a requirement, [It] or [Assert] registers
// it with a body, and the body gets a [Case] with the Vault and the load. A [Cause] names each reason for a failure.
// Package suites runs the registered checks with [Options].
//
// This example adds a check to a program that runs them, such as a test that calls suites.Run:
//
//	var _ = conformance.It(conformance.Check{
//		ID: "OWN-01", Area: "own", Level: conformance.Must, Concurrency: conformance.ReadOnly,
//		Assertion: "Vault has five replicas", Source: "our runbook", Observe: "spec.replicas of the StatefulSet",
//		Remediation: conformance.Remediation{
//			Risk: conformance.RiskOutage, Problem: "Vault does not have five replicas", Fix: "Set server.ha.replicas to 5.",
//		},
//	}, conformance.Conformance, func(_ ginkgo.SpecContext, r *conformance.Case) error {
//		if r.Target.Replicas != 5 {
//			return fmt.Errorf("StatefulSet %s has %d replicas, want 5", r.Target.StatefulSet, r.Target.Replicas)
//		}
//		return nil
//	})
package conformance

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"
)

// Level determines whether a failed check prevents certification.
type Level string

// The levels. A MUST check that fails or is inconclusive prevents certification. A SHOULD check does so only if the
// profile requires it.
const (
	Must   Level = "MUST"
	Should Level = "SHOULD"
)

// The kinds of checks. Each is also a Ginkgo label.
const (
	// Conformance checks do not change the target, except that some restart a standby.
	Conformance = "conformance"
	// Chaos checks inject faults.
	Chaos = "chaos"
)

// Check describes one requirement: what must be true, why, and how to fix a failure.
type Check struct {
	// ID is the permanent identifier, in the form AREA-NN.
	ID string
	// Area groups related checks, such as bootstrap, isolation, tls, routing, ops or resilience.
	Area  string
	Level Level
	// Profiles adds the check to built-in profiles, and NotIn removes it from those that would include it by default.
	// An exclusion takes precedence, including one that is part of the profile's default.
	Profiles, NotIn Profile
	// Title states what a pass has verified, in at most 56 characters, for the check's line in the output. The default is
	// the start of Assertion.
	Title string
	// Assertion states the requirement in one sentence.
	Assertion string
	// Source is the origin of the requirement, such as a document or an issue.
	Source string
	// Observe describes how the check tests the requirement.
	Observe string
	// Since is the first Vault version that the check applies to, such as "2.0". Empty means all versions.
	Since string
	// Trials is the default number of times that the check injects its fault. Set it if the budget applies to the
	// 95th percentile of the outages. Zero means once.
	Trials int
	// Timeout limits how long the check may run. Zero means DefaultTimeout. It excludes the time that the first
	// Chaos check waits for the load to start.
	Timeout time.Duration
	// Last runs the check after all others, because it evaluates the entire run or waits for something that takes
	// longer than the other checks.
	Last bool
	// RepeatAfterFaults evaluates a read-only check again at the end of a run that injected faults.
	RepeatAfterFaults bool
	// Concurrency determines which checks may run in parallel with a Conformance check: [ReadOnly] or [OwnPods].
	// The default is safe but slow: the check runs alone.
	Concurrency Concurrency
	// Needs lists the traits that Vault must have for the check to apply.
	Needs Need
	// Rehearsal marks a check that performs a controlled restart before any fault. Rehearsals run after the
	// read-only checks, ordered by ID. If one fails or is inconclusive, the run performs no further restarts or
	// faults.
	Rehearsal bool
	// Restarts and Breaks describe, for the plan of a run, how the check disrupts Vault, such as "deletes the active
	// pod". Restarts is for what only affects a standby, Breaks for a fault.
	Restarts, Breaks string
	// Lasting declares the effects that remain after the check, other than restarted pods.
	Lasting Lasting
	// KeepsVaultRunning declares that the check's faults stop no Vault process. Any other check that disrupts a Vault
	// with one pod requires --restart-only-pod.
	KeepsVaultRunning bool
	// Untimed declares the changes of the check's faults that no timer undoes.
	Untimed Untimed
	// ReplacesVolume marks a check that deletes a pod's data volume. ReplacedVolume in Lasting implies it.
	ReplacesVolume bool
	// Gate makes restarts and faults depend on this check.
	Gate Gate
	// DisruptsWith lists the traits that Vault must have for the check to disrupt it. Without them it only reads.
	DisruptsWith Need
	// Uses lists the cluster capabilities that the fault requires. The profile failover omits the check without them.
	Uses Capabilities
	// MeasuredWithout is the subset of Needs that only the check's budget depends on. A Vault that lacks them still gets
	// the fault, and its times are reported: see Case.MeasuresOnly.
	MeasuredWithout Need
	// ExactIDOnly means that outside the kind cluster, the check runs only if --run-checks or a custom profile has its
	// ID. No pattern selects it there, and certification does not require it.
	ExactIDOnly bool
	// SandboxOnly means that the check applies only to a Vault that vaultproof deployed from manifests: see Case.Sandbox.
	SandboxOnly bool
	// Duration is the typical run time on the hardened stack. For built-in checks it is the median of five runs on
	// two cores. Zero means a few seconds. Parallel checks start longest first, and the first run bases its time
	// estimate on Duration; later runs use the times measured by earlier ones.
	Duration time.Duration
	// Estimate describes a run time that Duration alone does not predict.
	Estimate Estimate
	// Injections is for a check that does not inject exactly one fault in each requested trial.
	Injections Injections
	// Budget limits the outages that the check measures. A budgets file overrides it.
	Budget Budget
	// Remediation is what the report shows if the check fails. It is optional: without it, the report shows only the
	// check's error.
	Remediation Remediation
}

// DefaultTimeout is the default of Check.Timeout. It is long enough for one pod to restart and unseal on a busy
// machine.
const DefaultTimeout = 3 * time.Minute

// Body implements a check. It returns nil if the check passes, and an error if it fails. [Case.Skip],
// [Case.NotApplicable] and [Case.Inconclusive] create the errors for the other results.
type Body func(ctx ginkgo.SpecContext, r *Case) error

const builtInPackages = "github.com/vaultproof/vaultproof/suites/"

var (
	idForm      = regexp.MustCompile(`^[A-Z]{3,4}-[0-9]{2}$`)
	versionForm = regexp.MustCompile(`^[0-9]+\.[0-9]+$`)
)

// It registers a check of the kind Conformance or Chaos, for which a run creates a Ginkgo spec. Call it
// from a package-level variable: var _ = It(…). It panics if the check is invalid or its ID is already registered.
func It(check Check, kind string, body Body) bool { return register(check, kind, body) }

// register implements It and Assert. The spec's source location is their call site.
func register(check Check, kind string, body Body) bool {
	check.ReplacesVolume = check.ReplacesVolume || check.Lasting&ReplacedVolume != 0
	if err := check.validate(kind); err != nil {
		panic(err)
	}
	if check.Kind() != "" {
		panic(fmt.Errorf("check %s is registered twice", check.ID))
	}
	callers := make([]uintptr, 1)
	runtime.Callers(3, callers)
	caller, _ := runtime.CallersFrames(callers).Next()
	custom := !strings.HasPrefix(caller.Function, builtInPackages)
	registry.Checks = append(registry.Checks, Entry{check, kind, withEvidence(body), types.NewCodeLocation(2), custom})
	return true
}

// Kind returns Conformance or Chaos for a registered check, and otherwise "".
func (c Check) Kind() string { return registry.Lookup(c.ID).Kind }

// checkTimeout returns the check's timeout.
func (c Check) checkTimeout() time.Duration { return cmp.Or(c.Timeout, DefaultTimeout) }

func (c Check) validate(kind string) error {
	switch {
	case !idForm.MatchString(c.ID):
		return fmt.Errorf("invalid check ID %q: must be 3 or 4 capital letters, a dash and 2 digits, such as ACT-01", c.ID)
	case c.Area == "" || c.Assertion == "" || c.Source == "" || c.Observe == "":
		return fmt.Errorf("check %s: Area, Assertion, Source and Observe are required", c.ID)
	case c.Level != Must && c.Level != Should:
		return fmt.Errorf("check %s: invalid Level %q: must be MUST or SHOULD", c.ID, c.Level)
	case c.Since != "" && !versionForm.MatchString(c.Since):
		return fmt.Errorf("check %s: invalid Since %q: must be a major and minor version, such as 2.0", c.ID, c.Since)
	case kind != Conformance && kind != Chaos:
		return fmt.Errorf("check %s: invalid kind %q: must be %s or %s", c.ID, kind, Conformance, Chaos)
	case c.Trials < 0 || c.Trials > 0 && kind != Chaos:
		return fmt.Errorf("check %s of kind %s: invalid Trials %d: must not be negative, and requires the kind chaos", c.ID, kind, c.Trials)
	case !c.Needs.known():
		return fmt.Errorf("check %s: unknown bit in Needs %b", c.ID, c.Needs)
	case c.MeasuredWithout&^c.Needs != 0:
		return fmt.Errorf("check %s: MeasuredWithout must be a subset of Needs", c.ID)
	case c.Remediation.Risk < 0 || c.Remediation.Risk > RiskSafeguard:
		return fmt.Errorf("check %s: unknown Remediation.Risk %d", c.ID, c.Remediation.Risk)
	case c.Concurrency < Disturbs || c.Concurrency > OwnPods:
		return fmt.Errorf("check %s: unknown Concurrency %d", c.ID, c.Concurrency)
	case c.Concurrency != Disturbs && (kind == Chaos || c.Last):
		return fmt.Errorf("check %s injects faults or sets Last, so it cannot run in parallel: remove its Concurrency", c.ID)
	case c.Gate > GateUnprovenUnsealer, c.Gate == GateUnprovenUnsealer && !c.Rehearsal,
		c.Gate != 0 && c.Gate < GateUnprovenUnsealer && (c.Concurrency != ReadOnly || c.Restarts+c.Breaks != ""):
		return fmt.Errorf("check %s: invalid Gate %d: GateUnprovenUnsealer requires a rehearsal, "+
			"and the others a read-only check", c.ID, c.Gate)
	case c.Profiles&(ProfileSmoke|ProfileAudit) != 0 && (kind == Chaos || c.Breaks != ""):
		return fmt.Errorf("check %s injects faults, so it cannot join the profiles smoke and audit", c.ID)
	case c.Rehearsal && (kind == Chaos || c.Last || c.Concurrency != Disturbs):
		return fmt.Errorf("check %s is a rehearsal, which runs alone before any fault: use the kind %s, without Last and Concurrency",
			c.ID, Conformance)
	}
	return nil
}

// Checks returns all registered checks, ordered by ID.
func Checks() []Check {
	checks := make([]Check, 0, len(registry.Checks))
	for _, c := range registry.Checks {
		checks = append(checks, c.Check)
	}
	slices.SortFunc(checks, func(a, b Check) int { return cmp.Compare(a.ID, b.ID) })
	return checks
}
