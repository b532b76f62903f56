package conformance

import (
	"time"
)

// Estimate describes what the run time of a check depends on. It affects only the plan and the progress output.
type Estimate struct {
	// Walk means that the check runs for Options.Walk.
	Walk bool
	// EveryPod means that the check has at least one trial for each Vault pod, unless [Case.SingleTrial] is true.
	EveryPod bool
	// TrialsOf is the ID of a check whose trials this one also evaluates. The one that runs first performs them.
	TrialsOf string
	// TokenExpiry is the time from the start of the area's first check until a token expires that this check waits for.
	TokenExpiry time.Duration
}

// Injections describes how often a check disrupts Vault, so that the plan can state the largest number. The zero value
// means once in each trial.
type Injections struct {
	// Fixed, plus PerStandby for each standby, replaces the number of trials. A walk injects at most Fixed faults, or
	// one a minute if that is more.
	Fixed, PerStandby int
	// Rounds means that the check repeats those injections until it has reached the number of trials.
	Rounds bool
	// UntilTakeover means that trial.Repeat evaluates trial.TookOver, and so adds trials while the faulted pod is
	// reelected. The plan assumes that of your own Chaos checks if they declare nothing.
	UntilTakeover bool
	// Extra is the number of injections after the trials.
	Extra int
}
