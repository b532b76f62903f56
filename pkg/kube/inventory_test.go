package kube

import (
	"errors"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"
)

// configMapsOnly is a discovery client whose only namespaced kind is ConfigMap.
type configMapsOnly struct {
	discovery.DiscoveryInterface
	down error // the discovery error for other API groups
}

func (c configMapsOnly) ServerPreferredNamespacedResources() ([]*metav1.APIResourceList, error) {
	return []*metav1.APIResourceList{{GroupVersion: "v1", APIResources: []metav1.APIResource{
		{Name: "configmaps", Kind: "ConfigMap", Namespaced: true, Verbs: metav1.Verbs{"list", "delete"}},
	}}}, c.down
}

func TestNamespaceWithForeignObjectsIsKept(t *testing.T) {
	namespace := one(t, `{apiVersion: v1, kind: Namespace, metadata: {name: shop}}`)
	ours := one(t, `{apiVersion: v1, kind: ConfigMap, metadata: {name: ours, namespace: shop}}`)
	theirs := decode(t, `{apiVersion: v1, kind: ConfigMap, metadata: {name: theirs, namespace: shop}}`)[0]
	byItself := decode(t, `{apiVersion: v1, kind: ConfigMap, metadata: {name: kube-root-ca.crt, namespace: shop}}`)[0]
	for name, c := range map[string]struct {
		live      []*unstructured.Unstructured
		forbidden bool // listing is forbidden
		down      error
		want      []string
		why       string
	}{
		"with others":          {live: []*unstructured.Unstructured{namespace, ours, byItself, theirs}, want: []string{"delete ours"}, why: "ConfigMap theirs"},
		"only managed objects": {live: []*unstructured.Unstructured{namespace, ours, byItself}, want: []string{"delete shop"}},
		"others are hidden":    {live: []*unstructured.Unstructured{namespace, theirs}, forbidden: true, why: "cannot list configmaps"},
		"a server is down": {
			live: []*unstructured.Unstructured{namespace, ours}, want: []string{"delete ours"}, why: "metrics.k8s.io/v1beta1",
			down: &discovery.ErrGroupDiscoveryFailed{Groups: map[schema.GroupVersion]error{{Group: "metrics.k8s.io", Version: "v1beta1"}: errors.New("down")}},
		},
	} {
		client, writes := cluster(c.live...)
		client.discovery = configMapsOnly{down: c.down}
		client.dynamic.(*fake.FakeDynamicClient).PrependReactor("list", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
			return c.forbidden, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "configmaps"}, "", errors.New("no"))
		})
		if there, err := client.Inventory(t.Context(), "shop"); err != nil || (there.Spare() == "") != (c.why == "") || !strings.Contains(there.Spare(), c.why) {
			t.Errorf("%s: it is kept because %q (%v), want %q", name, there.Spare(), err, c.why)
		}
		if err := client.DeleteSparing(t.Context(), Objects{namespace}); err != nil || !slices.Equal(*writes, c.want) {
			t.Errorf("%s: wrote %q, want %q (%v)", name, *writes, c.want, err)
		}
	}
}
