package lint

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

var updateRejected = conformance.Cause{
	ID: "update-rejected", Problem: "The API server will reject the update",
	Fix: "Revert the change, or add an object with another name. Do not recreate a PVC: that deletes its data.",
}

var labelPermissionLost = conformance.Cause{
	ID: "label-permission-removed", Problem: "Vault can no longer label its active pod",
	Fix: "Bind a Role that allows get and patch on every Vault pod to Vault's service account, and pass it to lint.",
}

// immutableFields are by kind. Package upgrade compares those of Vault's workload.
var immutableFields = map[string][]string{
	"Service": {"spec.clusterIP"}, "PersistentVolumeClaim": {"spec.storageClassName", "spec.accessModes", "spec.volumeName"},
	"RoleBinding": {"roleRef.kind", "roleRef.name"}, "ClusterRoleBinding": {"roleRef.name"}, "Secret": {"type"},
}

// text returns a field for comparison; empty if the object lacks it.
func (o *stored) text(path string) string {
	if value, _, _ := unstructured.NestedFieldNoCopy(o.Object, strings.Split(path, ".")...); value != nil {
		return fmt.Sprint(value)
	}
	return ""
}

// rejectedField returns a field whose change the API server rejects. It may have filled in one that old lacks.
func rejectedField(old, next *stored) string {
	for _, path := range immutableFields[old.GetKind()] {
		if from, to := old.text(path), next.text(path); from != to && to != "" && (from != "" || to == "None") {
			return path
		}
	}
	const size = "spec.resources.requests.storage"
	from, _ := resource.ParseQuantity(old.text(size))
	if to, err := resource.ParseQuantity(next.text(size)); err == nil && to.Cmp(from) < 0 && old.GetKind() == "PersistentVolumeClaim" {
		return size
	}
	if old.Object["immutable"] == true && !reflect.DeepEqual(old.Object["data"], next.Object["data"]) {
		return "data"
	}
	return ""
}

// compareObjects adds the objects around Vault that cannot be updated, or that Helm and GitOps tools would prune.
func compareObjects(base, next subject, result *upgrade.ManifestResult) {
	claim := base.start.DataClaim()
	objects, remaining := map[string]objectKey{}, map[string]bool{}
	for key, o := range base.store.index {
		if o.source.Unstructured != nil && (key.namespace == "" || key.namespace == base.store.namespace) {
			objects[o.GetKind()+" "+key.name] = key
		}
	}
	// purpose describes what clients lose with an object, whatever its name is.
	purpose := func(s subject, o *stored) string {
		account := "name:" + cmp.Or(s.start.Spec.ServiceAccountName, "default") + " "
		switch {
		case o.text("roleRef.name") == "system:auth-delegator" && strings.Contains(o.text("subjects"), account):
			return "Kubernetes logins fail if Vault reviews tokens with its own service account"
		case strings.Contains(o.text("webhooks"), "name:vault.hashicorp.com"):
			return "pods that request an agent start without one"
		}
		return ""
	}
	for _, o := range next.store.index {
		remaining[purpose(next, o)] = true
	}
	config, _ := next.start.Config().Parse()
	labeling := base.labelGrant()
	labelsLost := labeling != nil && len(config.ServiceRegistration.OfType("kubernetes")) > 0 && next.labelGrant() == nil
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		old, now := base.store.index[objects[name]], next.store.index[objects[name]]
		kept := neverPruned(old) || base.store.namespace != next.store.namespace
		// The checks of the new manifests report an API that they still have.
		if base.store.owner.own[old.source.Unstructured] && hasRemovedAPI(old.Unstructured) && (now == nil || !hasRemovedAPI(now.Unstructured)) {
			result.Warnings = append(result.Warnings, fmt.Sprintf("%s is deployed with the apiVersion %s, which Kubernetes no longer serves: "+
				"helm upgrade fails until helm mapkubeapis has rewritten the stored release", name, old.GetAPIVersion()))
		}
		switch warn := func(effect string) { result.Warnings = append(result.Warnings, name+" is removed: "+effect) }; {
		case now != nil && now.source.Unstructured != nil:
			if field := rejectedField(old, now); field != "" {
				result.Fail(upgrade.ImmutableID, assess.Defect{Cause: updateRejected.Of(name + "/" + field), Where: name, What: "Kubernetes does not permit this change of " + field})
			}
		case kept:
		case name == "PersistentVolumeClaim "+claim:
			result.Fail(upgrade.NextStartID, assess.Defect{Cause: nextstart.VolumeLost.Of(claim), Where: name, What: "it has Vault's data and is removed, so Helm or a GitOps tool deletes it"})
		case labelsLost && (name == labeling.role || name == labeling.binding):
			labelsLost = false // one finding for the role and its binding
			result.Fail(upgrade.NextStartID, assess.Defect{
				Cause: labelPermissionLost, Where: name,
				What: "it is removed, so service_registration cannot set the active label, and the active Service does not follow a failover",
			})
		case name == "Namespace "+base.store.namespace:
			warn("a tool that prunes it deletes Vault and its PVCs")
		case name == "ServiceAccount "+next.start.Spec.ServiceAccountName,
			slices.ContainsFunc(next.start.Absent(), func(o podspec.Object) bool { return name == string(o.Kind)+" "+o.Name }):
			warn("Vault's pods still require it, and do not start unless it is created elsewhere")
		case !remaining[purpose(base, old)]:
			warn(purpose(base, old))
		}
	}
	before, _ := base.allowedClients()
	if after, policy := next.allowedClients(); !after.Has("") && !after.IsSuperset(before) {
		result.Warnings = append(result.Warnings, "NetworkPolicy "+policy+": the ingress rules for Vault's API lose or change a source: confirm that they still allow every client")
	}
	if claim != "" && base.store.namespace != next.store.namespace {
		result.Fail(upgrade.NextStartID, assess.Defect{Cause: nextstart.VolumeLost.Of(next.store.namespace), Where: next.target.Workload(), What: "it moves to another namespace, but its data stays on PVC " + claim})
	}
}

// neverPruned reports whether Helm, Argo CD or Flux keeps an object that is removed from the manifests.
func neverPruned(o *stored) bool {
	const flux = "kustomize.toolkit.fluxcd.io/prune"
	a := o.GetAnnotations()
	return a["helm.sh/resource-policy"] == "keep" || strings.Contains(a["argocd.argoproj.io/sync-options"], "Prune=false") ||
		cmp.Or(a[flux], o.GetLabels()[flux]) == "disabled"
}

// allowedClients returns the sources that can reach Vault's API, with "" for all, and a NetworkPolicy that limits them.
func (s subject) allowedClients() (all sets.Set[string], policy string) {
	all = sets.New[string]()
	var ports []corev1.ContainerPort
	for _, c := range s.start.Spec.Containers {
		ports = append(ports, c.Ports...)
	}
	for _, o := range s.store.index {
		var p networkingv1.NetworkPolicy
		if o.GroupVersionKind() != networkingv1.SchemeGroupVersion.WithKind("NetworkPolicy") || json.Unmarshal(o.json, &p) != nil {
			continue
		}
		if p.Namespace != s.store.namespace || !kube.SelectorMatches(&p.Spec.PodSelector, s.store.owner.podLabels) ||
			!kube.PolicyRestricts(p, networkingv1.PolicyTypeIngress) {
			continue
		}
		policy = max(policy, p.Name)
		for _, rule := range p.Spec.Ingress {
			if !kube.OpensPort(rule.Ports, int32(s.target.Port()), ports) {
				continue
			}
			if len(rule.From) == 0 {
				all.Insert("")
			}
			for _, peer := range rule.From {
				all.Insert(peer.String())
			}
		}
	}
	if policy == "" {
		all.Insert("")
	}
	return all, policy
}

func transitionFinding(d assess.Defect, workload string) report.Finding {
	return report.Finding{Cause: d.Cause.ID, Object: workload, Observed: []string{d.Where + ": " + d.What}, Advice: &report.Advice{
		Rank: int(cmp.Or(d.Cause.Risk, conformance.RiskOutage)), Problem: d.Cause.Problem, Fix: d.Cause.Fix,
	}}
}
