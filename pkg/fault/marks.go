package fault

import (
	"context"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// runMarks returns the labels of the objects that a run creates. If run is empty, they match any run.
func runMarks(run string) kube.Marks {
	return kube.Marks{Labels: map[string]string{managedBy: managedByValue, runLabel: run}}
}

// resourceOf adapts a controller-runtime client to package kube, for the objects with the kind and namespace of like.
func resourceOf(client ctrl.Client, like ctrl.Object) kube.Resource[ctrl.Object] {
	return ctrlResource{client, like}
}

type ctrlResource struct {
	client ctrl.Client
	like   ctrl.Object
}

func (r ctrlResource) named(name string) ctrl.Object {
	object := reflect.New(reflect.TypeOf(r.like).Elem()).Interface().(ctrl.Object)
	object.GetObjectKind().SetGroupVersionKind(r.like.GetObjectKind().GroupVersionKind())
	object.SetNamespace(r.like.GetNamespace())
	object.SetName(name)
	return object
}

func (r ctrlResource) Get(ctx context.Context, name string, _ metav1.GetOptions) (ctrl.Object, error) {
	object := r.named(name)
	return object, r.client.Get(ctx, ctrl.ObjectKeyFromObject(object), object)
}

func (r ctrlResource) Delete(ctx context.Context, name string, options metav1.DeleteOptions) error {
	//lint:ignore ownership only package kube calls this, with its preconditions
	return r.client.Delete(ctx, r.named(name), &ctrl.DeleteOptions{
		Preconditions: options.Preconditions, PropagationPolicy: options.PropagationPolicy, GracePeriodSeconds: options.GracePeriodSeconds,
	})
}
