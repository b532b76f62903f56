package conformance

import (
	"time"
)

// Budget limits the outages that a check measures. An outage lasts from the first failed operation to the first
// successful one through the active Service. The limits apply to the sum of each trial's outages.
//
// The built-in budgets, in [Check].Budget, assume the hardened stack: Raft with performance_multiplier = 1, and the
// sidecar that corrects labels. A run extends them for a Vault that has neither and for a cluster with slow routing, and
// its report states by how much and why. A budget from a budgets file is never extended.
type Budget struct {
	// P95 limits the 95th percentile of the trials, which is the longest one if there are fewer than twenty.
	P95 time.Duration
	// Median limits the median of three or more trials, where the typical outage must be much shorter than P95. Zero
	// means no limit. It is extended for a Vault without the sidecar, and for storage whose lock the pods poll. See
	// also [MedianNoise].
	Median time.Duration
	// Election is the part of P95 that pods spend waiting for Raft's timers, before a follower requests votes and before
	// it retries. The heartbeat and election timeouts are 1s times performance_multiplier, and each timer runs for one
	// to two timeouts. This part is therefore multiplied by the Vault's performance_multiplier, which defaults to 5. With
	// other storage it is replaced by the time until the lock of a dead pod expires. Zero means that the budget is fixed.
	Election time.Duration
	// Unsure is how much longer than P95 an outage may last with Raft's default performance_multiplier. It is zero
	// unless the Vault's multiplier is unknown.
	Unsure time.Duration
	// Unseal means that P95 includes unsealing restarted pods, so it is extended if the unsealer runs on a schedule.
	Unseal bool
	// BeforeRouting means that P95 ends with an election, a label or an EndpointSlice. Other budgets with Election end
	// when clients are served, so they are extended on a cluster that is slow to apply a change of a Service.
	BeforeRouting bool
}

// MedianNoise is the margin above a built-in limit on a median that counts as noise. A graceful failover includes up
// to one sync period of kube-proxy, and takes about 1 s longer on two busy cores than on idle ones.
const MedianNoise = time.Second
