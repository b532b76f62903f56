package gate

import (
	"cmp"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/readiness"
)

const drainCheckID = "RES-03"

// workload is a Deployment or StatefulSet in Vault's namespace.
type workload struct {
	manifest.Object
	podLabels labels.Set
	// replicas is the maximum if an autoscaler sets it.
	replicas int32
	// budgets are the names of the PodDisruptionBudgets that select its pods.
	budgets []string
}

// addBlockedDrains reports the PodDisruptionBudgets that refuse every eviction, even those that are already deployed.
// The drains on kind would miss one for the agent injector, which does not run there.
func (g *gate) addBlockedDrains() {
	objects := g.Kind.neighbors()
	workloads := workloadsIn(objects)
	var findings []report.Finding
	add := func(cause string, o manifest.Object, problem, fix string) {
		findings = append(findings, report.Finding{
			Cause: cause, Object: o.GetKind() + " " + o.GetName(), Observed: []string{o.Position() + ": " + problem},
			Advice: &report.Advice{Problem: "a PodDisruptionBudget blocks the upgrade of the node pool", Fix: fix},
		})
	}
	for _, o := range objects {
		budget, isBudget := decode[policyv1.PodDisruptionBudget](o, "PodDisruptionBudget")
		if !isBudget {
			continue
		}
		pods := selectWorkloads(budget, workloads)
		if pods > 0 && readiness.Disruptions(budget, pods) == 0 {
			add("no-eviction", o, fmt.Sprintf("%s allows no eviction of its %s, so a drain never ends", o, english.Count(pods, "pod")),
				"set maxUnavailable to 1")
		}
	}
	for _, w := range workloads {
		if len(w.budgets) > 1 {
			add("overlapping-budgets", w.Object, fmt.Sprintf("PodDisruptionBudgets %s select the pods of %s, and Kubernetes evicts "+
				"no pod that has more than one", english.List(w.budgets), w), "keep only one of them")
		}
	}
	if len(findings) > 0 {
		g.report.Checks = append(g.report.Checks, report.Check{
			ID: drainCheckID, Area: manifestsArea, Level: report.Must, Status: report.Failed, Findings: findings,
			Assertion: "each PodDisruptionBudget in Vault's namespace allows an eviction", Reason: findings[0].Observed[0],
		})
	}
}

// neighbors returns the objects in Vault's namespace.
func (k *Kind) neighbors() []manifest.Object {
	vault, err := k.Manifests.SelectVault(k.Namespace, "")
	if err != nil {
		return nil // the run on kind reports it
	}
	return slices.DeleteFunc(slices.Clone(k.Manifests.Objects), func(o manifest.Object) bool {
		return o.GetNamespace() != "" && vault.GetNamespace() != "" && o.GetNamespace() != vault.GetNamespace()
	})
}

// decode converts an object of one of the kinds. lint reports an object that does not fit its type.
func decode[T any](o manifest.Object, kinds ...string) (typed T, ok bool) {
	if !slices.Contains(kinds, o.GetKind()) {
		return typed, false
	}
	err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &typed)
	return typed, err == nil
}

func workloadsIn(objects []manifest.Object) (workloads []*workload) {
	for _, o := range objects {
		decoded, isWorkload := decode[appsv1.Deployment](o, "Deployment", "StatefulSet") // both have these fields
		if !isWorkload {
			continue
		}
		w := &workload{Object: o, podLabels: decoded.Spec.Template.Labels, replicas: *cmp.Or(decoded.Spec.Replicas, new(int32(1)))}
		for _, other := range objects {
			scaler, isScaler := decode[autoscalingv1.HorizontalPodAutoscaler](other, "HorizontalPodAutoscaler")
			if isScaler && scaler.Spec.ScaleTargetRef.Kind == o.GetKind() && scaler.Spec.ScaleTargetRef.Name == o.GetName() {
				w.replicas = scaler.Spec.MaxReplicas
			}
		}
		workloads = append(workloads, w)
	}
	return workloads
}

// selectWorkloads adds a budget to the workloads that it selects, and returns the number of their pods.
func selectWorkloads(budget policyv1.PodDisruptionBudget, workloads []*workload) (pods int) {
	selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
	if err != nil {
		return 0 // the API server rejects such a budget
	}
	for _, w := range workloads {
		if w.replicas > 0 && selector.Matches(w.podLabels) {
			w.budgets, pods = append(w.budgets, budget.Name), pods+int(w.replicas)
		}
	}
	return pods
}
