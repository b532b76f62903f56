package backup

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

var (
	podVolumeBackups = velero.WithResource("podvolumebackups")
	dataUploads      = schema.GroupVersionResource{Group: velero.Group, Version: "v2alpha1", Resource: "datauploads"}
)

// copyState describes whether a Velero Backup copied the volumes that hold Vault's data.
type copyState int

const (
	notCopied copyState = iota
	copyFailed
	possiblyCopied
	copied
)

type volumeCopy struct {
	state copyState
	// caveat is the limit of the evidence. It may be empty.
	caveat string
}

// volumeBackup is a PodVolumeBackup, which has Pod and Volume, or a DataUpload, which has the other fields.
type volumeBackup struct {
	Spec struct {
		Pod             corev1.ObjectReference `json:"pod"`
		Volume          string                 `json:"volume"`
		SourceNamespace string                 `json:"sourceNamespace"`
		SourcePVC       string                 `json:"sourcePVC"`
	} `json:"spec"`
	Status struct {
		Phase string `json:"phase"`
	} `json:"status"`
}

// copyIn determines whether a Backup copied Vault's data. Its phase does not show that: Velero skips a volume for which
// it has no snapshot provider, and completes the Backup. One volume is enough, because each has all of Vault's data.
func (v Vault) copyIn(ctx context.Context, search *Search, client dynamic.Interface, schedule veleroSchedule, backup veleroBackup) (volumeCopy, error) {
	resources := []schema.GroupVersionResource{podVolumeBackups}
	if backup.Spec.SnapshotMoveData {
		resources = append(resources, dataUploads)
	}
	var result volumeCopy
	for _, resource := range resources {
		all, err := listVelero[volumeBackup](ctx, search, client.Resource(resource).Namespace(backup.Metadata.Namespace), "Velero "+resource.Resource, "velero.io/backup-uid="+string(backup.Metadata.UID))
		if err != nil {
			return result, err
		}
		for _, volume := range all {
			if !v.holdsData(volume) {
				continue
			}
			if volume.Status.Phase == phaseCompleted {
				return volumeCopy{state: copied}, nil
			}
			result.state = copyFailed
		}
	}
	if result.state == copyFailed || !v.requestsVolumes(schedule) {
		return result, nil
	}
	return v.snapshotIn(schedule, backup), nil
}

func (v Vault) holdsData(backup volumeBackup) bool {
	spec := backup.Spec
	if spec.SourcePVC != "" {
		return spec.SourceNamespace == v.Namespace && slices.Contains(v.Claims, spec.SourcePVC)
	}
	return spec.Pod.Namespace == v.Namespace && slices.ContainsFunc(v.Pods, func(pod corev1.Pod) bool {
		volume := podspec.VolumeNamed(pod.Spec, spec.Volume)
		return pod.Name == spec.Pod.Name && mountsClaim([]corev1.Volume{volume}, v.Claims)
	})
}

// snapshotIn evaluates the snapshots of a Backup. Kubernetes has only their number; Velero keeps the list of volumes in
// its object store.
func (v Vault) snapshotIn(schedule veleroSchedule, backup veleroBackup) volumeCopy {
	status := backup.Status
	attempted, completed := status.SnapshotsAttempted+status.CSISnapshotsAttempted, status.SnapshotsCompleted+status.CSISnapshotsCompleted
	if status.Phase == phaseCompleted { // a failed snapshot would have changed the phase
		completed = max(completed, attempted)
	}
	caveat := fmt.Sprintf("has the phase %s and %d of %d volume snapshots, but does not record whether Vault's volumes are among them", status.Phase, completed, attempted)
	switch {
	case attempted == 0:
		return volumeCopy{state: notCopied}
	case completed == 0:
		return volumeCopy{state: copyFailed}
	case completed < max(attempted, len(v.Claims)):
		return volumeCopy{possiblyCopied, caveat}
	case status.Phase == phaseCompleted && slices.Equal(schedule.Spec.Template.IncludedNamespaces, []string{v.Namespace}):
		return volumeCopy{state: copied}
	}
	return volumeCopy{copied, caveat}
}
