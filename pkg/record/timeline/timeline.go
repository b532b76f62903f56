// Package timeline records a run as a stream of timestamped events: client operations, leadership, seal state,
// labels, endpoints and faults. Events are written immediately as newline-delimited JSON, so they survive a crash of
// the run.
// Not intended for use outside vaultproof.
package timeline

import (
	"slices"
	"sort"
	"strings"
	"time"
)

// File is the name of the timeline in the directory of a run.
const File = "timeline.ndjson"

// Kind is the type of an event. It determines the meaning of Subject and Value.
type Kind string

// The kinds of events. State kinds (Leader, Seal, Cluster, Term, Label, Endpoints) are
// recorded on change only: a value holds until the next event of the subject.
const (
	// Operation is one client operation. Subject is the operation (read, write), Value the responding pod (from
	// X-Vault-Hostname; empty if none responded), and At the time when the operation was due to start.
	Operation Kind = "op"
	// Leader is the role that a pod's own sys/leader reports. Subject is the pod, and Value is active, standby, sealed or
	// unreachable.
	Leader Kind = "leader"
	// Gap is a period in which it is unknown whether a pod was active, although it was being sampled. It starts at At and
	// lasts for LatencyMS. Subject is the pod.
	Gap Kind = "gap"
	// Seal is a pod's seal state. Subject is the pod, Value sealed, unsealed
	// or unreachable.
	Seal Kind = "seal"
	// Cluster is the cluster_id that an unsealed pod reports in sys/seal-status. Subject is the pod.
	Cluster Kind = "cluster"
	// Index is the raft_applied_index in a pod's own sys/leader, as a decimal number. It is recorded once a second, and
	// whenever it decreases. (raft_committed_index is unsuitable: it is the end of the log, from which unacknowledged
	// entries may be truncated.)
	Index Kind = "index"
	// Term is the raft term that an active pod reports for itself (last_term in its autopilot state), as a decimal number.
	// Subject is the pod. Its data about other pods is not recorded, because that is stale if the pod is partitioned.
	Term Kind = "term"
	// Contention is the CPU contention on the prober's node, recorded twice a second. Value is the ratio of wall time to
	// CPU time for some work, 1.00 on an idle node. Subject is empty.
	Contention Kind = "contention"
	// Rate is a change of the load. Value is the number of reads and writes per second through the Service from now on.
	Rate Kind = "rate"
	// Label is the vault-active label of a pod. Subject is the pod, Value
	// true, false, absent, or gone when the pod does not exist.
	Label Kind = "label"
	// Endpoints are the ready endpoints of a Service. Subject is the Service,
	// Value the names of the pods, joined by commas. Detail names the EndpointSlices that do not follow its selector.
	Endpoints Kind = "endpoints"
	// Fault is a step in the lifecycle of a fault. Subject is the fault's id
	// (RES-01#1), Value injecting, injected, witnessed, no-witness or
	// recovered, Detail its kind and target.
	Fault Kind = "fault"
	// Note is a remark for the reader, such as the start of a check. Subject is its topic, and Value the remark.
	Note Kind = "note"
)

// Event is one thing that happened at one instant.
type Event struct {
	// At is when it happened. Events recorded in this process also carry the
	// monotonic clock, which orders them even if the wall clock is set.
	At time.Time `json:"at"`
	// Kind determines the meaning of Subject and Value.
	Kind Kind `json:"kind"`
	// Subject identifies what the event is about.
	Subject string `json:"subject"`
	// Value is the new state, or the responding pod of an operation.
	Value string `json:"value"`
	// OK reports whether an operation succeeded; unused by the other kinds.
	OK bool `json:"ok,omitempty"`
	// LatencyMS is the time from At to the response, or to the end of a gap, in milliseconds.
	LatencyMS float64 `json:"latencyMs,omitempty"`
	// Detail is the error text of an operation, or kind and target of a fault.
	Detail string `json:"detail,omitempty"`
	// Sighting and Search are set for the kinds Sighted and Searched.
	Sighting *Sighting `json:"sighting,omitempty"`
	Search   *Search   `json:"search,omitempty"`
}

// End returns when an operation got its response, or when a gap ended.
func (e Event) End() time.Time {
	return e.At.Add(time.Duration(e.LatencyMS * float64(time.Millisecond)))
}

// KnownLeader returns the pod that the standby of a Leader event reports as the leader. Any other result is not a pod.
func (e Event) KnownLeader() string { return strings.TrimPrefix(e.Detail, "knows ") }

// Sort orders events by time. Events of the same instant keep their order.
func Sort(events []Event) {
	sort.SliceStable(events, func(i, j int) bool { return events[i].At.Before(events[j].At) })
}

// Between returns the events at or after from and before to, in their order.
func Between(events []Event, from, to time.Time) []Event {
	var within []Event
	for _, e := range events {
		if !e.At.Before(from) && e.At.Before(to) {
			within = append(within, e)
		}
	}
	return within
}

// OfKind returns the events of a kind, sorted by time.
func OfKind(events []Event, kind Kind) []Event {
	var own []Event
	for _, e := range events {
		if e.Kind == kind {
			own = append(own, e)
		}
	}
	Sort(own)
	return own
}

// Subjects returns the sorted subjects of the events of a kind.
func Subjects(events []Event, kind Kind) []string {
	var names []string
	for _, e := range events {
		if e.Kind == kind && !slices.Contains(names, e.Subject) {
			names = append(names, e.Subject)
		}
	}
	slices.Sort(names)
	return names
}
