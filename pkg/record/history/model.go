package history

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/anishathalye/porcupine"
)

// call and answer are the model's input and output for an operation.
type call struct {
	kind  Kind
	value string
	cas   int
}

type answer struct {
	known   bool // false for a write of unknown outcome
	version int
	value   string // what was read
}

// registerAt returns the sequential specification of one KV v2 key written with check-and-set, starting at the given
// version. If the key already exists, the first operation must be a write.
func registerAt(version int) porcupine.Model {
	model := register
	model.Init = func() any { return State{Version: version} }
	return model
}

var register = porcupine.Model{
	Step: func(state, input, output any) (bool, any) {
		s, in, out := state.(State), input.(call), output.(answer)
		if in.kind == Read {
			return s.Version == out.version && s.Value == out.value, s
		}
		next := State{Version: in.cas + 1, Value: in.value}
		if !out.known {
			// The write takes effect if the version matches at the point where the search places it, and is rejected
			// otherwise. It can always be placed at the end, where nothing depends on it, so "it never happened" needs no
			// separate case.
			if s.Version == in.cas {
				return true, next
			}
			return true, s
		}
		return s.Version == in.cas && out.version == next.Version, next
	},
	Equal: func(a, b any) bool { return a.(State) == b.(State) },
	Hash: func(state any) uint64 {
		s := state.(State)
		h := fnv.New64a()
		_, _ = h.Write([]byte(s.Value)) // a hash never fails
		return h.Sum64() ^ uint64(s.Version)*0x9e3779b97f4a7c15
	},
	DescribeOperation: func(input, output any) string {
		in, out := input.(call), output.(answer)
		switch {
		case in.kind == Read && out.version == 0:
			return "read: no such key"
		case in.kind == Read:
			return fmt.Sprintf("read %s (v%d)", out.value, out.version)
		case !out.known:
			return fmt.Sprintf("write %s (cas %d): no response", in.value, in.cas)
		default:
			return fmt.Sprintf("write %s (cas %d): v%d", in.value, in.cas, out.version)
		}
	},
	DescribeState: func(state any) string {
		s := state.(State)
		if s.Version == 0 {
			return "no such key"
		}
		return fmt.Sprintf("v%d: %s", s.Version, s.Value)
	},
	DescribeOperationMetadata: func(info any) string {
		pod, _ := info.(string)
		return "served by " + podName(pod)
	},
}

// operations translates a segment of the settled history of one key.
func operations(ops []Op) []porcupine.Operation {
	rows := rowsOf(ops)
	out := make([]porcupine.Operation, len(ops))
	for i, op := range ops {
		out[i] = porcupine.Operation{
			ClientId: rows[i],
			Input:    call{kind: op.Kind, cas: op.CAS},
			Call:     op.Call,
			Output:   answer{known: op.Outcome == OK, version: op.Version},
			Return:   op.Return,
			Metadata: op.Pod,
		}
		if op.Kind == Write {
			out[i].Input = call{kind: op.Kind, value: op.Value, cas: op.CAS}
		} else {
			out[i].Output = answer{known: true, version: op.Version, value: op.Value}
		}
	}
	return out
}

// rowsOf assigns each operation, in call order, the lowest free row of the visualization. Hundreds of clients use each
// key, and one row per client would hide what matters.
func rowsOf(ops []Op) []int {
	var free []int64 // when a row becomes free
	rows := make([]int, len(ops))
	for i, op := range ops {
		row := slices.IndexFunc(free, func(at int64) bool { return at < op.Call })
		if row < 0 {
			free = append(free, 0)
			row = len(free) - 1
		}
		free[row] = op.Return
		rows[i] = row
	}
	return rows
}

// suspect describes the first obvious contradiction in the settled history of one key. It only helps the reader; the
// verdict does not depend on it.
func suspect(ops []Op) string {
	values := map[int]Op{}
	for _, op := range ops {
		if op.Outcome != OK || op.Version == 0 {
			continue
		}
		if first, ok := values[op.Version]; ok && first.Value != op.Value {
			return fmt.Sprintf("version %d is %q in the %s served by %s, but %q in the %s served by %s", op.Version,
				first.Value, first.Kind, podName(first.Pod), op.Value, op.Kind, podName(op.Pod))
		}
		values[op.Version] = op
	}
	byReturn := slices.Clone(ops)
	slices.SortStableFunc(byReturn, func(a, b Op) int { return cmp.Compare(a.Return, b.Return) })
	var newest Op // highest version known before the current call
	next := 0
	for _, op := range ops {
		for ; next < len(byReturn) && byReturn[next].Return < op.Call; next++ {
			if byReturn[next].Version > newest.Version {
				newest = byReturn[next]
			}
		}
		if op.Outcome == OK && op.Kind == Read && op.Version < newest.Version {
			return fmt.Sprintf("a read served by %s returned version %d, "+
				"although version %d had been returned by %s %.1f ms before the read started",
				podName(op.Pod), op.Version, newest.Version, podName(newest.Pod), float64(op.Call-newest.Return)/1e6)
		}
		if op.Outcome == OK && op.Kind == Write && op.CAS < newest.Version {
			return fmt.Sprintf("a write conditional on version %d was accepted by %s, although version %d had already been returned by %s",
				op.CAS, podName(op.Pod), newest.Version, podName(newest.Pod))
		}
	}
	return "no ordering of the operations is consistent with all responses"
}

// Visualize writes a self-contained HTML page for the key that violates the model. It returns an error if the history has
// no violation.
func (r Result) Visualize(path string) error {
	if r.Verdict != Violation {
		return errors.New("cannot visualize the history: no key violates linearizability")
	}
	if err := porcupine.VisualizePath(registerAt(r.before), r.failed, path); err != nil {
		return fmt.Errorf("writing the visualization of key %s to %s: %w", r.Key, path, err)
	}
	return nil
}
