package ceremony

import (
	"iter"
	"slices"
)

// Sets yields every combination of size numbers below n, in the order of nextSet. It reuses the yielded slice.
func Sets(n, size int) iter.Seq[[]int] {
	return func(yield func([]int) bool) {
		set := make([]int, size)
		for i := range set {
			set[i] = i
		}
		for first := slices.Clone(set); yield(set); {
			if nextSet(set, n); slices.Equal(set, first) {
				return
			}
		}
	}
}

// nextSet advances an ascending set of numbers below n to the next combination, and wraps around after the last. Each
// combination occurs once per cycle. The highest number increases last, so that a single wrong unseal key, which is
// more likely than two, is excluded early.
func nextSet(set []int, n int) {
	for i := range set {
		limit := n
		if i+1 < len(set) {
			limit = set[i+1]
		}
		if set[i]+1 < limit {
			set[i]++
			return
		}
		set[i] = i
	}
}
