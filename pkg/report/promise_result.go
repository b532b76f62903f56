package report

import "time"

// PromiseName identifies one of the four invariants that every run evaluates over its record.
type PromiseName string

// The promises.
const (
	Routing  PromiseName = "routing"
	Reunseal PromiseName = "re-unseal"
	Custody  PromiseName = "custody"
	Writes   PromiseName = "writes"
)

// PromiseStatus is the result of a promise.
type PromiseStatus string

// The results of a promise.
const (
	Held        PromiseStatus = "held"
	Violated    PromiseStatus = "violated"
	NotVerified PromiseStatus = "not-verified"
)

// Promise is what the record of a run shows about an invariant. It does not depend on the results of checks.
type Promise struct {
	Name   PromiseName   `json:"name"`
	Status PromiseStatus `json:"status"`
	// Text is the evidence, the first violation, or the reason why the promise is not verified.
	Text string `json:"text"`
	// BoundMS is how long the promised state may take to return, in milliseconds. It is 0 if time does not matter.
	BoundMS float64 `json:"boundMs,omitempty"`
	// LongestMS is the longest time that it did take.
	LongestMS  float64     `json:"longestMs,omitempty"`
	Violations []Violation `json:"violations,omitempty"`
	// OutOfReach describes what the record does not cover.
	OutOfReach []string `json:"outOfReach,omitempty"`
}

// Violation is one occasion on which a promise did not hold. It prevents certification unless it is accepted.
type Violation struct {
	At time.Time `json:"at,omitzero"`
	// Check is the ID under which the violation is reported and accepted, whether or not the profile includes that check.
	Check string `json:"check"`
	// Finding identifies the violation for an acceptance. Its Observed has one sentence: what happened, where and when.
	Finding
	// Unjudged is the evidence of an overloaded machine that may explain the violation. The run is then inconclusive.
	Unjudged string `json:"unjudged,omitempty"`
}
