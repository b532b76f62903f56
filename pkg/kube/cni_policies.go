package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// foreignPolicies lists the API paths of network policy types other than Kubernetes' NetworkPolicy. Such a policy may
// allow traffic that the NetworkPolicies block.
var foreignPolicies = []struct{ group, path string }{
	{"cilium.io", "v2/namespaces/NAMESPACE/ciliumnetworkpolicies"},
	{"cilium.io", "v2/ciliumclusterwidenetworkpolicies"},
	{"crd.projectcalico.org", "v1/namespaces/NAMESPACE/networkpolicies"},
	{"crd.projectcalico.org", "v1/globalnetworkpolicies"},
	{"policy.networking.k8s.io", "v1alpha1/adminnetworkpolicies"},
}

// ForeignNetworkPolicy returns a kind of policy other than NetworkPolicy that may apply to a namespace, or "".
func ForeignNetworkPolicy(ctx context.Context, client kubernetes.Interface, namespace string) (string, error) {
	groups, err := client.Discovery().ServerGroups()
	if err != nil {
		return "", fmt.Errorf("listing the cluster's API groups: %w", err)
	}
	for _, p := range foreignPolicies {
		if !slices.ContainsFunc(groups.Groups, func(g metav1.APIGroup) bool { return g.Name == p.group }) {
			continue
		}
		kind := p.path[strings.LastIndex(p.path, "/")+1:] + "." + p.group
		raw, err := client.Discovery().RESTClient().Get().AbsPath("/apis", p.group, strings.ReplaceAll(p.path, "NAMESPACE", namespace)).Param("limit", "1").DoRaw(ctx)
		switch {
		case apierrors.IsNotFound(err):
			continue
		case err != nil:
			return "", fmt.Errorf("listing %s: %w", kind, err)
		}
		var list struct{ Items []json.RawMessage }
		if err := json.Unmarshal(raw, &list); err != nil {
			return "", fmt.Errorf("reading the list of %s: %w", kind, err)
		}
		if len(list.Items) > 0 {
			return kind, nil
		}
	}
	return "", nil
}
