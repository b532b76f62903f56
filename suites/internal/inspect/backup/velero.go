package backup

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var velero = schema.GroupVersion{Group: "velero.io", Version: "v1"}

const (
	phaseCompleted       = "Completed"
	phasePartiallyFailed = "PartiallyFailed"
	// maxBackups limits the Backups of one Schedule whose volumes are examined, because each takes a request.
	maxBackups = 10
)

// veleroSchedule has the fields of a Schedule that decide whether it copies Vault's data.
type veleroSchedule struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		Schedule string `json:"schedule"`
		Paused   bool   `json:"paused"`
		Template struct {
			IncludedNamespaces               []string                `json:"includedNamespaces"`
			ExcludedNamespaces               []string                `json:"excludedNamespaces"`
			IncludedResources                []string                `json:"includedResources"`
			ExcludedResources                []string                `json:"excludedResources"`
			IncludedNamespaceScopedResources []string                `json:"includedNamespaceScopedResources"`
			ExcludedNamespaceScopedResources []string                `json:"excludedNamespaceScopedResources"`
			LabelSelector                    *metav1.LabelSelector   `json:"labelSelector"`
			OrLabelSelectors                 []*metav1.LabelSelector `json:"orLabelSelectors"`
			SnapshotVolumes                  *bool                   `json:"snapshotVolumes"`
			DefaultVolumesToFsBackup         bool                    `json:"defaultVolumesToFsBackup"`
		} `json:"template"`
	} `json:"spec"`
}

type veleroBackup struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		SnapshotMoveData bool `json:"snapshotMoveData"`
	} `json:"spec"`
	Status struct {
		Phase                 string      `json:"phase"`
		CompletionTimestamp   metav1.Time `json:"completionTimestamp"`
		SnapshotsAttempted    int         `json:"volumeSnapshotsAttempted"`
		SnapshotsCompleted    int         `json:"volumeSnapshotsCompleted"`
		CSISnapshotsAttempted int         `json:"csiVolumeSnapshotsAttempted"`
		CSISnapshotsCompleted int         `json:"csiVolumeSnapshotsCompleted"`
	} `json:"status"`
}

// Velero finds the Velero Schedules that back up the volumes with Vault's data.
func (v Vault) Velero(ctx context.Context, api discovery.DiscoveryInterface, client dynamic.Interface) (search Search) {
	if len(v.Claims) == 0 {
		return search
	}
	// RBAC denies a request for a group that is not installed, but discovery needs no permission.
	groups, err := discovery.ToDiscoveryInterfaceWithContext(api).ServerGroupsWithContext(ctx)
	search.Unchecked("whether Velero is installed", err)
	if err == nil && !slices.ContainsFunc(groups.Groups, func(g metav1.APIGroup) bool { return g.Name == velero.Group }) {
		return search
	}
	schedules, err := listVelero[veleroSchedule](ctx, &search, client.Resource(velero.WithResource("schedules")), "Velero Schedules", "")
	search.Unchecked("for Velero Schedules", err)
	for _, schedule := range schedules {
		if v.selectedBy(schedule) {
			v.addSchedule(ctx, &search, client, schedule)
		}
	}
	return search
}

// listVelero decodes the objects of a resource. A resource that is not installed has none.
func listVelero[T any](ctx context.Context, search *Search, resource dynamic.ResourceInterface, what, selector string) (all []T, err error) {
	coverage, err := walk.List(ctx, what, resource.List, metav1.ListOptions{LabelSelector: selector}, func(object *unstructured.Unstructured) error {
		var one T
		object.SetManagedFields(nil)
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &one); err != nil {
			return fmt.Errorf("decoding %s %s: %w", object.GetKind(), object.GetName(), err)
		}
		all = append(all, one)
		return nil
	})
	search.Cover(coverage)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return all, err
}

// selectedBy reports whether a Schedule selects Vault's pods.
func (v Vault) selectedBy(schedule veleroSchedule) bool {
	template := schedule.Spec.Template
	selectors := template.OrLabelSelectors
	if len(selectors) == 0 {
		selectors = []*metav1.LabelSelector{cmp.Or(template.LabelSelector, &metav1.LabelSelector{})}
	}
	return includes(template.IncludedNamespaces, template.ExcludedNamespaces, v.Namespace) && slices.ContainsFunc(selectors, func(s *metav1.LabelSelector) bool {
		return slices.ContainsFunc(v.Pods, func(pod corev1.Pod) bool { return kube.SelectorMatches(s, pod.Labels) })
	})
}

// requestsVolumes reports whether a Schedule is configured to copy Vault's volumes. Only a Backup shows whether it does.
func (v Vault) requestsVolumes(schedule veleroSchedule) bool {
	t := schedule.Spec.Template
	copies := t.SnapshotVolumes == nil || *t.SnapshotVolumes || t.DefaultVolumesToFsBackup || v.Pods[0].Annotations["backup.velero.io/backup-volumes"] != ""
	return copies && includes(slices.Concat(t.IncludedResources, t.IncludedNamespaceScopedResources), slices.Concat(t.ExcludedResources, t.ExcludedNamespaceScopedResources),
		"persistentvolumeclaims", "persistentvolumeclaim", "pvc")
}

// includes applies Velero's include and exclude patterns to something with the given names.
func includes(included, excluded []string, names ...string) bool {
	matches := func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool { ok, _ := path.Match(strings.ToLower(pattern), name); return ok })
	}
	return (len(included) == 0 || slices.ContainsFunc(included, matches)) && !slices.ContainsFunc(excluded, matches)
}

// addSchedule searches the Backups of a Schedule, newest first, for one that copied Vault's data.
func (v Vault) addSchedule(ctx context.Context, search *Search, client dynamic.Interface, schedule veleroSchedule) {
	source := Source{
		Name:    "Velero Schedule " + schedule.Metadata.Namespace + "/" + schedule.Metadata.Name,
		Created: schedule.Metadata.CreationTimestamp.Time, Suspended: schedule.Spec.Paused, CopiesStorage: true,
	}
	backups, err := finishedBackups(ctx, search, client, schedule)
	// attempted means that a Backup tried to copy Vault's data, and skipped that one completed without trying.
	var attempted, skipped bool
	examined := 0
	for i, backup := range backups {
		if examined >= maxBackups || !source.Succeeded.IsZero() {
			break
		}
		problem := ""
		if phase := backup.Status.Phase; phase != phaseCompleted && phase != phasePartiallyFailed {
			problem = "has the phase " + phase
		} else {
			var data volumeCopy
			data, err = v.copyIn(ctx, search, client, schedule, backup)
			if err != nil {
				break
			}
			examined++
			if data.state == notCopied {
				skipped = true
			} else {
				attempted = true
			}
			switch data.state {
			case notCopied, copyFailed:
				problem = "has no completed snapshot or file system backup of Vault's volume"
			case copied, possiblyCopied:
				source.Succeeded = cmp.Or[time.Time](backup.Status.CompletionTimestamp.Time, backup.Metadata.CreationTimestamp.Time)
				source.AgeUnknown = data.state == possiblyCopied
				if data.caveat != "" {
					source.Caveat = backup.describe("its newest copy", data.caveat)
				}
			}
		}
		if i == 0 && problem != "" {
			source.Failure = backup.describe("its last Backup", problem)
		}
	}
	search.Unchecked("the Backups of "+source.Name, err)
	switch {
	case attempted:
	case skipped || !v.requestsVolumes(schedule):
		// Many Schedules are only meant to save manifests, so this is not a failing backup.
		if err == nil {
			search.Unrecognized = append(search.Unrecognized, source.Name+" selects Vault's pods, but copies none of their data volumes: configure volume snapshots or file system backup")
		}
		return
	}
	if err == nil {
		source.Overdue = source.overdueBy(schedule.Spec.Schedule, "")
	}
	if err != nil || source.AgeUnknown { // Succeeded must be the time of a proven backup
		source.Succeeded, source.AgeUnknown = time.Time{}, true
	}
	search.Sources = append(search.Sources, source)
}

// finishedBackups returns the Backups of a Schedule that have a result, newest first.
func finishedBackups(ctx context.Context, search *Search, client dynamic.Interface, schedule veleroSchedule) ([]veleroBackup, error) {
	const label = "velero.io/schedule-name"
	backups, err := listVelero[veleroBackup](ctx, search, client.Resource(velero.WithResource("backups")).Namespace(schedule.Metadata.Namespace), "Velero Backups", label)
	if err != nil {
		return nil, err
	}
	backups = slices.DeleteFunc(backups, func(backup veleroBackup) bool {
		// Velero shortens a long name in the label, but not in the name of the Backup.
		name := backup.Metadata.Name
		owned := backup.Metadata.Labels[label] == schedule.Metadata.Name || name[:max(strings.LastIndexByte(name, '-'), 0)] == schedule.Metadata.Name
		return !owned || !slices.Contains([]string{phaseCompleted, phasePartiallyFailed, "Failed", "FailedValidation"}, backup.Status.Phase)
	})
	slices.SortFunc(backups, func(a, b veleroBackup) int {
		return b.Metadata.CreationTimestamp.Compare(a.Metadata.CreationTimestamp.Time)
	})
	return backups, nil
}

func (b veleroBackup) describe(subject, problem string) string {
	return fmt.Sprintf("%s, %s, %s; see velero backup describe --details %[2]s", subject, b.Metadata.Name, problem)
}
