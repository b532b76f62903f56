package rehearse

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

const (
	// nodeReserve stays free on each node. It exceeds the eviction thresholds of the kubelet and of managed clusters.
	nodeReserve = 768 << 20
	// baseGrowth is the memory that an empty Vault additionally uses after it is unsealed.
	baseGrowth = 128 << 20
	// restoreFactor is the peak memory of a restore as a multiple of the snapshot's size.
	restoreFactor = 3
)

var memAvailable = regexp.MustCompile(`(?m)^MemAvailable:\s+(\d+) kB$`)

// checkMemory refuses a restore that could exhaust the memory of a node. Requests cannot prevent that: a Vault
// without requests is invisible to the scheduler, and is evicted or killed before its copy.
func checkMemory(pods []corev1.Pod, snapshot int64, meminfo func(*corev1.Pod) (string, error)) error {
	onNode := countByNode(pods)
	for i, pod := range pods {
		text, err := meminfo(&pods[i])
		if err != nil {
			return err
		}
		available, err := availableMemory(text)
		if err != nil {
			return fmt.Errorf("%w: reading the free memory of node %s: %w", ErrCluster, pod.Spec.NodeName, err)
		}
		count := onNode[pod.Spec.NodeName]
		if required := nodeReserve + count*(baseGrowth+restoreFactor*snapshot); available < required {
			return fmt.Errorf("%w: node %s has %s of free memory, but restoring a snapshot of %s into %d of the copy's pods there requires %s. Nothing was restored, because the node could evict Vault: free up memory, or add a node that Vault's pods may run on",
				ErrCluster, pod.Spec.NodeName, bounded.Size(available), bounded.Size(snapshot), count, bounded.Size(required))
		}
	}
	return nil
}

func countByNode(pods []corev1.Pod) map[string]int64 {
	onNode := map[string]int64{}
	for _, pod := range pods {
		onNode[pod.Spec.NodeName]++
	}
	return onNode
}

func availableMemory(meminfo string) (int64, error) {
	found := memAvailable.FindStringSubmatch(meminfo)
	if found == nil {
		return 0, errors.New("/proc/meminfo has no MemAvailable")
	}
	kibibytes, err := strconv.ParseInt(found[1], 10, 64)
	return kibibytes << 10, err
}
