package report

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// vaultRuns are the runs of one Vault, oldest first.
type vaultRuns []*Report

// vaultsOf groups runs, which are sorted by time. A context is no identity: older reports and pods have none, and two
// users can name one cluster differently. Neither is an address: pods in many clusters reach their API server at
// https://10.96.0.1:443. The nodes therefore decide between the runs that have the same cluster and namespace.
func vaultsOf(runs []*Report) (vaults []vaultRuns) {
	var lineages []vaultRuns
	var withoutNodes []*Report
	for _, r := range runs {
		i := slices.IndexFunc(lineages, func(l vaultRuns) bool {
			return l.last().sameLocation(r) && slices.ContainsFunc(l, r.sharesNode)
		})
		switch {
		case len(r.Target.Nodes) == 0:
			withoutNodes = append(withoutNodes, r)
		case i < 0:
			lineages = append(lineages, vaultRuns{r})
		default:
			lineages[i] = append(lineages[i], r)
		}
	}
	for _, l := range lineages {
		if i := slices.IndexFunc(vaults, l.continues); i >= 0 {
			vaults[i] = append(vaults[i], l...)
		} else {
			vaults = append(vaults, l)
		}
	}
	// Those that name their Vault come first, so that the others can join it.
	slices.SortStableFunc(withoutNodes, func(a, b *Report) int { return trueFirst(a.located(), b.located()) })
	for _, r := range withoutNodes {
		if i := r.closestVault(vaults); i >= 0 {
			vaults[i] = append(vaults[i], r)
		} else {
			vaults = append(vaults, vaultRuns{r})
		}
	}
	for _, v := range vaults {
		slices.SortStableFunc(v, byStart)
	}
	return vaults
}

// continues reports whether v has the runs of an earlier Vault after all of its nodes were replaced.
func (v vaultRuns) continues(earlier vaultRuns) bool {
	before, after := earlier.last(), v[0]
	return before.sameLocation(after) && before.Started.Before(after.Started) && before.folder() == after.folder() &&
		matches(before.Target.Context, after.Target.Context)
}

// closestVault returns the index of the Vault of a run that lists no nodes, or -1 if its report does not single one out.
func (r *Report) closestVault(vaults []vaultRuns) int {
	cluster, namespace := r.location()
	candidates := map[int]vaultRuns{}
	for i, v := range vaults {
		itsCluster, itsNamespace := v[0].location()
		// A gate without a cluster has tested manifests, whereas any other run has failed to find its Vault.
		if v[0].sameLocation(r) || (r.Upgrade == nil || r.Profile == drillProfile) && matches(cluster, itsCluster) && matches(namespace, itsNamespace) {
			candidates[i] = v
		}
	}
	for _, related := range []func(*Report) bool{
		func(other *Report) bool { return r.Target.Context != "" && other.Target.Context == r.Target.Context },
		func(other *Report) bool { return other.folder() == r.folder() },
		func(other *Report) bool { return len(other.Target.Nodes) == 0 && other.sameLocation(r) },
	} {
		narrowed := maps.Clone(candidates)
		maps.DeleteFunc(narrowed, func(_ int, v vaultRuns) bool { return !slices.ContainsFunc(v, related) })
		if len(narrowed) > 0 {
			candidates = narrowed
		}
	}
	if len(candidates) != 1 {
		return -1
	}
	return slices.Collect(maps.Keys(candidates))[0]
}

func (v vaultRuns) last() *Report { return v[len(v)-1] }

// name returns the latest context, or else the cluster, and the namespace. details has what else identifies the Vault.
func (v vaultRuns) name(root string) (name, details string) {
	var context, cluster, namespace string
	for _, r := range v {
		itsCluster, itsNamespace := r.location()
		context, cluster, namespace = cmp.Or(r.Target.Context, context), cmp.Or(itsCluster, cluster), cmp.Or(itsNamespace, namespace)
	}
	name = strings.Join(nonEmpty(cmp.Or(context, cluster, "unknown cluster"), namespace), " / ")
	var parts []string
	if context != "" && context != cluster {
		parts = append(parts, cluster)
	}
	if folder, err := filepath.Rel(root, v.last().folder()); err == nil && folder != "." {
		parts = append(parts, "in "+folder)
	}
	return name, strings.Join(nonEmpty(parts...), " · ")
}

// folder is the directory that contains the directory of the run.
func (r *Report) folder() string { return filepath.Dir(r.dir) }

func (r *Report) sharesNode(other *Report) bool {
	return slices.ContainsFunc(r.Target.Nodes, func(n Node) bool {
		return slices.ContainsFunc(other.Target.Nodes, func(m Node) bool { return m.Name == n.Name })
	})
}

// SameSeries reports whether two runs tested the same Vault with the same profile. A run that failed before it found
// the Vault matches any Vault, unless its trend names one.
func (r *Report) SameSeries(other *Report) bool {
	cluster, namespace := r.location()
	otherCluster, otherNamespace := other.location()
	return r.Profile == other.Profile && matches(cluster, otherCluster) && matches(namespace, otherNamespace)
}

// matches treats an empty name as unknown.
func matches(a, b string) bool { return a == b || a == "" || b == "" }

func (r *Report) sameLocation(other *Report) bool {
	cluster, namespace := r.location()
	otherCluster, otherNamespace := other.location()
	return cluster == otherCluster && namespace == otherNamespace
}

func (r *Report) located() bool {
	cluster, namespace := r.location()
	return cluster != "" && namespace != ""
}

func (r *Report) location() (cluster, namespace string) {
	if r.Trend != nil {
		return cmp.Or(r.Trend.Cluster, r.Target.Cluster), cmp.Or(r.Trend.Namespace, r.Target.Namespace)
	}
	return r.Target.Cluster, r.Target.Namespace
}
