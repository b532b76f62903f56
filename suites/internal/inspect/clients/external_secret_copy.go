package clients

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// secretCopy is a temporary copy of an ExternalSecret that writes no Secret. The Ready condition of the original can be
// hours old. To sync the copy, the operator must log in and read the same keys now, and no object of the user changes.
type secretCopy struct {
	version  schema.GroupVersion
	original externalSecret
	// created is true while a copy of the current test exists.
	created, journaled bool
}

// errCannotCopy means that RBAC or admission rejects the copy.
var errCannotCopy = errors.New("cannot create a temporary ExternalSecret")

func (c *secretCopy) name() string {
	return fmt.Sprintf("vaultproof-%.5x", sha256.Sum256([]byte(c.original.Metadata.Name)))
}

func (c *secretCopy) client(v *Vault) dynamic.ResourceInterface {
	return v.objects.Resource(c.version.WithResource("externalsecrets")).Namespace(c.original.Metadata.Namespace)
}

// test creates the copy, or returns its state. A copy with a result is deleted, so that the next call starts a new
// sync instead of waiting for the operator's backoff.
func (c *secretCopy) test(ctx context.Context, v *Vault, faults *fault.Env) (State, error) {
	if !c.created {
		return Pending, c.create(ctx, v, faults)
	}
	object, err := c.client(v).Get(ctx, c.name(), metav1.GetOptions{})
	if err != nil {
		c.created = !apierrors.IsNotFound(err)
		return Unknown, err
	}
	var current externalSecret
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &current); err != nil {
		return Unknown, err
	}
	state := current.Status.Conditions.ready("").State
	if state == Unknown {
		return Pending, nil
	}
	c.created = false
	return state, c.delete(ctx, v, faults.RunID)
}

func (c *secretCopy) create(ctx context.Context, v *Vault, faults *fault.Env) error {
	if !c.journaled {
		ref := fault.Ref{Kind: fault.KindExternalSecret, Namespace: c.original.Metadata.Namespace, Name: c.name(), Detail: c.version.String()}
		if err := faults.Journal.Begin(ref); err != nil {
			return err
		}
		c.journaled = true
	}
	_, err := c.client(v).Create(ctx, c.object(faults.RunID), metav1.CreateOptions{})
	switch {
	case apierrors.IsAlreadyExists(err): // its status is from an earlier test, possibly of a killed run
		return c.delete(ctx, v, "")
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
		return fmt.Errorf("%w: %w", errCannotCopy, err)
	}
	c.created = err == nil
	return err
}

func (c *secretCopy) object(run string) *unstructured.Unstructured {
	original := c.original.Spec
	store := map[string]any{"name": original.StoreRef.Name}
	if original.StoreRef.Kind != "" {
		store["kind"] = original.StoreRef.Kind
	}
	spec := map[string]any{"secretStoreRef": store, "refreshInterval": "0s", "target": map[string]any{"creationPolicy": "None"}}
	for field, entries := range map[string][]map[string]any{"data": original.Data, "dataFrom": original.DataFrom} {
		var list []any
		for _, entry := range entries {
			list = append(list, entry)
		}
		if list != nil {
			spec[field] = list
		}
	}
	object := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	object.SetGroupVersionKind(c.version.WithKind(fault.KindExternalSecret))
	object.SetName(c.name())
	object.SetLabels(map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: run})
	return object
}

// delete deletes the copy that a run created. If run is empty, it may be that of any run.
func (c *secretCopy) delete(ctx context.Context, v *Vault, run string) error {
	marks := kube.Marks{Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: run}}
	_, err := kube.DeleteMarked(ctx, kube.Dynamic(c.client(v)), c.name(), marks)
	if owned.IsKept(err) {
		return fmt.Errorf("%w: its name is in use: %w", errCannotCopy, err)
	}
	return err
}
