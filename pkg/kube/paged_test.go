package kube

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestListJoinsPages(t *testing.T) {
	next := map[string]string{"": "second"}
	pods, err := ListPaged(t.Context(), func(_ context.Context, o metav1.ListOptions) (*corev1.PodList, error) {
		if o.Limit == 0 || o.LabelSelector != "app=vault" {
			t.Errorf("options %+v, want a limit and the selector", o)
		}
		pod := corev1.Pod{Name: "on-" + o.Continue, ManagedFields: make([]metav1.ManagedFieldsEntry, 1)}
		return &corev1.PodList{Continue: next[o.Continue], Items: []corev1.Pod{pod}}, nil
	}, metav1.ListOptions{LabelSelector: "app=vault"})
	if err != nil || len(pods.Items) != 2 || pods.Items[1].Name != "on-second" || pods.Items[0].ManagedFields != nil {
		t.Errorf("got %+v (%v), want the pods of both pages without managedFields", pods, err)
	}

	objects, err := ListPaged(t.Context(), func(_ context.Context, o metav1.ListOptions) (*unstructured.UnstructuredList, error) {
		page := &unstructured.UnstructuredList{Items: make([]unstructured.Unstructured, 1)}
		page.Items[0].SetName("on-" + o.Continue)
		page.SetContinue(next[o.Continue])
		return page, nil
	}, metav1.ListOptions{})
	if err != nil || len(objects.Items) != 2 || objects.Items[1].GetName() != "on-second" {
		t.Errorf("got %+v (%v), want the objects of both pages", objects, err)
	}
}

func TestListFailsIfALaterPageFails(t *testing.T) {
	expired := errors.New("the continue token has expired")
	_, err := ListPaged(t.Context(), func(_ context.Context, o metav1.ListOptions) (*corev1.PodList, error) {
		if o.Continue != "" {
			return nil, expired
		}
		return &corev1.PodList{Continue: "second"}, nil
	}, metav1.ListOptions{})
	if !errors.Is(err, expired) {
		t.Errorf("got %v, want the error of the second page", err)
	}
}
