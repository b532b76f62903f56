package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// nodeReserve stays free on each node. It exceeds the eviction thresholds of the kubelet and of managed clusters.
	nodeReserve = 768 << 20
	// baseGrowth is the memory that an empty Vault additionally uses after it is unsealed.
	baseGrowth = 128 << 20
	// restoreFactor is the peak memory of a restore as a multiple of the snapshot's size.
	restoreFactor = 3

	// diskFactor estimates the peak disk use of a restore as a multiple of the data's size. Vault unpacks the snapshot
	// into a temporary file, and then writes a database whose pages are partly empty.
	diskFactor = 5
	// diskReserve stays free on a node that has less space than the kubelet's default thresholds require.
	diskReserve = 512 << 20
	// volumeAllowance is the room in a volume for audit logs and for the writes of tests.
	volumeAllowance = 2 << 30
	// assumedDataSize replaces a size that cannot be measured.
	assumedDataSize = 8 << 30
)

// dataSize returns the size of the data that the copies will hold. Their volumes are created before the snapshot is
// taken, so it measures the data directory of the active pod.
func (r *session) dataSize(ctx context.Context, t *target.Target) int64 {
	size, err := measureData(ctx, t, r.original.pod.Name)
	if err != nil {
		size = assumedDataSize
		slog.Warn("cannot measure Vault's data to limit the copies' volumes", "assumed", bounded.Size(size), "reason", err.Error())
	}
	if r.backup != nil {
		return max(size, r.backup.snapshot.Size())
	}
	return size
}

func measureData(ctx context.Context, t *target.Target, pod string) (int64, error) {
	dir, err := t.DataDirectory(ctx)
	if err != nil {
		return 0, err
	}
	// With Raft, the volume can also hold audit files, which the copies do not get. du fails for an unreadable
	// lost+found, but still prints the total.
	const script = `cd "$1" || exit; data=.; [ -f vault.db ] && data="vault.db raft"; du -skcH $data 2> /dev/null | tail -n 1`
	args := []string{"sh", "-c", script, "sh", dir}
	out, err := t.ExecOutput(ctx, pod, args...)
	if err != nil {
		return 0, err
	}
	var kibibytes int64
	if _, err := fmt.Sscan(out, &kibibytes); err != nil {
		return 0, fmt.Errorf("du reported no size for %q: %w", dir, err)
	}
	return kibibytes << 10, nil
}

// limitVolumes makes the kubelet evict a copy that keeps writing, even after vaultproof was killed.
func limitVolumes(spec *corev1.PodSpec, dataSize int64) {
	for i, v := range spec.Volumes {
		if isOnDisk(v) && (v.EmptyDir.SizeLimit == nil || v.EmptyDir.SizeLimit.IsZero()) {
			limit := resource.NewQuantity(volumeAllowance+diskFactor*dataSize, resource.BinarySI)
			spec.Volumes[i].EmptyDir = &corev1.EmptyDirVolumeSource{SizeLimit: limit}
		}
	}
}

func isOnDisk(v corev1.Volume) bool {
	return v.EmptyDir != nil && v.EmptyDir.Medium == corev1.StorageMediumDefault
}

// nodeDiskPath returns a directory of a pod's first container that is on the disk of its node.
func nodeDiskPath(spec corev1.PodSpec) string {
	for _, v := range spec.Volumes {
		for _, mount := range spec.Containers[0].VolumeMounts {
			if isOnDisk(v) && mount.Name == v.Name {
				return mount.MountPath
			}
		}
	}
	return "/"
}

// podCommand runs a command in a pod and returns its output.
type podCommand func(ctx context.Context, pod *corev1.Pod, args ...string) (string, error)

// nodeResource is a resource that a restore uses on the nodes of a copy.
type nodeResource struct {
	name    string
	command func(corev1.PodSpec) []string
	// parse reads the command's output. reserve is how many of the available bytes must stay free.
	parse func(output string) (available, reserve int64, err error)
	// A pod uses base bytes, and factor times the snapshot's size.
	base, factor int64
}

var (
	// Requests cannot protect the memory of a node: a Vault without requests is invisible to the scheduler, and is
	// evicted or killed before its copy.
	nodeMemory = nodeResource{
		name: "memory", parse: parseMeminfo, base: baseGrowth, factor: restoreFactor,
		command: func(corev1.PodSpec) []string { return []string{"cat", "/proc/meminfo"} },
	}
	nodeDisk = nodeResource{
		name: "disk space", parse: parseDF, factor: diskFactor,
		command: func(spec corev1.PodSpec) []string { return []string{"df", "-Pk", nodeDiskPath(spec)} },
	}
)

// check refuses a restore that could exhaust the resource on a node.
func (r nodeResource) check(ctx context.Context, pods []corev1.Pod, snapshot int64, run podCommand) error {
	onNode := map[string]int64{}
	for _, pod := range pods {
		onNode[pod.Spec.NodeName]++
	}
	for i, pod := range pods {
		output, err := run(ctx, &pods[i], r.command(pod.Spec)...)
		if err != nil {
			return err
		}
		node := pod.Spec.NodeName
		available, reserve, err := r.parse(output)
		if err != nil {
			return fmt.Errorf("%w: reading the free %s of node %s: %w", ErrCluster, r.name, node, err)
		}
		if required := reserve + onNode[node]*(r.base+r.factor*snapshot); available < required {
			return fmt.Errorf("%w: node %s has %s of free %s, but restoring a snapshot of %s into %d of the copy's "+
				"pods there requires %s. Nothing was restored, because the node could evict Vault: free up %[4]s, "+
				"or add a node that Vault's pods may run on",
				ErrCluster, node, bounded.Size(available), r.name,
				bounded.Size(snapshot), onNode[node], bounded.Size(required))
		}
	}
	return nil
}

var memAvailable = regexp.MustCompile(`(?m)^MemAvailable:\s+(\d+) kB$`)

func parseMeminfo(meminfo string) (available, reserve int64, err error) {
	found := memAvailable.FindStringSubmatch(meminfo)
	if found == nil {
		return 0, 0, errors.New("/proc/meminfo has no MemAvailable")
	}
	kibibytes, err := strconv.ParseInt(found[1], 10, 64)
	return kibibytes << 10, nodeReserve, err
}

// evictionThreshold returns the next of the kubelet's default thresholds, those for imagefs and nodefs. A node that
// has admitted the copy with less space than a threshold does not use that one.
func evictionThreshold(capacity, available int64) int64 {
	for _, percent := range []int64{15, 10} {
		if threshold := capacity / 100 * percent; available > threshold {
			return max(threshold, diskReserve)
		}
	}
	return diskReserve
}

var dfColumns = regexp.MustCompile(`\s(\d+)\s+\d+\s+(\d+)\s+\d+%`)

func parseDF(df string) (available, reserve int64, err error) {
	found := dfColumns.FindStringSubmatch(df)
	if found == nil {
		return 0, 0, errors.New("df reported no file system")
	}
	capacity, capacityErr := strconv.ParseInt(found[1], 10, 64)
	available, availableErr := strconv.ParseInt(found[2], 10, 64)
	return available << 10, evictionThreshold(capacity<<10, available<<10), errors.Join(capacityErr, availableErr)
}
