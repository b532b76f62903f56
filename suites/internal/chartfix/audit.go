package chartfix

import (
	"cmp"
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// chartResources are those of the objects that the template looks up. The audit's role may list all of them.
var chartResources = []schema.GroupVersionResource{
	{Group: "apps", Version: "v1", Resource: "statefulsets"},
	{Version: "v1", Resource: "services"},
	{Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "roles"},
	{Group: "policy", Version: "v1", Resource: "poddisruptionbudgets"},
	{Group: "networking.k8s.io", Version: "v1", Resource: "networkpolicies"},
	{Group: "networking.k8s.io", Version: "v1", Resource: "ingresses"},
	{Group: "route.openshift.io", Version: "v1", Resource: "routes"},
}

// ForAudit returns the values and the objects that fix the findings of an audit. It only reads. Both are empty unless
// the Vault is from HashiCorp's chart.
func ForAudit(ctx context.Context, t *target.Target, r *report.Report) (values, objects string, err error) {
	findings := openFindings(r)
	checks := Checks(findings)
	if len(checks) == 0 || t.StatefulSet == "" {
		return "", "", nil
	}
	t, err = t.AsManifests(ctx, nil) // a fix must not repeat what admission has added to the pods
	if err != nil {
		return "", "", err
	}
	start, err := nextstart.ReadManifests(ctx, t)
	if err != nil || !Applies(start) {
		return "", "", err
	}
	live, err := listObjects(ctx, t)
	if err != nil {
		return "", "", err
	}
	return New(ctx, t, start, live, findings).Fix(checks, true)
}

// openFindings returns the findings that are not accepted, followed by the warnings.
func openFindings(r *report.Report) (open []Finding) {
	for _, c := range r.Checks {
		for _, f := range c.Findings {
			blockedBy := cmp.Or(f.BlockedBy, c.BlockedBy)
			onlyBlocked := blockedBy != "" && f.Cause == report.OtherCause
			accepted := r.Accepts(report.Check{ID: cmp.Or(blockedBy, c.ID), Findings: []report.Finding{f}})
			if !onlyBlocked && !accepted {
				open = append(open, Finding{c.ID, f.Cause})
			}
		}
	}
	for _, w := range r.Warnings() {
		if !w.NotTested {
			open = append(open, Finding{Check: w.Check})
		}
	}
	return open
}

func listObjects(ctx context.Context, t *target.Target) (map[string]any, error) {
	client, err := dynamic.NewForConfig(t.Config)
	if err != nil {
		return nil, err
	}
	objects := map[string]any{}
	for _, resource := range chartResources {
		list, err := client.Resource(resource).Namespace(t.Namespace).List(ctx, metav1.ListOptions{})
		if apierrors.IsNotFound(err) { // only OpenShift has routes
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("listing the %s: %w", resource.Resource, err)
		}
		for _, o := range list.Items {
			objects[o.GetKind()+" "+o.GetName()] = o.Object
		}
	}
	return objects, nil
}
