package fault

import (
	"cmp"
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Workload identifies the StatefulSet or Deployment of the Vault that a run tested.
type Workload struct {
	Namespace   string    `json:"namespace"`
	StatefulSet string    `json:"statefulSet,omitempty"`
	Deployment  string    `json:"deployment,omitempty"`
	UID         types.UID `json:"uid"`
}

// SetTarget records the UIDs of a Vault's cluster and workload in subsequent entries, so that [Recover] does not apply
// them to another Vault with the same name.
func (j *Journal) SetTarget(ctx context.Context, t *target.Target) error {
	cluster, err := ClusterID(ctx, t.Client)
	if err != nil {
		return err
	}
	workload := Workload{Namespace: t.Namespace, StatefulSet: t.StatefulSet, Deployment: t.Deployment}
	workload.UID, err = workload.currentUID(ctx, t.Client)
	if err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.cluster, j.workload = cluster, workload
	return nil
}

func (w Workload) name() string { return w.Namespace + "/" + cmp.Or(w.Deployment, w.StatefulSet) }

// currentUID returns the UID of the object that has the workload's name now, or "" if it does not exist.
func (w Workload) currentUID(ctx context.Context, client kubernetes.Interface) (types.UID, error) {
	var object metav1.Object
	var err error
	switch {
	case w.Deployment != "":
		object, err = client.AppsV1().Deployments(w.Namespace).Get(ctx, w.Deployment, metav1.GetOptions{})
	case w.StatefulSet != "":
		object, err = client.AppsV1().StatefulSets(w.Namespace).Get(ctx, w.StatefulSet, metav1.GetOptions{})
	default:
		return "", nil
	}
	if apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("reading the UID of Vault's workload %s: %w", w.name(), err)
	}
	return object.GetUID(), nil
}

// proveVault returns an [owned.Kept] for an object in Vault if the Vault of the current entry has been replaced. Call
// it before sending a token or an unseal key. Kubernetes objects do not need it, because each has its own proof.
func (r *recovery) proveVault(ctx context.Context, object, command string) error {
	recorded := r.entry.Workload
	// A live run may recreate the workload itself.
	if r.own || recorded.UID == "" || recorded.Namespace != r.entry.Ref.Namespace {
		return nil
	}
	current, err := recorded.currentUID(ctx, r.client)
	if err != nil || current == recorded.UID {
		return err
	}
	return &owned.Kept{
		Object: object, Command: command,
		Reason: "workload " + recorded.name() + " was deleted or recreated after the run, so this may be another Vault",
	}
}
