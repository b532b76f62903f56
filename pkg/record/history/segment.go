package history

import (
	"cmp"
	"math"
	"slices"
)

// segmentLength is how many operations of a key are checked at a time, if the history can be split there. The memory use
// of the search grows with its square.
const segmentLength = 500

// settle sorts the operations of one key by call time, and resolves writes with an unknown outcome where possible, which
// greatly reduces the search:
//   - if its value was observed, the write took effect before the first such response;
//   - if it was never observed, and the version that it would have created holds another value, it never took effect
//     and is removed;
//   - otherwise it may take effect at any later time.
//
// In the result, Return is the latest time at which an operation can have taken effect.
func settle(ops []Op) []Op {
	seen := map[string]int64{} // time of the first response with each value
	holder := map[int]bool{}   // versions that are known to exist
	for _, op := range ops {
		if op.Outcome != OK {
			continue
		}
		holder[op.Version] = true
		if first, ok := seen[op.Value]; !ok || op.Return < first {
			seen[op.Value] = op.Return
		}
	}
	ops = slices.DeleteFunc(ops, func(op Op) bool {
		_, found := seen[op.Value]
		return op.Outcome == Unknown && !found && holder[op.CAS+1]
	})
	for i := range ops {
		if ops[i].Outcome != Unknown {
			continue
		}
		ops[i].Return = math.MaxInt64
		if first, ok := seen[ops[i].Value]; ok {
			ops[i].Return = max(first, ops[i].Call) // a response before the call is a violation
		}
	}
	slices.SortStableFunc(ops, func(a, b Op) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

// bounds removes the reads that do not constrain the search further. Each version of a key exists for one contiguous
// period, so all reads of it are explained if the one that ended first and the one that was called last are. Without
// this, a hundred reads that waited out an outage concurrently with one write give the search 2^100 orders to reject
// before it places the write elsewhere.
func bounds(ops []Op) []Op {
	type pair struct{ first, last int }
	seen := map[State]pair{}
	for i, op := range ops {
		if op.Kind != Read {
			continue
		}
		state := State{Version: op.Version, Value: op.Value}
		p, ok := seen[state]
		if !ok {
			p = pair{i, i}
		}
		if op.Return < ops[p.first].Return {
			p.first = i
		}
		if op.Call > ops[p.last].Call {
			p.last = i
		}
		seen[state] = p
	}
	var kept []Op
	for i, op := range ops {
		p := seen[State{Version: op.Version, Value: op.Value}]
		if op.Kind != Read || i == p.first || i == p.last {
			kept = append(kept, op)
		}
	}
	return kept
}

// segment is a part of one key's operations that can be checked independently, because no operation was in flight when it
// began.
type segment struct {
	// before is the version of the key before the first operation.
	before int
	ops    []Op
}

// segments splits the settled operations of one key at points where all earlier operations have ended. The state at such a
// point is known: it is the result of the write with the highest version. Each segment therefore begins with that write,
// although the write belongs to the previous segment.
func segments(ops []Op) []segment {
	var all []segment
	var last Op // the write with the highest version so far
	current := segment{}
	over := int64(math.MinInt64) // when all operations so far have ended
	for _, op := range ops {
		if len(current.ops) >= segmentLength && op.Call > over {
			all = append(all, current)
			current = segment{}
			if last.Kind == Write {
				current = segment{before: last.CAS, ops: []Op{last}}
			}
		}
		current.ops = append(current.ops, op)
		over = max(over, op.Return)
		if op.Kind == Write && (last.Kind != Write || op.CAS >= last.CAS) {
			last = op
		}
	}
	return append(all, current)
}
