package kube

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	k8stesting "k8s.io/client-go/testing"
)

func TestContentsThatKeepANamespace(t *testing.T) {
	namespace := &corev1.Namespace{ObjectMeta: createdByRun("", "ns")}
	added := func(name, manager string, after time.Duration) metav1.ObjectMeta {
		return metav1.ObjectMeta{
			Namespace: "ns", Name: name, CreationTimestamp: metav1.NewTime(namespace.CreationTimestamp.Add(after)),
			ManagedFields: []metav1.ManagedFieldsEntry{writtenBy(manager, dataField)},
		}
	}
	set := &appsv1.StatefulSet{ObjectMeta: createdByRun("ns", "vault")}
	for name, c := range map[string]struct {
		object runtime.Object
		kept   bool
	}{
		"the run's pod":           {&corev1.Pod{ObjectMeta: createdByRun("ns", "p")}, false},
		"the creator's Secret":    {&corev1.Secret{ObjectMeta: added("s", libraryUser, time.Hour)}, false},
		"the root CA":             {&corev1.ConfigMap{ObjectMeta: added("kube-root-ca.crt", "kube-controller-manager", time.Hour)}, false},
		"an injected pull secret": {&corev1.Secret{ObjectMeta: added("registry", "reflector", time.Second)}, false},
		"the StatefulSet's PVC":   {&corev1.PersistentVolumeClaim{ObjectMeta: added("data-vault-0", "kube-controller-manager", 0)}, false},
		"another PVC":             {&corev1.PersistentVolumeClaim{ObjectMeta: added("data-db-0", "kube-controller-manager", 0)}, true},
		"from kubectl":            {&corev1.ConfigMap{ObjectMeta: added("notes", "kubectl-create", time.Second)}, true},
		"from an unknown tool":    {&corev1.Secret{ObjectMeta: added("s", "in-house-tool", time.Minute)}, true},
		"of unknown origin":       {&corev1.ConfigMap{Namespace: "ns", Name: "notes"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			client := fake.NewSimpleClientset(namespace, set, c.object)
			err := DeleteMarkedNamespace(t.Context(), client, "ns", testMarks)
			if c.kept {
				g.Expect(err).To(MatchError(HaveSuffix("kubectl --context CONTEXT delete namespace ns")))
				g.Expect(deletions(client)).To(BeEmpty())
				return
			}
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(deletions(client)).To(HaveLen(1))
		})
	}
}

func TestOnlyADeniedListIsIgnored(t *testing.T) {
	g := NewWithT(t)
	namespace := &corev1.Namespace{ObjectMeta: createdByRun("", "ns")}
	client := fake.NewSimpleClientset(namespace)
	timeout := errors.New("timeout")
	client.PrependReactor("list", "secrets", func(k8stesting.Action) (bool, runtime.Object, error) { return true, nil, timeout })
	g.Expect(DeleteNamespace(t.Context(), client, namespace)).To(MatchError(timeout))
	g.Expect(deletions(client)).To(BeEmpty())

	forbid(client, "list", "secrets")
	g.Expect(DeleteNamespace(t.Context(), client, namespace)).To(Succeed())
	g.Expect(deletions(client)).To(HaveLen(1))
}

func TestACustomResourceKeepsANamespace(t *testing.T) {
	g := NewWithT(t)
	resource := func(name, kind string) []metav1.APIResource {
		return []metav1.APIResource{{Name: name, Kind: kind, Namespaced: true, Verbs: []string{"list", "delete"}}}
	}
	version := metav1.GroupVersionForDiscovery{GroupVersion: "example.com/v1", Version: "v1"}
	responses := map[string]any{
		"/api":                 metav1.APIVersions{Versions: []string{"v1"}},
		"/api/v1":              metav1.APIResourceList{GroupVersion: "v1", APIResources: resource("secrets", "Secret")},
		"/apis":                metav1.APIGroupList{Groups: []metav1.APIGroup{{Name: "example.com", Versions: []metav1.GroupVersionForDiscovery{version}}}},
		"/apis/example.com/v1": metav1.APIResourceList{GroupVersion: "example.com/v1", APIResources: resource("databases", "Database")},
		"/apis/example.com/v1/namespaces/ns/databases": metav1.PartialObjectMetadataList{Items: []metav1.PartialObjectMetadata{{
			Name: "orders", ManagedFields: []metav1.ManagedFieldsEntry{writtenBy("helm", otherLabel)},
		}}},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response, known := responses[r.URL.Path]
		if !known {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(response)
	}))
	defer server.Close()
	client := kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL})
	err := DeleteNamespace(t.Context(), client, &corev1.Namespace{ObjectMeta: createdByRun("", "ns")})
	g.Expect(err).To(MatchError(ContainSubstring("it contains Database orders, which was created or changed with helm")))
}
