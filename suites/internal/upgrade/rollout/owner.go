package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
)

// ownerKind is how the owner of a StatefulSet reacts to a change that it did not make.
type ownerKind int

const (
	// deployer reverts the change at its next deployment.
	deployer ownerKind = iota
	// ownStack is `vaultproof up`, which keeps a newer version.
	ownStack
	// selfHealing reverts the change automatically, to the state in Git.
	selfHealing
	// controller reverts the change automatically, and also replaces the pods.
	controller
)

// owner is the tool that deploys a StatefulSet.
type owner struct {
	kind ownerKind
	name string
	// helmApplies means that the Helm CLI uses server-side apply. Helm 4 does not for a release that Helm 3 installed, and
	// then rejects --force-conflicts.
	helmApplies bool
	// unverified is why the owner's settings could not be read. It is then assumed to be self-healing.
	unverified error
}

const (
	argoTrackingID = "argocd.argoproj.io/tracking-id"
	argoInstance   = "argocd.argoproj.io/instance"
	instanceLabel  = "app.kubernetes.io/instance"
	helmRelease    = "meta.helm.sh/release-name"
	fluxKustomize  = "kustomize.toolkit.fluxcd.io"
	fluxHelm       = "helm.toolkit.fluxcd.io"
)

var (
	applications   = schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "applications"}
	kustomizations = schema.GroupVersionResource{Group: fluxKustomize, Version: "v1", Resource: "kustomizations"}
	helmReleases   = schema.GroupVersionResource{Group: fluxHelm, Version: "v2", Resource: "helmreleases"}
)

// findOwner identifies the owner by the StatefulSet's metadata. Argo CD and Flux come before Helm, because
// they keep the labels of the charts that they deploy.
func findOwner(ctx context.Context, client dynamic.Interface, live *appsv1.StatefulSet) owner {
	if ref := metav1.GetControllerOf(live); ref != nil {
		return owner{kind: controller, name: oneLine(fmt.Sprintf("%s %s (%s)", ref.Kind, ref.Name, ref.APIVersion))}
	}
	// After a migration, a StatefulSet can have the metadata of several tools.
	var found []owner
	for _, find := range []func(context.Context, dynamic.Interface, *appsv1.StatefulSet) *owner{argoOwner, kustomizationOwner, helmReleaseOwner} {
		if o := find(ctx, client, live); o != nil {
			if o.kind == selfHealing && o.unverified == nil {
				return *o
			}
			found = append(found, *o)
		}
	}
	switch {
	case len(found) > 0:
		return found[max(0, slices.IndexFunc(found, func(o owner) bool { return o.kind == selfHealing }))]
	case live.Labels[kube.ManagedByLabel] == kube.ManagedBy:
		return owner{kind: ownStack, name: "the manifests of `vaultproof up`"}
	case live.Labels[kube.ManagedByLabel] == "Helm" || live.Annotations[helmRelease] != "":
		applies := slices.ContainsFunc(live.ManagedFields, func(f metav1.ManagedFieldsEntry) bool {
			return f.Manager == "helm" && f.Operation == metav1.ManagedFieldsOperationApply
		})
		return owner{helmApplies: applies, name: oneLine("Helm release " + cmp.Or(live.Annotations[helmRelease], live.Labels[instanceLabel], live.Name))}
	}
	return owner{name: "the tool that deploys StatefulSet " + live.Name}
}

func gitOpsOwner(name string, selfHeals bool, unverified error) *owner {
	o := &owner{name: oneLine(name), unverified: unverified}
	if selfHeals || unverified != nil {
		o.kind = selfHealing
	}
	return o
}

// argoOwner returns nil if Argo CD does not track the StatefulSet. Argo CD 2 tracks by a label that charts
// set too, so there only its field manager identifies it.
func argoOwner(ctx context.Context, client dynamic.Interface, live *appsv1.StatefulSet) *owner {
	name, _, _ := strings.Cut(live.Annotations[argoTrackingID], ":")
	name = cmp.Or(name, live.Labels[argoInstance])
	if name == "" && !slices.ContainsFunc(live.ManagedFields, func(f metav1.ManagedFieldsEntry) bool { return strings.HasPrefix(f.Manager, "argocd") }) {
		return nil
	}
	name = cmp.Or(name, live.Labels[instanceLabel])
	name = name[strings.LastIndexByte(name, '_')+1:] // NAMESPACE_NAME, outside Argo CD's own namespace
	title := "Argo CD application " + name
	list, err := client.Resource(applications).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + name})
	if err != nil {
		return gitOpsOwner(title, false, err)
	}
	apps := slices.DeleteFunc(list.Items, func(app unstructured.Unstructured) bool { return !deploys(app, live) })
	if len(apps) == 0 {
		return gitOpsOwner(title, false, fmt.Errorf("no Application named %q in this cluster lists the StatefulSet", name))
	}
	return gitOpsOwner(title, slices.ContainsFunc(apps, func(app unstructured.Unstructured) bool {
		selfHeal, _, _ := unstructured.NestedBool(app.Object, "spec", "syncPolicy", "automated", "selfHeal")
		enabled, specified, _ := unstructured.NestedBool(app.Object, "spec", "syncPolicy", "automated", "enabled")
		return selfHeal && (enabled || !specified)
	}), nil)
}

// deploys reports whether the StatefulSet is among the resources of an Argo CD Application.
func deploys(app unstructured.Unstructured, live *appsv1.StatefulSet) bool {
	return slices.ContainsFunc(kube.Items(app.Object, "status", "resources"), func(r map[string]any) bool {
		return r["kind"] == "StatefulSet" && r["namespace"] == live.Namespace && r["name"] == live.Name
	})
}

// kustomizationOwner returns nil if no Flux Kustomization applies the StatefulSet. A Kustomization corrects drift
// unless it is suspended or the object opts out.
func kustomizationOwner(ctx context.Context, client dynamic.Interface, live *appsv1.StatefulSet) *owner {
	if hasMark(live, fluxKustomize+"/reconcile", "disabled") || hasMark(live, fluxKustomize+"/ssa", "IfNotPresent") || hasMark(live, fluxKustomize+"/ssa", "Ignore") {
		return nil
	}
	return fluxOwner(ctx, client, live, kustomizations, "Kustomization", func(*unstructured.Unstructured) bool { return true })
}

// helmReleaseOwner returns nil if no Flux HelmRelease deploys the StatefulSet. Its drift correction is opt-in.
func helmReleaseOwner(ctx context.Context, client dynamic.Interface, live *appsv1.StatefulSet) *owner {
	return fluxOwner(ctx, client, live, helmReleases, "HelmRelease", func(release *unstructured.Unstructured) bool {
		mode, _, _ := unstructured.NestedString(release.Object, "spec", "driftDetection", "mode")
		return mode == "enabled" && !hasMark(live, fluxHelm+"/driftDetection", "disabled")
	})
}

func fluxOwner(ctx context.Context, client dynamic.Interface, live *appsv1.StatefulSet, resource schema.GroupVersionResource, kind string, corrects func(*unstructured.Unstructured) bool) *owner {
	namespace, name := live.Labels[resource.Group+"/namespace"], live.Labels[resource.Group+"/name"]
	if name == "" {
		return nil
	}
	title := "Flux " + kind + " " + namespace + "/" + name
	object, err := client.Resource(resource).Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return gitOpsOwner(title, false, err)
	}
	suspended, _, _ := unstructured.NestedBool(object.Object, "spec", "suspend")
	return gitOpsOwner(title, !suspended && corrects(object), nil)
}

// hasMark reports whether a label or an annotation has a value. Flux accepts either.
func hasMark(live *appsv1.StatefulSet, key, value string) bool {
	return strings.EqualFold(live.Labels[key], value) || strings.EqualFold(live.Annotations[key], value)
}

// oneLine keeps text from an annotation inside the shell comment that it is printed in.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// warning is for an upgrade that sets the image without the owner. It is empty if the owner keeps the image.
func (o owner) warning(image, old string) string {
	if o.kind == ownStack {
		return ""
	}
	text := fmt.Sprintf("also set %s in %s, or the next deployment reverts the image to %s, which must not start on the new version's data", image, o.name, old)
	if o.helmApplies {
		text += ". Pass --force-conflicts to Helm when you next change the image, because field manager vaultproof owns it after this upgrade"
	}
	return text
}

// behavior says why a self-healing owner is an obstacle.
func (o owner) behavior() string {
	if o.unverified != nil {
		return fmt.Sprintf("%s, which may revert changes automatically (cannot read its settings: %s)", o.name, errortext.Why(o.unverified))
	}
	return o.name + ", which reverts changes automatically"
}
