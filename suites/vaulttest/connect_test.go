package vaulttest

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

func TestClientLeavesAPodThatReturnsErrors(t *testing.T) {
	var peers []string
	var mu sync.Mutex
	deposed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		peers = append(peers, r.RemoteAddr)
		http.Error(w, "local node not active", http.StatusInternalServerError)
	}))
	g, client := NewWithT(t), &http.Client{Transport: reconnecting{&http.Transport{}}}
	for range 2 {
		g.Expect(client.Get(deposed.URL)).To(HaveHTTPBody(ContainSubstring("not active")))
	}
	deposed.Close()
	g.Expect(peers[0]).NotTo(Equal(peers[1]))
}

func TestForwardFollowsAReplacedPod(t *testing.T) {
	pod := func(name, hash string) *corev1.Pod {
		return &corev1.Pod{
			Name: name, Namespace: "a", Labels: map[string]string{"app": "shop", "pod-template-hash": hash},
			OwnerReferences: []metav1.OwnerReference{{Kind: "ReplicaSet", Name: "shop-" + hash, Controller: new(true)}},
			Status:          corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
		}
	}
	for _, name := range []string{"old", "deployment/shop"} {
		g, client := NewWithT(t), fake.NewClientset(pod("old", "1"), &appsv1.Deployment{
			Name: "shop", Namespace: "a",
			Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "shop"}}},
		})
		current := follow(t.Context(), client, "a", name)
		g.Expect(current(t.Context())).To(Equal("old"))
		g.Expect(client.CoreV1().Pods("a").Delete(t.Context(), "old", metav1.DeleteOptions{})).To(Succeed())
		_, err := current(t.Context())
		g.Expect(err).To(MatchError("Deployment shop has no ready pod"))
		g.Expect(client.Tracker().Add(pod("new", "2"))).To(Succeed())
		g.Expect(current(t.Context())).To(Equal("new"))
		g.Expect(follow(t.Context(), client, "a", "later")(t.Context())).To(Equal("later"))
	}
}

func TestGetReportsTheResponse(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/price", func(http.ResponseWriter, *http.Request) {})
	app := httptest.NewServer(mux)
	defer app.Close()
	g := NewWithT(t)
	g.Expect(Get(app.URL + "/price")(t.Context())).To(Succeed())
	g.Expect(Get(app.URL + "/pay")(t.Context())).To(MatchError("404 Not Found: 404 page not found\n"))
}
