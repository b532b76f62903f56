package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// snapshotAnnotation is the annotation with the path of the snapshot from before the upgrade.
const snapshotAnnotation = "vaultproof.dev/upgrade-snapshot"

// set is Vault's StatefulSet during an upgrade.
type set struct {
	t *target.Target
	// uid is that of the StatefulSet when it was read, and startedOn the one that an earlier attempt recorded.
	uid, startedOn types.UID
	// strategy is the original update strategy. image is the template's image when it was read.
	strategy appsv1.StatefulSetUpdateStrategy
	image    string
	next     string // the new image after admission, which may add a digest or a mirror
	held     bool   // an upgrade has started and not finished
	snapshot string // path of the pre-upgrade snapshot, if any
	// pending are the pods that lack a template change unrelated to the image.
	pending []string

	owner    owner
	edited   bool // its image does not come from the owner
	outdated bool // a pod has another image than the template
	// readOnly means that the template already has the new image, so the upgrade only replaces pods.
	readOnly bool
}

// readSet reads the StatefulSet, and its owner with the dynamic client.
func readSet(ctx context.Context, t *target.Target, owners dynamic.Interface) (*set, error) {
	live, err := t.ReadStatefulSet(ctx)
	if err != nil {
		return nil, err
	}
	if err := podspec.CheckOrderedStart(live, t.Container); err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	s := &set{
		t: t, strategy: live.Spec.UpdateStrategy, image: t.ImageIn(live.Spec.Template.Spec), snapshot: live.Annotations[snapshotAnnotation],
		uid: live.UID, startedOn: types.UID(live.Annotations[uidAnnotation]),
		owner: findOwner(ctx, owners, live), edited: editedInCluster(live, t.Container),
	}
	if note := live.Annotations[target.UpgradeNote]; note != "" {
		s.held = true
		if err := json.Unmarshal([]byte(note), &s.strategy); err != nil {
			return nil, fmt.Errorf("annotation %s of StatefulSet %s/%s is not a valid update strategy (%w): delete the annotation", target.UpgradeNote, t.Namespace, t.StatefulSet, err)
		}
	}
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	given := revisions{}
	for _, p := range pods {
		image, err := given.imageOf(ctx, t, &p)
		if err != nil {
			return nil, err
		}
		s.outdated = s.outdated || image != s.image
		if p.Labels[appsv1.ControllerRevisionHashLabelKey] != live.Status.UpdateRevision && image == s.image {
			s.pending = append(s.pending, p.Name)
		}
	}
	return s, nil
}

// hold sets the image and the OnDelete strategy, so that a pod gets the image only when it is deleted. With
// metav1.DryRunAll, it only determines the image after admission.
func (s *set) hold(ctx context.Context, image string, dryRun ...string) error {
	if s.readOnly {
		return nil
	}
	note, _ := json.Marshal(s.strategy) // a Kubernetes type always encodes
	notes := map[string]any{target.UpgradeNote: string(note), snapshotAnnotation: nil, uidAnnotation: s.uid}
	if s.snapshot != "" {
		notes[snapshotAnnotation] = s.snapshot
	}
	changed, err := s.patch(ctx, map[string]any{
		"metadata": s.metadata(notes),
		"spec": map[string]any{
			"updateStrategy": map[string]any{"type": appsv1.OnDeleteStatefulSetStrategyType, "rollingUpdate": nil},
			"template":       s.template(image),
		},
	}, dryRun...)
	if err == nil {
		s.next = cmp.Or(s.t.ImageIn(changed.Spec.Template.Spec), image)
	}
	return err
}

// errReverted means that the StatefulSet is no longer as the upgrade requires. Waiting does not fix that.
var errReverted = errors.New("another tool or controller changed the StatefulSet during the upgrade")

// verify returns errReverted unless a deleted pod gets the new image, and Kubernetes deletes no pod itself.
func (s *set) verify(ctx context.Context) error {
	live, err := s.t.ReadStatefulSet(ctx)
	if err != nil {
		return err
	}
	if live.UID != s.uid {
		return fmt.Errorf("%w: it was deleted and recreated", errReverted)
	}
	if image := s.t.ImageIn(live.Spec.Template.Spec); image != s.next {
		return fmt.Errorf("%w: its image is %s instead of %s", errReverted, image, s.next)
	}
	if strategy := live.Spec.UpdateStrategy.Type; strategy != appsv1.OnDeleteStatefulSetStrategyType {
		return fmt.Errorf("%w: its update strategy is %s instead of OnDelete", errReverted, strategy)
	}
	return nil
}

// back reverts the template's image, which applies to pods deleted from now on.
func (s *set) back(ctx context.Context, image string) error {
	_, err := s.patch(ctx, map[string]any{"metadata": s.metadata(nil), "spec": map[string]any{"template": s.template(image)}})
	return err
}

// metadata is that of a patch. With the UID, the API server rejects the patch for a recreated StatefulSet.
func (s *set) metadata(annotations map[string]any) map[string]any {
	metadata := map[string]any{}
	if s.uid != "" {
		metadata["uid"] = s.uid
	}
	if annotations != nil {
		metadata["annotations"] = annotations
	}
	return metadata
}

func (s *set) template(image string) map[string]any {
	return map[string]any{"spec": map[string]any{"containers": []any{map[string]any{"name": s.t.Container, "image": image}}}}
}

// release restores the original update strategy. All pods must have the template's image, or the StatefulSet
// controller would continue the upgrade itself.
func (s *set) release(ctx context.Context) error {
	if s.readOnly {
		return nil
	}
	_, err := s.patch(ctx, s.released())
	return err
}

func (s *set) released() map[string]any {
	strategy := map[string]any{"type": s.strategy.Type, "rollingUpdate": nil}
	if s.strategy.RollingUpdate != nil {
		strategy["rollingUpdate"] = s.strategy.RollingUpdate
	}
	return map[string]any{
		"metadata": s.metadata(map[string]any{target.UpgradeNote: nil, snapshotAnnotation: nil, uidAnnotation: nil}),
		"spec":     map[string]any{"updateStrategy": strategy},
	}
}

func (s *set) patch(ctx context.Context, change map[string]any, dryRun ...string) (*appsv1.StatefulSet, error) {
	content, _ := json.Marshal(change) // strings and Kubernetes types always encode
	changed, err := s.t.Client.AppsV1().StatefulSets(s.t.Namespace).Patch(ctx, s.t.StatefulSet, types.StrategicMergePatchType, content,
		metav1.PatchOptions{FieldManager: kube.FieldManager, DryRun: dryRun})
	if err != nil {
		return nil, fmt.Errorf("patching StatefulSet %s/%s: %w", s.t.Namespace, s.t.StatefulSet, err)
	}
	return changed, nil
}
