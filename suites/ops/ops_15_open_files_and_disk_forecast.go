package ops

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	podresource "k8s.io/component-helpers/resource"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

const (
	// nearlyFull is the usage at which a warning begins. It is higher for a node's disk, which the kubelet fills with
	// images up to 85%, and for memory, which Go's garbage collector uses up to its limit.
	nearlyFull, nearlyFullShared = 0.8, 0.9
	// nearlyEvicted is the usage of a limit that fails the check, because an eviction also deletes the audit log.
	nearlyEvicted = 0.85
	// growthNotice is how long before the projected date a warning begins.
	growthNotice = 30 * assess.Day
	// longestProjection keeps dates that mean nothing out of the report.
	longestProjection = 10 * 365 * assess.Day
)

// claimSizes returns the capacity in bytes of a pod's PVCs, by volume name. It omits those that cannot be read, whose
// volumes then count as Vault's own.
func claimSizes(ctx context.Context, t *target.Target, pod *corev1.Pod) map[string]int64 {
	sizes := map[string]int64{}
	for _, v := range pod.Spec.Volumes {
		if v.PersistentVolumeClaim == nil {
			continue
		}
		if claim, err := t.Client.CoreV1().PersistentVolumeClaims(pod.Namespace).Get(ctx, v.PersistentVolumeClaim.ClaimName, metav1.GetOptions{}); err == nil {
			sizes[v.Name] = claim.Status.Capacity.Storage().Value()
		}
	}
	return sizes
}

// forecast returns the capacities of one pod, with a warning for each that runs out soon.
func (r resourceUsage) forecast(pod *corev1.Pod, container string, claims map[string]int64, now time.Time) (result assess.Result) {
	mounts := map[string]string{} // by folder
	for _, d := range r.disks {
		mounts[d.folder] = d.at
	}
	for i, d := range r.disks {
		if slices.ContainsFunc(r.disks[:i], func(other disk) bool { return other.at == d.at }) {
			continue
		}
		logs := slices.DeleteFunc(slices.Clone(r.logs), func(log auditLog) bool { return mounts[path.Dir(log.path)] != d.at })
		limits := podresource.PodLimits(pod, podresource.PodResourcesOptions{})
		d.podLimit = limits.StorageEphemeral().Value()
		volume := target.VolumeAt(pod.Spec, container, d.folder)
		result.Add(d.forecast(fmt.Sprintf("%s in pod %s", d.at, pod.Name), volume, claims, logs, now))
	}
	if r.files > 0 && r.open > 0 {
		row := capacityRow("open files", "pod "+pod.Name, r.open, r.files, fmt.Sprintf("%d of %d", r.open, r.files))
		if result.Row(row); *row.Used >= nearlyFull {
			result.Warn("Vault in pod %s has %s files open, and accepts no connection at the limit: raise the limit, or find the client that does not close its connections", pod.Name, row.Detail)
		}
	}
	if limit := memoryLimit(pod, container); limit != nil && r.memory > 0 {
		row := capacityRow("memory", "pod "+pod.Name, r.memory, limit.Value(), fmt.Sprintf("%d MiB of a limit of %s", r.memory>>20, limit))
		if result.Row(row); *row.Used >= nearlyFullShared {
			result.Warn("Vault in pod %s uses %s, and is OOM-killed at the limit: raise resources.limits.memory", pod.Name, row.Detail)
		}
	}
	return result
}

// forecast evaluates one file system. volume is nil if the file system is not a pod volume.
func (d disk) forecast(name string, volume *corev1.Volume, claims map[string]int64, logs []auditLog, now time.Time) (result assess.Result) {
	reported, threshold, note := d.full(), nearlyFull, ""
	if d.shared(volume, claims) {
		threshold, note = nearlyFullShared, ", on a disk that is shared with the node or other volumes"
	}
	if d.inodes > 0 {
		row := capacityRow("inodes", name, d.inodes-d.freeInodes, d.inodes, fmt.Sprintf("%d of %d free%s", d.freeInodes, d.inodes, note))
		if result.Row(row); *row.Used >= threshold {
			result.FailIf(noInodes.Of(d.at), d.freeInodes == 0, "%s has used %.0f%% of its inodes (%s), and Vault cannot create a file without one: delete files, or expand the volume", name, 100**row.Used, row.Detail)
		}
	}
	// df does not show the limits at which the kubelet evicts the pod.
	limit, setting := d.podLimit, "the pod's ephemeral-storage limit"
	if volume != nil && (volume.EmptyDir == nil || volume.EmptyDir.Medium != corev1.StorageMediumDefault) {
		limit = 0
	}
	if volume != nil && volume.EmptyDir != nil && volume.EmptyDir.SizeLimit != nil && (limit == 0 || volume.EmptyDir.SizeLimit.Value() < limit) {
		limit, setting = volume.EmptyDir.SizeLimit.Value(), "its emptyDir's sizeLimit"
	}
	var used int64
	for _, log := range logs {
		used += log.withRotated
	}
	if volume != nil { // a directory of the image has files that do not count
		used = max(used, d.logDirectory)
	}
	limited := limit > 0 && used > 0 && limit-used <= d.free
	if limited {
		d.used, d.free, threshold = used, max(limit-used, 0), nearlyFull
		note = fmt.Sprintf(" below %s of %s", setting, resource.NewQuantity(limit, resource.BinarySI))
	}
	row := capacityRow("volume", name, d.used, d.used+d.free, fmt.Sprintf("%d MiB free%s", d.free>>20, note))
	var rate float64
	for _, log := range logs {
		rate += log.growth(d.used+d.free, now)
	}
	if rate > 0 && float64(d.free)/rate < longestProjection.Seconds() {
		row.At = now.Add(time.Duration(float64(d.free) / rate * float64(time.Second)))
		row.Detail += fmt.Sprintf(", and the audit log grows by %.1f MiB a day without rotation", rate*assess.Day.Seconds()/(1<<20))
	}
	result.Row(row)
	fix := "expand the volume"
	if len(logs) > 0 {
		fix = "rotate " + logs[0].path + ", or " + fix
	}
	switch {
	case reported: // already reported as a failure
	case *row.Used >= threshold:
		cause := nearEviction.Of(d.at)
		if !limited {
			cause.Fix = "Expand the volume, or delete or rotate the files that fill it."
		}
		result.FailIf(cause, limited && *row.Used >= nearlyEvicted, "%s is %.0f%% full (%s), and Vault stops when it is full: %s", name, 100**row.Used, row.Detail, fix)
	case !row.At.IsZero() && row.At.Sub(now) < growthNotice:
		result.Warn("%s will be full around %s (%s): %s", name, assess.When(row.At, now), row.Detail, fix)
	}
	return result
}

// shared reports whether df shows more than the volume, as it does for local-path volumes and NFS.
func (d disk) shared(volume *corev1.Volume, claims map[string]int64) bool {
	switch {
	case volume == nil:
		return d.at == "/"
	case volume.EmptyDir != nil:
		return volume.EmptyDir.Medium == corev1.StorageMediumDefault
	}
	return volume.HostPath != nil || claims[volume.Name] > 0 && d.size > 2*claims[volume.Name]
}

// growth returns the bytes per second that a file has gained since its first record. It is 0 if the file may be
// rotated: it has rotated copies, or it is too young for a daily rotation and still small.
func (l auditLog) growth(capacity int64, now time.Time) float64 {
	age := now.Sub(l.since)
	if l.since.IsZero() || l.withRotated > l.size || age < time.Minute || age < 25*time.Hour && l.size < capacity/4 {
		return 0
	}
	return float64(l.size) / age.Seconds()
}

func capacityRow(kind, name string, used, limit int64, detail string) report.Expiry {
	return report.Expiry{Kind: kind, Name: name, Used: new(min(float64(used)/float64(max(limit, 1)), 1)), Detail: detail}
}
