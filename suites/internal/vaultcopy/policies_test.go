package vaultcopy

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// clusterWith is a target whose API server has these objects, by path.
func clusterWith(t *testing.T, objects map[string]any) *target.Target {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		object, found := objects[r.URL.Path]
		if !found {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(object)
	}))
	t.Cleanup(server.Close)
	client, err := kubernetes.NewForConfig(&rest.Config{Host: server.URL, QPS: -1})
	must(t, err)
	return &target.Target{Client: client, Namespace: "vault"}
}

func TestAnotherEgressPolicyEndsTheRehearsal(t *testing.T) {
	egress := []networkingv1.PolicyType{networkingv1.PolicyTypeEgress}
	subnet := []networkingv1.NetworkPolicyEgressRule{{To: []networkingv1.NetworkPolicyPeer{{IPBlock: &networkingv1.IPBlock{CIDR: "192.0.2.0/24"}}}}}
	for name, c := range map[string]struct {
		spec networkingv1.NetworkPolicySpec
		open bool
	}{
		ownPolicy:    {networkingv1.NetworkPolicySpec{PolicyTypes: egress, Egress: subnet}, false},
		"databases":  {networkingv1.NetworkPolicySpec{PolicyTypes: egress, Egress: subnet}, true},
		"deny-all":   {networkingv1.NetworkPolicySpec{PolicyTypes: egress}, false},
		"other-pods": {networkingv1.NetworkPolicySpec{PolicyTypes: egress, Egress: subnet, PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}}, false},
	} {
		cluster := clusterWith(t, map[string]any{"/apis/networking.k8s.io/v1/namespaces/copies/networkpolicies": networkingv1.NetworkPolicyList{
			Items: []networkingv1.NetworkPolicy{{Name: name, Spec: c.spec}},
		}})
		copied := &copies{copyNamespace: &copyNamespace{t: cluster, name: "copies"}, pods: make([]corev1.Pod, 1)}
		if err := copied.checkPolicies(t.Context()); (err != nil) != c.open || errors.Is(err, errForeignPolicy) != c.open {
			t.Errorf("%s: got %v, want an error: %t", name, err, c.open)
		}
		if !c.open {
			continue
		}
		err := copied.whileIsolated(t.Context(), func(ctx context.Context) error { return pause(ctx, time.Minute) })
		if !errors.Is(err, errForeignPolicy) {
			t.Errorf("%s did not interrupt the rehearsal: %v", name, err)
		}
	}
}
