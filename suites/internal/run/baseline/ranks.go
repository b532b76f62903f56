package baseline

import (
	"math"
	"slices"
)

// exactUpTo is the largest combined sample size for which the rank-sum test is computed exactly. The normal
// approximation is accurate beyond it.
const exactUpTo = 60

// ranks holds the joint ranking of two samples.
type ranks struct {
	doubled []int   // twice the rank of each value, sorted; ties share their average rank
	n, m    int     // the sizes of the first and second sample
	sum     int     // the sum of the first sample's doubled ranks
	ties    float64 // the sum of t³ - t over each group of t equal values
}

func rank(x, y []float64) ranks {
	all := slices.Sorted(slices.Values(slices.Concat(x, y)))
	r := ranks{n: len(x), m: len(y)}
	of := map[float64]int{}
	for i := 0; i < len(all); {
		j := i
		for j < len(all) && all[j] == all[i] {
			j++
		}
		of[all[i]] = i + 1 + j // the first rank plus the last
		for range j - i {
			r.doubled = append(r.doubled, i+1+j)
		}
		t := float64(j - i)
		r.ties += t*t*t - t
		i = j
	}
	for _, v := range x {
		r.sum += of[v]
	}
	return r
}

// greater returns the one-sided p-value: the probability, under the null hypothesis, that the first sample ranks at
// least as high as observed.
func (r ranks) greater() float64 {
	if r.n+r.m > exactUpTo {
		return r.approximately()
	}
	unit := 2 // a common divisor of all doubled ranks
	if slices.ContainsFunc(r.doubled, func(d int) bool { return d%2 != 0 }) {
		unit = 1
	}
	lowest := make([]int, 1, len(r.doubled)+1) // lowest[k] is the minimum rank sum of k values
	for i, d := range r.doubled {
		lowest = append(lowest, lowest[i]+d/unit)
	}
	// dealt[k][s] is the number of ways to assign k of the values seen so far to the first sample with rank sum s.
	// Values are added in rank order.
	counts := make([][]float64, r.n+1)
	for k := range counts {
		counts[k] = make([]float64, lowest[len(r.doubled)]+1)
	}
	counts[0][0] = 1
	for i, d := range r.doubled {
		left := len(r.doubled) - i
		for k := min(i, r.n-1); k >= max(r.n-left, 0); k-- { // a smaller k could not fill the sample
			from, to := lowest[k], lowest[i]-lowest[i-k]+1
			taken := counts[k+1][from+d/unit : to+d/unit]
			for s, combinations := range counts[k][from:to] {
				taken[s] += combinations
			}
		}
	}
	reached := 0.0
	for _, combinations := range counts[r.n][r.sum/unit:] {
		reached += combinations
	}
	return min(reached/binomial(r.n+r.m, r.n), 1)
}

// approximately computes greater with the normal approximation, corrected for ties and for continuity.
func (r ranks) approximately() float64 {
	excess, variance := r.moments()
	if variance <= 0 {
		return 1 // all are equal
	}
	return upperTail((excess - 0.5) / math.Sqrt(variance))
}

// upperTail returns the probability that a standard normal variable exceeds z.
func upperTail(z float64) float64 { return math.Erfc(z/math.Sqrt2) / 2 }

// moments returns by how much the first sample's rank sum exceeds its expected value, and the variance of that sum.
func (r ranks) moments() (excess, variance float64) {
	n, m := float64(r.n), float64(r.m)
	all := n + m
	return float64(r.sum)/2 - n*(all+1)/2, n * m / 12 * (all + 1 - r.ties/(all*(all-1)))
}

// least returns the smallest p-value possible for these values, which occurs if the first sample has the highest ones.
func (r ranks) least() float64 {
	edge := r.doubled[len(r.doubled)-r.n]
	equal, above := 0, 0
	for _, d := range r.doubled {
		switch {
		case d == edge:
			equal++
		case d > edge:
			above++
		}
	}
	return binomial(equal, r.n-above) / binomial(r.n+r.m, r.n)
}

// binomial returns the binomial coefficient n choose k.
func binomial(n, k int) float64 {
	c := 1.0
	for i := 1; i <= k; i++ {
		c = c * float64(n-k+i) / float64(i)
	}
	return c
}

// enough returns the number of trials per run needed to reach a significance level.
func enough(level float64) int {
	n := 2
	for 1/binomial(2*n, n) > level {
		n++
	}
	return n
}
