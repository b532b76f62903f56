package installer

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Removal specifies what to remove in addition to Vault's workloads and configuration.
type Removal struct {
	Namespace string
	// Data removes the volumes too.
	Data bool
	// Keys also removes the secrets in the key store, the snapshots that need them, and Vault's certificates.
	Keys bool
	// Since, if set, protects an earlier Vault with the same names: snapshots are kept, and so are the keys unless Vault
	// was initialized after that time.
	Since time.Time
	// Custody is the host:port at which this machine reaches a key store other than Google's. It defaults to the address
	// that the pods use.
	Custody string
}

// remover removes one deployment.
type remover struct {
	Removal
	config   *rest.Config
	client   kubernetes.Interface
	cluster  *kube.Client
	messages []string
	// clusterIDErr is why no pod reported Vault's cluster ID.
	clusterIDErr error
	ownership    ownership
	// snapshotClaims are the stack's PVCs that may hold snapshots.
	snapshotClaims []string
	// keysDeleted is set once all of this Vault's keys are gone. Until then, its snapshots are a usable backup.
	keysDeleted bool
}

// notef records a message for the user, which Remove returns.
func (r *remover) notef(format string, args ...any) {
	r.messages = append(r.messages, fmt.Sprintf(format, args...))
}

// noteKept records the objects that err reports as kept, and returns its other errors.
func (r *remover) noteKept(err error) error {
	kept, failed := owned.Split(err)
	for _, one := range kept {
		r.notef("%v", one)
	}
	return failed
}

// Remove deletes what Apply created, and returns one sentence for each thing that it kept. It keeps other users'
// objects and a namespace that existed before. It can be interrupted at any time and run again.
func Remove(ctx context.Context, config *rest.Config, what Removal) ([]string, error) {
	if what.Keys && !what.Data {
		return nil, errors.New("--keys without --data would leave data that can never be decrypted: add --data, or keep the keys")
	}
	cluster, err := kube.New(config)
	if err != nil {
		return nil, err
	}
	r := &remover{Removal: what, config: config, client: cluster.Typed(), cluster: cluster}
	return r.run(ctx)
}

func (r *remover) run(ctx context.Context) ([]string, error) {
	addOns := []func(context.Context) error{r.shared("the ingress", r.ingress), r.shared("Chaos Mesh", r.chaos)}
	runner := r.shared("namespace "+target.SystemNamespace, r.runner)
	namespace, err := r.client.CoreV1().Namespaces().Get(ctx, r.Namespace, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		r.notef("namespace %s does not exist, so there is no Vault to remove", r.Namespace)
		err := r.all(ctx, append(addOns, runner)...)
		return r.messages, err
	}
	if err != nil {
		return nil, fmt.Errorf("looking for namespace %s: %w", r.Namespace, err)
	}
	// The manifests in a sandbox could name any project or bucket, from which the user's credentials would delete.
	if sandbox := namespace.Labels[target.SandboxLabel]; sandbox != "" {
		return nil, fmt.Errorf("namespace %s is a sandbox of --manifests, not a deployment: remove it with `kubectl --context CONTEXT delete namespace -l %s=%s`", r.Namespace, target.SandboxLabel, sandbox)
	}
	err = r.all(ctx, append(addOns, r.identify, r.workloads, r.readOwnership, r.sealKey, r.keys, r.snapshots,
		r.retained, r.rest, runner, r.shared("PriorityClass vaultproof-vault", r.priority),
		r.shared("namespace "+r.Namespace, func(ctx context.Context) error { return r.namespace(ctx, namespace) }))...)
	return r.messages, err
}

// all runs the steps in order and stops at the first error.
func (r *remover) all(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// workloads deletes the workloads and waits for their pods to terminate. Until then, the pods may store keys, which
// requires the NetworkPolicies and service accounts. The PVCs are first released from the StatefulSet, because its
// retention policy may have been set to delete them.
func (r *remover) workloads(ctx context.Context) error {
	if err := r.freeVolumes(ctx); err != nil {
		return err
	}
	return r.delete(ctx, func(o *unstructured.Unstructured) bool { return templates[o.GetKind()] != nil || o.GetKind() == "Pod" })
}

// freeVolumes keeps the deletion of a StatefulSet from deleting its PVCs, and records the Vault image on them.
func (r *remover) freeVolumes(ctx context.Context) error {
	if r.Data && len(r.snapshotClaims) == 0 {
		return nil
	}
	sets := r.client.AppsV1().StatefulSets(r.Namespace)
	mine := metav1.ListOptions{LabelSelector: kube.ManagedByLabel + "=" + kube.ManagedBy}
	found, err := sets.List(ctx, mine)
	if err != nil {
		return fmt.Errorf("listing the StatefulSets of namespace %s: %w", r.Namespace, err)
	}
	const retain = `{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenDeleted":"Retain","whenScaled":"Retain"}}}`
	for _, set := range found.Items {
		if _, err := sets.Patch(ctx, set.Name, types.MergePatchType, []byte(retain), metav1.PatchOptions{FieldManager: kube.FieldManager}); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("setting StatefulSet %s to retain its PVCs: %w", set.Name, err)
		}
	}
	claims := r.client.CoreV1().PersistentVolumeClaims(r.Namespace)
	all, err := claims.List(ctx, mine)
	if err != nil {
		return fmt.Errorf("listing the PVCs in namespace %s: %w", r.Namespace, err)
	}
	for _, claim := range all.Items {
		if len(claim.OwnerReferences) == 0 {
			continue
		}
		if _, err := claims.Patch(ctx, claim.Name, types.MergePatchType, []byte(`{"metadata":{"ownerReferences":null}}`), metav1.PatchOptions{FieldManager: kube.FieldManager}); err != nil {
			return fmt.Errorf("removing the owner references of PVC %s: %w", claim.Name, err)
		}
	}
	if err = stack.NoteImage(ctx, r.client, r.Namespace); apierrors.IsForbidden(err) {
		r.notef("the last Vault version may not be recorded on the PVCs: set vaultVersion to it for the next deployment (%v)", err)
		return nil
	}
	return err
}

// sealKey reports the Cloud KMS key, which is never changed: a copy of a snapshot may need any of its versions.
func (r *remover) sealKey(ctx context.Context) error {
	if !r.Keys {
		return nil
	}
	settings, err := r.where(ctx)
	key, found := stack.Seal(settings[stack.SealField]).Key()
	if found {
		r.notef("the Cloud KMS key %s was kept, and can still decrypt any copy of the data or of a snapshot", key)
	}
	if apierrors.IsForbidden(err) {
		return nil // the steps that delete report it
	}
	return err
}

// retained reports the PersistentVolumes that outlive their PVCs. The operator decides whether to delete them.
func (r *remover) retained(ctx context.Context) error {
	if !r.Data {
		return nil
	}
	claims, err := r.client.CoreV1().PersistentVolumeClaims(r.Namespace).List(ctx, metav1.ListOptions{LabelSelector: kube.ManagedByLabel + "=" + kube.ManagedBy})
	if err != nil {
		return fmt.Errorf("listing the PVCs in namespace %s: %w", r.Namespace, err)
	}
	for _, claim := range claims.Items {
		if claim.Spec.VolumeName == "" || r.keepsSnapshotsOn(claim.Name) {
			continue
		}
		volume, err := r.client.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
		case apierrors.IsForbidden(err):
			r.notef("PersistentVolume %s may remain, because you lack permission to read its reclaim policy: if it exists, delete it and its disk", claim.Spec.VolumeName)
		case err != nil:
			return fmt.Errorf("reading PersistentVolume %s: %w", claim.Spec.VolumeName, err)
		case volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain:
			r.notef("PersistentVolume %s was kept, because its reclaim policy is Retain: delete it and its disk if you no longer need them", volume.Name)
		}
	}
	return nil
}

// rest deletes the remaining managed objects in the namespace, except those to keep.
func (r *remover) rest(ctx context.Context) error {
	return r.delete(ctx, func(o *unstructured.Unstructured) bool {
		if r.kept(o) {
			return false
		}
		err := proveNoCopy(o)
		if err != nil {
			r.notef("%v", err)
		}
		return err == nil
	})
}

// ownData matches the names of the stack's PVCs and Secrets.
var ownData = regexp.MustCompile(`^(data-vault-\d+|vault-server-tls|vault-ca-key)$`)

// proveNoCopy returns an [owned.Kept] for a PVC or Secret that an operator has copied, along with vaultproof's label.
// Other kinds hold no data, and operators apply them from --print-objects.
func proveNoCopy(o *unstructured.Unstructured) error {
	if o.GetKind() != "PersistentVolumeClaim" && o.GetKind() != "Secret" || ownData.MatchString(o.GetName()) {
		return nil
	}
	return kube.ManagedMarks().Prove(o)
}

// kept reports whether an object holds data or keys that must be kept.
func (r *remover) kept(o *unstructured.Unstructured) bool {
	switch o.GetKind() {
	case "PersistentVolumeClaim":
		return !r.Data || r.keepsSnapshotsOn(o.GetName())
	case "Secret":
		return !r.Keys
	case "ConfigMap":
		return !r.Keys && o.GetName() == custodyMap // it records where the keys are
	}
	return false
}

func (r *remover) delete(ctx context.Context, choose func(*unstructured.Unstructured) bool) error {
	there, err := r.cluster.Inventory(ctx, r.Namespace)
	if err != nil {
		return err
	}
	if err := r.requireListable(there.Unseen); err != nil {
		return err
	}
	ours := slices.DeleteFunc(there.Ours, func(o *unstructured.Unstructured) bool { return !choose(o) })
	if err := r.cluster.Delete(ctx, ours); err != nil {
		return err
	}
	return r.awaitPods(ctx)
}

// requireListable returns an error if the user cannot list a kind that Vault uses. Objects of that kind would be left
// behind silently.
func (r *remover) requireListable(unseen []string) error {
	if len(unseen) == 0 {
		return nil
	}
	vault, err := stack.Render(stack.Options{Namespace: r.Namespace, Custody: stack.Custody{Project: "any", Audience: "any"}})
	if err != nil {
		return err
	}
	for _, object := range vault {
		resource, _ := meta.UnsafeGuessKindToResource(object.GroupVersionKind())
		if kind := resource.GroupResource().String(); object.GetNamespace() != "" && slices.Contains(unseen, kind) {
			return fmt.Errorf("cannot remove the Vault in namespace %s without permission to list %s: use credentials that have it, such as those of a cluster-admin", r.Namespace, kind)
		}
	}
	return nil
}

// namespace deletes the namespace if vaultproof created it and it is empty.
func (r *remover) namespace(ctx context.Context, namespace *corev1.Namespace) error {
	there, err := r.cluster.Inventory(ctx, r.Namespace)
	if err != nil {
		return err
	}
	var left []string
	for _, o := range there.Ours {
		if proveNoCopy(o) != nil {
			there.Others = append(there.Others, o)
			continue
		}
		left = append(left, o.GetKind()+" "+o.GetName())
	}
	switch {
	case len(left) == 0:
	case r.Data:
		r.notef("kept in namespace %s: %s; these and the keys are needed to restore a snapshot; for a new Vault, choose a different custody.prefix or first remove them with --data --keys", r.Namespace, strings.Join(left, ", "))
	default:
		r.notef("kept in namespace %s: %s; `vaultproof deploy --context CONTEXT -n %[1]s` reuses them, and --data --keys removes them", r.Namespace, strings.Join(left, ", "))
	}
	switch {
	case namespace.Labels[kube.ManagedByLabel] != kube.ManagedBy:
		r.notef("namespace %s was kept, because it existed before the deployment", r.Namespace)
		return nil
	case there.Spare() != "":
		r.notef("namespace %s was kept, because %s", r.Namespace, there.Spare())
		return nil
	case len(left) > 0:
		return nil
	}
	return r.cluster.Delete(ctx, kube.Objects{{Object: map[string]any{
		"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": r.Namespace},
	}}})
}
