package backup

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

var velero = schema.GroupVersion{Group: "velero.io", Version: "v1"}

// veleroSchedule has the fields of a Schedule that decide whether it copies Vault's data.
type veleroSchedule struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		Schedule string `json:"schedule"`
		Paused   bool   `json:"paused"`
		Template struct {
			IncludedNamespaces       []string                `json:"includedNamespaces"`
			ExcludedNamespaces       []string                `json:"excludedNamespaces"`
			IncludedResources        []string                `json:"includedResources"`
			ExcludedResources        []string                `json:"excludedResources"`
			LabelSelector            *metav1.LabelSelector   `json:"labelSelector"`
			OrLabelSelectors         []*metav1.LabelSelector `json:"orLabelSelectors"`
			SnapshotVolumes          *bool                   `json:"snapshotVolumes"`
			DefaultVolumesToFsBackup bool                    `json:"defaultVolumesToFsBackup"`
		} `json:"template"`
	} `json:"spec"`
}

type veleroBackup struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Status   struct {
		Phase               string      `json:"phase"`
		CompletionTimestamp metav1.Time `json:"completionTimestamp"`
	} `json:"status"`
}

// Velero finds the Velero Schedules that back up the volumes with Vault's data.
func (v Vault) Velero(ctx context.Context, client dynamic.Interface) (search Search) {
	if len(v.Claims) == 0 {
		return search
	}
	schedules, err := listVelero[veleroSchedule](ctx, client.Resource(velero.WithResource("schedules")), "Velero Schedules", "")
	if !apierrors.IsNotFound(err) {
		search.Unchecked("for Velero Schedules", err)
	}
	for _, schedule := range schedules {
		if !v.coveredBy(schedule) {
			continue
		}
		resource := client.Resource(velero.WithResource("backups")).Namespace(schedule.Metadata.Namespace)
		backups, err := listVelero[veleroBackup](ctx, resource, "Velero Backups", "velero.io/schedule-name")
		source := veleroSource(schedule, backups)
		if err != nil {
			source = Source{Name: source.Name, AgeUnknown: true}
			search.Unchecked("the Backups of "+source.Name, err)
		}
		search.Sources = append(search.Sources, source)
	}
	return search
}

func listVelero[T any](ctx context.Context, resource dynamic.ResourceInterface, what, selector string) (all []T, err error) {
	_, err = walk.List(ctx, what, resource.List, metav1.ListOptions{LabelSelector: selector}, func(object *unstructured.Unstructured) error {
		var one T
		object.SetManagedFields(nil)
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &one); err != nil {
			return fmt.Errorf("decoding %s %s: %w", object.GetKind(), object.GetName(), err)
		}
		all = append(all, one)
		return nil
	})
	return all, err
}

// coveredBy reports whether a Schedule selects Vault's pods and copies their volumes.
func (v Vault) coveredBy(schedule veleroSchedule) bool {
	template, pod := schedule.Spec.Template, v.Pods[0]
	selects := func(included, excluded []string, names ...string) bool {
		matches := func(pattern string) bool {
			return slices.ContainsFunc(names, func(name string) bool { ok, _ := path.Match(strings.ToLower(pattern), name); return ok })
		}
		return (len(included) == 0 || slices.ContainsFunc(included, matches)) && !slices.ContainsFunc(excluded, matches)
	}
	selectors := template.OrLabelSelectors
	if len(selectors) == 0 {
		selectors = []*metav1.LabelSelector{cmp.Or(template.LabelSelector, &metav1.LabelSelector{})}
	}
	labeled := slices.ContainsFunc(selectors, func(s *metav1.LabelSelector) bool {
		selector, err := metav1.LabelSelectorAsSelector(s)
		return err == nil && selector.Matches(labels.Set(pod.Labels))
	})
	copiesData := template.SnapshotVolumes == nil || *template.SnapshotVolumes || template.DefaultVolumesToFsBackup || pod.Annotations["backup.velero.io/backup-volumes"] != ""
	return labeled && copiesData && selects(template.IncludedNamespaces, template.ExcludedNamespaces, v.Namespace) &&
		selects(template.IncludedResources, template.ExcludedResources, "persistentvolumeclaims", "persistentvolumeclaim", "pvc")
}

func veleroSource(schedule veleroSchedule, backups []veleroBackup) Source {
	source := Source{
		Name:    "Velero Schedule " + schedule.Metadata.Namespace + "/" + schedule.Metadata.Name,
		Created: schedule.Metadata.CreationTimestamp.Time, Suspended: schedule.Spec.Paused,
	}
	slices.SortFunc(backups, func(a, b veleroBackup) int {
		return a.Metadata.CreationTimestamp.Compare(b.Metadata.CreationTimestamp.Time)
	})
	for _, backup := range backups {
		// Velero shortens a long name in the label, but not in the name of the Backup.
		name := backup.Metadata.Name
		if backup.Metadata.Labels["velero.io/schedule-name"] != schedule.Metadata.Name && name[:max(strings.LastIndexByte(name, '-'), 0)] != schedule.Metadata.Name {
			continue
		}
		outcome := fmt.Sprintf("its last Backup, %s, has the phase %s; see velero backup describe %s", name, backup.Status.Phase, name)
		ended := cmp.Or[time.Time](backup.Status.CompletionTimestamp.Time, backup.Metadata.CreationTimestamp.Time)
		switch backup.Status.Phase {
		case "Completed":
			source.Succeeded, source.Failure, source.Doubt = ended, "", ""
		case "PartiallyFailed": // the errors may concern other namespaces
			source.Succeeded, source.Failure, source.Doubt = ended, "", outcome
		case "Failed", "FailedValidation":
			source.Failure, source.Doubt = outcome, ""
		}
	}
	source.Overdue = source.overdueBy(schedule.Spec.Schedule, "")
	return source
}
