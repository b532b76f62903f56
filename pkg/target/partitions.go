package target

import (
	"cmp"
	"slices"
)

// detectPartitions determines whether the pods can be partitioned from each other. Chaos Mesh requires a pod to have
// its own network namespace, and supports only IPv4.
func detectPartitions(to *Traits, e evidence) {
	switch {
	case e.template.Spec.HostNetwork:
		to.NoPartition = "its pods use hostNetwork, so a partition would cut off their nodes and everything that runs on them"
	case slices.Contains(to.IPFamilies, "IPv6"):
		to.NoPartition = "its pods have IPv6 addresses, and Chaos Mesh can only partition IPv4"
	}
	to.setSource(TraitPartitions, "%s", cmp.Or(to.NoPartition, "its pods have their own network namespaces and IPv4 addresses"))
}
