package run

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// unfenced is the typical additional outage after a graceful shutdown if only Vault updates its pod labels. We
	// measured 2.0 and 2.5 s with a kube-proxy that syncs within 0.1 s; its default is 1 s.
	unfenced = 2 * time.Second
	// lostHandover is the longest outage of such a Vault if Raft transfers leadership to a pod that gets no votes:
	// 11 s plus the update of the Service. Only the vaultproof sidecar detects this case sooner.
	lostHandover = 14 * time.Second
)

// effective returns the budgets for a Vault with these traits on a cluster with this routing allowance: those from
// the file unchanged, and the others extended. longer lists the budgets from the file that exceed the extended ones.
func (b Budgets) effective(
	own Budgets, t target.Traits, routing time.Duration, selected []string,
) (_ Budgets, longer []string, remark string) {
	extended, _ := b.forVault(t, selected) // a check in the file may inherit its median from these
	extended = maps.Clone(extended)
	// With the sidecar's handover, the old pod forwards requests until the Service has switched.
	extended.addRoutingDelay(routing, !t.Fence)
	_, remark = b.forVault(t, own.omitFrom(selected))
	all := extended.with(own)
	for _, id := range slices.Sorted(slices.Values(selected)) {
		builtIn, actual := extended[id], all[id]
		if builtIn.P95 > 0 && actual.P95 > builtIn.P95 {
			longer = append(longer, fmt.Sprintf("%s %s instead of %s", id, actual.P95, builtIn.P95))
		}
		if builtIn.Median > 0 && actual.Median > builtIn.Median {
			longer = append(longer, fmt.Sprintf("%s median %s instead of %s", id, actual.Median, builtIn.Median))
		}
	}
	return all, longer, remark
}

// omitFrom returns the IDs that have no budget in b.
func (b Budgets) omitFrom(ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { _, given := b[id]; return given })
}

// forVault returns the budgets for a Vault with these traits, which may take longer to fail over than the hardened
// stack. Budgets without Election are not changed. remark describes the extension for the selected checks, its reason
// and how to avoid it; it is empty if no budget changes.
func (b Budgets) forVault(t target.Traits, selected []string) (_ Budgets, remark string) {
	var affected []string
	for _, id := range slices.Sorted(maps.Keys(b)) {
		if b[id].Election > 0 && slices.Contains(selected, id) {
			affected = append(affected, id)
		}
	}
	if len(affected) == 0 || t.Standalone {
		return b, ""
	}
	extended := maps.Clone(b)
	remarks := []string{
		extended.extendForElections(t, affected), extended.extendForHandover(t, affected), extended.extendForReadiness(t, affected),
	}
	if t.Multiplier() != t.PerformanceMultiplier {
		withDefault := t
		withDefault.PerformanceMultiplier = t.Multiplier()
		longer, _ := b.forVault(withDefault, selected)
		for id, budget := range extended {
			budget.Unsure = longer[id].P95 - budget.P95
			extended[id] = budget
		}
	}
	return extended, strings.Join(slices.DeleteFunc(remarks, func(s string) bool { return s == "" }), " ")
}

// extendForElections adds the time until a standby replaces a lost active pod: Raft's timers, or the TTL of the HA
// lock. It returns the remark for the affected checks.
func (b Budgets) extendForElections(t target.Traits, affected []string) string {
	var wait func(election time.Duration) time.Duration
	var why string
	switch lockTTL := t.Lock().Life; {
	case t.PerformanceMultiplier == 1:
		return ""
	case t.PerformanceMultiplier > 1:
		wait = func(election time.Duration) time.Duration { return time.Duration(t.PerformanceMultiplier) * election }
		why = fmt.Sprintf("Raft's performance_multiplier is %d (%s), which multiplies the time that pods wait before an election",
			t.PerformanceMultiplier, t.How[target.TraitMultiplier])
	case lockTTL > 0:
		wait = func(time.Duration) time.Duration { return lockTTL }
		why = fmt.Sprintf("the HA lock is stored in %s, where the lock of a dead pod lasts for up to %s", t.HAStorage, lockTTL)
	default:
		return fmt.Sprintf("The budgets of %s assume Raft's performance_multiplier 1, because this Vault's value is not known (%s). "+
			"A longer outage is inconclusive if it is within the budget for the default value, 5.",
			strings.Join(affected, ", "), t.Unknown[target.TraitMultiplier])
	}
	before := maps.Clone(b)
	for id, budget := range b {
		if budget.Election > 0 {
			budget.P95 += wait(budget.Election) - budget.Election
			b[id] = budget
		}
	}
	var changes []string
	for _, id := range affected {
		changes = append(changes, fmt.Sprintf("%s %s instead of %s", id, b[id].P95, before[id].P95))
	}
	return fmt.Sprintf("The outage budgets are extended for this Vault, because %s: %s. "+
		"For the shorter outages, use Raft with performance_multiplier = 1, as Vault's documentation recommends for production.",
		why, strings.Join(changes, ", "))
}

// extendForHandover adds the typical outage after a graceful step-down. It returns the remark for the affected checks.
func (b Budgets) extendForHandover(t target.Traits, affected []string) string {
	lock := t.Lock()
	longer := lock.Notice
	var worst time.Duration
	var why []string
	if lock.Notice > 0 {
		why = append(why, fmt.Sprintf("pods poll %s every %s for a released lock", t.HAStorage, lock.Notice))
	}
	if !t.Fence {
		longer += unfenced
		if lock.Life == 0 {
			worst = lostHandover
		}
		follows := "labels that only Vault updates"
		if t.ReadinessRoute {
			follows = "the readiness that the kubelet reports"
		}
		why = append(why, "the Service follows "+follows)
	}
	var changes []string
	for id, budget := range b {
		if budget.Election == 0 || budget.Median == 0 || longer == 0 {
			continue
		}
		before := budget
		budget.Median += longer
		budget.P95 = max(budget.P95, worst)
		b[id] = budget
		if !slices.Contains(affected, id) {
			continue
		}
		change := fmt.Sprintf("%s %s instead of %s", id, budget.Median, before.Median)
		if budget.P95 > before.P95 {
			change += fmt.Sprintf(" (at worst %s instead of %s, because Raft may transfer leadership to a pod that cannot win the election)",
				budget.P95, before.P95)
		}
		changes = append(changes, change)
	}
	if len(changes) == 0 {
		return ""
	}
	slices.Sort(changes)
	return fmt.Sprintf("The median budget for a graceful shutdown is extended, because %s: %s.",
		strings.Join(why, ", and "), strings.Join(changes, ", "))
}

// maxReadinessDelay is the default period of a probe. A slower probe is a choice that the budgets do not excuse.
const maxReadinessDelay = 10 * time.Second

// extendForReadiness adds the time until a new active pod passes a readiness probe that fails on standbys. It returns
// the remark for the affected checks.
func (b Budgets) extendForReadiness(t target.Traits, affected []string) string {
	delay := min(t.ReadinessDelay, maxReadinessDelay)
	affected = slices.DeleteFunc(slices.Clone(affected), func(id string) bool { return b[id].BeforeRouting })
	b.addRoutingDelay(delay, true)
	if delay == 0 || len(affected) == 0 {
		return ""
	}
	return fmt.Sprintf("Only the active pod is Ready, so each failover also waits up to %s for the readiness probe; "+
		"the budgets of %s include %s for that.", t.ReadinessDelay, strings.Join(affected, ", "), delay)
}

// jobStart is how long a CronJob may take from its scheduled time until its pod has unsealed Vault.
const jobStart = 15 * time.Second

// extendForUnsealer adds the interval of an unsealer that runs on a schedule. Otherwise the moment of a restart would decide
// the verdict. It returns the remark for the report.
func (b Budgets) extendForUnsealer(t target.Traits) string {
	var ids []string
	for _, id := range slices.Sorted(maps.Keys(b)) {
		if budget := b[id]; budget.Unseal {
			budget.P95 += t.UnsealEvery + jobStart
			b[id] = budget
			ids = append(ids, id)
		}
	}
	return fmt.Sprintf("A restarted pod can stay sealed for %s, because %s runs on a schedule; "+
		"the budget of %s includes that time. A sidecar or auto-unseal would shorten it to seconds.",
		t.UnsealEvery+jobStart, t.Unsealer, strings.Join(ids, ", "))
}
