package isolation

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// foreignPolicies lists the API paths of network policy types other than Kubernetes' NetworkPolicy. Such a policy may
// allow Vault pods based on a label that a probe pod lacks.
var foreignPolicies = []struct{ group, path string }{
	{"cilium.io", "v2/namespaces/NAMESPACE/ciliumnetworkpolicies"},
	{"cilium.io", "v2/ciliumclusterwidenetworkpolicies"},
	{"crd.projectcalico.org", "v1/namespaces/NAMESPACE/networkpolicies"},
	{"crd.projectcalico.org", "v1/globalnetworkpolicies"},
	{"policy.networking.k8s.io", "v1alpha1/adminnetworkpolicies"},
}

// unlessOthersOpen downgrades the finding that NetworkPolicies block required traffic to a note if the cluster has
// other types of policy, which may allow that traffic.
func unlessOthersOpen(ctx context.Context, r *conformance.Case, cut error) (still, err error) {
	if cut == nil {
		return nil, nil
	}
	kind, err := foreignPolicy(ctx, r.Target.Client, r.Target.Namespace)
	if err != nil || kind == "" {
		return cut, err
	}
	r.Omit("the rules of %s", kind)
	r.Note("%v; this is not a failure, because %s may allow what the Kubernetes NetworkPolicies do not", cut, kind)
	return nil, nil
}

// foreignPolicy returns one of the foreignPolicies kinds that has objects in the cluster, or "" otherwise.
func foreignPolicy(ctx context.Context, client kubernetes.Interface, namespace string) (string, error) {
	groups, err := client.Discovery().ServerGroups()
	if err != nil {
		return "", fmt.Errorf("listing the cluster's API groups: %w", err)
	}
	known := map[string]bool{}
	for _, g := range groups.Groups {
		known[g.Name] = true
	}
	for _, p := range foreignPolicies {
		if !known[p.group] {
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
