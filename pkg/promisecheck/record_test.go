package promisecheck

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// record builds the timeline of three pods, of which a is active at first.
type record []timeline.Event

var recordStart = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

func newRecord() record {
	r := record{}.
		at(0, timeline.Bound, timeline.BoundWrongPod, "8s").at(0, timeline.Bound, timeline.BoundFailedPod, "32s").
		at(0, timeline.Bound, timeline.BoundRecovery, "45s").at(0, timeline.Bound, timeline.BoundSealed, "20s").
		at(0, timeline.Service, "vault-active", timeline.ActiveOnly)
	for _, pod := range []string{"a", "b", "c"} {
		r = r.at(0, timeline.Process, pod, "first").at(0, timeline.Seal, pod, "unsealed")
	}
	return r.elect(0, "a").route(0, "a")
}

func (r record) at(second float64, kind timeline.Kind, subject, value string) record {
	at := recordStart.Add(time.Duration(second * float64(time.Second)))
	return append(slices.Clip(r), timeline.Event{At: at, Kind: kind, Subject: subject, Value: value, OK: kind == timeline.Operation})
}

func (r record) elect(second float64, leader string) record {
	for _, pod := range []string{"a", "b", "c"} {
		r = r.at(second, timeline.Leader, pod, map[bool]string{true: "active", false: "standby"}[pod == leader])
	}
	return r
}

// route labels the pods, which are separated by commas, and makes them the endpoints.
func (r record) route(second float64, pods string) record {
	for _, pod := range []string{"a", "b", "c"} {
		r = r.at(second, timeline.Label, pod, fmt.Sprint(slices.Contains(strings.Split(pods, ","), pod)))
	}
	return r.at(second, timeline.Endpoints, "vault-active", pods)
}

func (r record) served(second float64) record { return r.at(second, timeline.Operation, "read", "") }

// failover elects a pod, which the Service and a client follow within a second.
func (r record) failover(second float64, pod string) record {
	return r.elect(second, pod).route(second+0.5, pod).served(second + 1)
}

// restart starts a new process in a pod, which is sealed for a number of seconds.
func (r record) restart(second float64, pod string, sealed float64) record {
	return r.at(second-1, timeline.Seal, pod, "unreachable").at(second, timeline.Process, pod, fmt.Sprint(second)).
		at(second, timeline.Seal, pod, "sealed").at(second+sealed, timeline.Seal, pod, "unsealed")
}

func (r record) suspend(from, to float64, promise string) record {
	return r.at(from, timeline.Suspended, promise, "fault").at(to, timeline.Resumed, promise, "fault")
}

// until ends the record.
func (r record) until(second float64) []timeline.Event {
	events := r.at(second, timeline.End, "", "")
	timeline.Sort(events)
	return events
}

// detail sets the detail of the last event.
func (r record) detail(text string) record {
	r = slices.Clone(r)
	r[len(r)-1].Detail = text
	return r
}

// starts replaces pod a at 30 s, and starts a container in it at each of the given times. None of them responds.
func (r record) starts(seconds ...float64) record {
	r = r.at(30, timeline.Seal, "a", unreachable).at(30, timeline.Process, "a", "")
	for _, second := range seconds {
		r = r.at(second, timeline.Process, "a", fmt.Sprint(second))
	}
	return r
}

// unobserved adds a period in which the pods could not be read.
func (r record) unobserved(from, to float64) record {
	return r.at(from, timeline.Unobserved, "", "timeout").at(to, timeline.Unobserved, "", "")
}
