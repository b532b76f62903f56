package kube

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/yaml"
)

const manifests = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  template:
    metadata:
      labels: {app: web}
---
# nothing here
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: hooks}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: shop}
data: {a: "1"}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
`

func decode(t *testing.T, stream string) Objects {
	t.Helper()
	objects, err := Decode([]byte(stream))
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

func names(objects Objects) []string {
	var out []string
	for _, object := range objects {
		out = append(out, String(object))
	}
	return out
}

func TestDecodeAndOrder(t *testing.T) {
	got := names(decode(t, manifests).Sorted())
	want := []string{"Namespace shop", "ConfigMap shop/settings", "Deployment shop/web", "ValidatingWebhookConfiguration hooks"}
	if !slices.Equal(got, want) {
		t.Errorf("order %v, want %v", got, want)
	}
}

func TestDecodeRefuses(t *testing.T) {
	for name, stream := range map[string]string{
		"not YAML":      "a: [",
		"duplicate key": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {x: '1'}\ndata: {x: '2'}",
		"no kind":       "apiVersion: v1\nmetadata: {name: a}",
		"no name":       "apiVersion: v1\nkind: ConfigMap",
		"a list":        "- a\n- b",
	} {
		if _, err := Decode([]byte(stream)); err == nil || !strings.Contains(err.Error(), "document 1") {
			t.Errorf("%s: got %v, want an error that names the document", name, err)
		}
	}
}

func TestManage(t *testing.T) {
	objects := decode(t, manifests)
	objects.Manage()
	for _, object := range objects {
		if !Managed(object) {
			t.Errorf("%s has no label", String(object))
		}
	}
	labels, _, _ := unstructured.NestedStringMap(objects.Find("Deployment", "web").Object, "spec", "template", "metadata", "labels")
	if labels[ManagedByLabel] != ManagedBy || labels["app"] != "web" {
		t.Errorf("pod labels are %v", labels)
	}
}

type staticMapper struct{ meta.RESTMapper }

func (staticMapper) Reset() {}

// cluster returns a client of a fake API server with the given objects, and a record of its writes.
func cluster(objects ...*unstructured.Unstructured) (*Client, *[]string) {
	mapper := meta.NewDefaultRESTMapper(nil)
	for gvk, scope := range map[schema.GroupVersionKind]meta.RESTScope{
		{Version: "v1", Kind: "Namespace"}:                                                             meta.RESTScopeRoot,
		{Version: "v1", Kind: "Secret"}:                                                                meta.RESTScopeNamespace,
		{Version: "v1", Kind: "PersistentVolumeClaim"}:                                                 meta.RESTScopeNamespace,
		{Version: "v1", Kind: "ServiceAccount"}:                                                        meta.RESTScopeNamespace,
		{Group: "apps", Version: "v1", Kind: "StatefulSet"}:                                            meta.RESTScopeNamespace,
		{Group: "policy", Version: "v1", Kind: "PodDisruptionBudget"}:                                  meta.RESTScopeNamespace,
		{Version: "v1", Kind: "ConfigMap"}:                                                             meta.RESTScopeNamespace,
		{Group: "apps", Version: "v1", Kind: "Deployment"}:                                             meta.RESTScopeNamespace,
		{Group: "admissionregistration.k8s.io", Version: "v1", Kind: "ValidatingWebhookConfiguration"}: meta.RESTScopeRoot,
		{Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition"}:               meta.RESTScopeRoot,
	} {
		mapper.Add(gvk, scope)
	}
	var live []runtime.Object
	for _, object := range objects {
		live = append(live, object.DeepCopy())
	}
	dyn := fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{{Version: "v1", Resource: "pods"}: "PodList", {Version: "v1", Resource: "configmaps"}: "ConfigMapList"}, live...)
	var writes []string
	dyn.PrependReactor("patch", "*", func(action clienttesting.Action) (bool, runtime.Object, error) {
		patch := action.(clienttesting.PatchActionImpl)
		if len(patch.PatchOptions.DryRun) == 0 {
			writes = append(writes, "apply "+patch.GetName())
		}
		return true, &unstructured.Unstructured{Object: map[string]any{}}, nil
	})
	dyn.PrependReactor("delete", "*", func(action clienttesting.Action) (bool, runtime.Object, error) {
		writes = append(writes, "delete "+action.(clienttesting.DeleteAction).GetName())
		return false, nil, nil
	})
	return &Client{dynamic: dyn, mapper: staticMapper{mapper}, poll: time.Millisecond}, &writes
}

func TestApplyInOrder(t *testing.T) {
	client, writes := cluster()
	if err := client.Apply(t.Context(), decode(t, manifests)); err != nil {
		t.Fatal(err)
	}
	if want := []string{"apply shop", "apply settings", "apply web", "apply hooks"}; !slices.Equal(*writes, want) {
		t.Errorf("wrote %v, want %v", *writes, want)
	}
}

func TestApplyNeverTakesOver(t *testing.T) {
	objects := decode(t, manifests)
	client, writes := cluster(objects.Find("ConfigMap", "settings"))
	err := client.Apply(t.Context(), objects)
	if !errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), "ConfigMap shop/settings") {
		t.Errorf("got %v, want ErrForeign for the ConfigMap", err)
	}
	if slices.Contains(*writes, "apply settings") {
		t.Error("a foreign ConfigMap was written")
	}
}

// A finalizer that is never removed blocks a namespace's deletion indefinitely.
func TestApplyTimesOutOnAStuckDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shop := decode(t, `{apiVersion: v1, kind: Namespace, metadata: {name: shop}}`)
		shop.Manage()
		terminating := shop[0].DeepCopy()
		now := metav1.Now()
		terminating.SetDeletionTimestamp(&now)
		_ = unstructured.SetNestedSlice(terminating.Object, []any{map[string]any{
			"type": "NamespaceFinalizersRemaining", "status": "True", "message": "finalizers remain: example.org/hold",
		}}, "status", "conditions")
		client, writes := cluster(terminating)
		client.poll = time.Second
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		err := client.Apply(ctx, shop)
		if err == nil || !strings.Contains(err.Error(), "Namespace shop to be deleted (finalizers remain: example.org/hold)") || ctx.Err() != nil {
			t.Errorf("got %v, want a timeout that names what blocks the deletion", err)
		}
		if len(*writes) != 0 {
			t.Errorf("wrote %v to a terminating namespace", *writes)
		}
	})
}

// This happens if an aggregated API server is down and the namespace may contain its objects.
func TestDeleteTimesOutOnAStuckDeletion(t *testing.T) {
	var log bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	synctest.Test(t, func(t *testing.T) {
		shop := one(t, `{apiVersion: v1, kind: Namespace, metadata: {name: shop}}`)
		_ = unstructured.SetNestedSlice(shop.Object, []any{map[string]any{
			"type": "NamespaceDeletionDiscoveryFailure", "status": "True", "message": "discovery failed: metrics.k8s.io/v1beta1",
		}}, "status", "conditions")
		client, _ := cluster(shop)
		client.poll = time.Second
		client.dynamic.(*fake.FakeDynamicClient).PrependReactor("delete", "namespaces", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, nil })
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := client.Delete(ctx, Objects{shop}); err == nil || !strings.Contains(err.Error(), "metrics.k8s.io/v1beta1") || ctx.Err() != nil {
			t.Errorf("got %v, want a timeout that names what blocks the deletion", err)
		}
	})
	if logged := strings.Count(log.String(), "metrics.k8s.io/v1beta1"); logged != 1 {
		t.Errorf("the cause was logged %d times, want once:\n%s", logged, log.String())
	}
}

func TestDeleteSkipsForeignObjects(t *testing.T) {
	objects := decode(t, manifests)
	foreign := objects.Find("ConfigMap", "settings").DeepCopy()
	objects.Manage()
	client, writes := cluster(objects.Find("Namespace", "shop"), objects.Find("Deployment", "web"), foreign)
	if err := client.Delete(t.Context(), objects); err != nil {
		t.Fatal(err)
	}
	if want := []string{"delete web", "delete shop"}; !slices.Equal(*writes, want) {
		t.Errorf("wrote %v, want %v", *writes, want)
	}
}

func TestDefinitionsAreWaitedFor(t *testing.T) { synctest.Test(t, testDefinitionsAreWaitedFor) }

func testDefinitionsAreWaitedFor(t *testing.T) {
	definition := decode(t, `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: things.example.org}}`)
	definition.Manage()
	client, _ := cluster(definition...)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	err := client.Apply(ctx, definition)
	if err == nil || !strings.Contains(err.Error(), "things.example.org (not established)") {
		t.Errorf("got %v, want an error that the CRD is not established", err)
	}

	ready := definition[0].DeepCopy()
	_ = unstructured.SetNestedSlice(ready.Object, []any{map[string]any{"type": "Established", "status": "True"}}, "status", "conditions")
	client, _ = cluster(ready)
	if err := client.Apply(t.Context(), definition); err != nil {
		t.Error(err)
	}

	// An unchanged definition is not written again, but a changed one is.
	ready.SetAnnotations(definition[0].GetAnnotations())
	client, writes := cluster(ready)
	if err := client.Apply(t.Context(), definition); err != nil || len(*writes) != 0 {
		t.Errorf("wrote %v (%v), want nothing", *writes, err)
	}
	_ = unstructured.SetNestedField(definition[0].Object, "example.org", "spec", "group")
	if err := client.Apply(t.Context(), definition); err != nil || len(*writes) != 1 {
		t.Errorf("wrote %v (%v), want the change", *writes, err)
	}
}

func TestRollout(t *testing.T) {
	for name, c := range map[string]struct {
		object string
		done   bool
	}{
		"stateful set ready":    {`{kind: StatefulSet, spec: {replicas: 3}, status: {readyReplicas: 3, updatedReplicas: 3, currentRevision: a, updateRevision: a}}`, true},
		"one pod missing":       {`{kind: StatefulSet, spec: {replicas: 3}, status: {readyReplicas: 2, updatedReplicas: 3, currentRevision: a, updateRevision: a}}`, false},
		"old revision":          {`{kind: StatefulSet, spec: {replicas: 3}, status: {readyReplicas: 3, updatedReplicas: 3, currentRevision: a, updateRevision: b}}`, false},
		"not observed":          {`{kind: StatefulSet, metadata: {generation: 2}, spec: {replicas: 1}, status: {observedGeneration: 1, readyReplicas: 1, updatedReplicas: 1}}`, false},
		"deployment ready":      {`{kind: Deployment, status: {replicas: 1, availableReplicas: 1, updatedReplicas: 1}}`, true},
		"deployment surging":    {`{kind: Deployment, status: {replicas: 2, availableReplicas: 1, updatedReplicas: 1}}`, false},
		"daemon set ready":      {`{kind: DaemonSet, status: {desiredNumberScheduled: 4, updatedNumberScheduled: 4, numberAvailable: 4}}`, true},
		"daemon set on no node": {`{kind: DaemonSet, status: {desiredNumberScheduled: 0}}`, false},
		"unknown kind":          {`{kind: Job}`, false},
	} {
		object := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(c.object), &object.Object); err != nil {
			t.Fatal(err)
		}
		if done, state := Rollout(object); done != c.done || state == "" {
			t.Errorf("%s: done %v (%s), want %v", name, done, state, c.done)
		}
	}
}
