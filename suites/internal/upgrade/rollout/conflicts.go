package rollout

import (
	"encoding/json"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// negotiate decides whether the upgrade may change the StatefulSet, may only replace its pods, or must not start.
// It returns the objection that opts.Force overrode, if any.
func (s *set) negotiate(opts *Options) (overridden string, err error) {
	image, err := vaultversion.ImageFor(s.image, opts.Check.To)
	if err != nil {
		return "", err
	}
	image = kube.InRegistry(opts.Check.Registry, image)
	if name, _, pinned := strings.Cut(s.image, "@"); pinned && name == image { // keep the template's digest
		image, opts.Check.To = s.image, s.image
	}
	deployed, onDelete := image == s.image, s.strategy.Type == appsv1.OnDeleteStatefulSetStrategyType
	s.readOnly = deployed && !s.held && (onDelete || !s.outdated)
	if s.readOnly {
		s.next = s.image
	}

	name := "StatefulSet " + s.t.Namespace + "/" + s.t.StatefulSet
	const watch = "start `vaultproof upgrade watch`, then "
	var fix string
	switch {
	case s.owner.kind == controller:
		return "", fmt.Errorf("%s is controlled by %s, which would revert the upgrade, so nothing was changed: %sset the new image in that resource", name, s.owner.name, watch)
	case s.owner.kind != selfHealing, deployed && !s.outdated && !s.edited:
		return "", nil
	case !onDelete && deployed && !s.edited:
		fix = "Kubernetes is already replacing the pods (updateStrategy RollingUpdate), so use `vaultproof upgrade watch`"
	case !onDelete:
		fix = "set updateStrategy to OnDelete in Git, merge image " + image + " and run this command again; or " + watch + "merge the image"
	case !deployed:
		fix = "save a snapshot, merge image " + image + " in Git, wait until the StatefulSet has it instead of " + s.image + ", and run this command again"
	case s.edited:
		fix = "image " + image + " was set in the cluster and not from Git, so merge it first"
	default:
		return "", nil
	}
	objection := name + " is deployed by " + s.owner.behavior()
	if s.owner.unverified == nil && !(onDelete && deployed) {
		return "", fmt.Errorf("%s, so nothing was changed: %s", objection, fix)
	}
	if !opts.Force {
		return "", fmt.Errorf("%s, so nothing was changed: %s. If it will not revert the image, pass --force", objection, fix)
	}
	return objection, nil
}

// editedInCluster reports whether the image in the template comes from kubectl or an earlier upgrade, and not from
// the tool that deploys the StatefulSet.
func editedInCluster(live *appsv1.StatefulSet, container string) bool {
	// A client-side apply of the same value does not take over the field.
	var applied appsv1.StatefulSet
	image := kube.Container(live.Spec.Template.Spec, container).Image
	if json.Unmarshal([]byte(live.Annotations[corev1.LastAppliedConfigAnnotation]), &applied) == nil &&
		kube.Container(applied.Spec.Template.Spec, container).Image == image {
		return false
	}
	item := fmt.Sprintf(`k:{"name":%q}`, container)
	managers := kube.ManagersOf(live, "f:spec", "f:template", "f:spec", "f:containers", item, "f:image")
	editors := sets.New(kube.FieldManager, "kubectl-set", "kubectl-edit", "kubectl-patch")
	return len(managers) > 0 && editors.HasAll(managers...)
}
