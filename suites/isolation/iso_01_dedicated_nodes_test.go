package isolation

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func node(name string, labels map[string]string, taints ...corev1.Taint) corev1.Node {
	return corev1.Node{Name: name, Labels: labels, Spec: corev1.NodeSpec{Taints: taints}}
}

func pod(namespace, name, node string, owner string) corev1.Pod {
	p := corev1.Pod{Namespace: namespace, Name: name, Spec: corev1.PodSpec{NodeName: node}}
	if owner != "" {
		p.OwnerReferences = []metav1.OwnerReference{{Kind: owner}}
	}
	return p
}

func TestPoolNodes(t *testing.T) {
	dedicated := map[string]string{"dedicated": "vault"}
	keepOff := corev1.Taint{Key: "dedicated", Value: "vault", Effect: corev1.TaintEffectNoSchedule}
	selector := corev1.PodSpec{NodeSelector: dedicated}
	pool, err := evaluatePool([]corev1.Node{node("a", dedicated, keepOff), node("b", nil)}, selector)
	if err != nil || len(pool) != 1 || !pool["a"] {
		t.Errorf("pool %v (%v), want a", pool, err)
	}
	affinity := corev1.PodSpec{Affinity: &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
			MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "dedicated", Operator: corev1.NodeSelectorOpIn, Values: []string{"vault"}}},
		}}},
	}}}
	if pool, err := evaluatePool([]corev1.Node{node("a", dedicated, keepOff)}, affinity); err != nil || !pool["a"] {
		t.Errorf("by affinity: pool %v (%v)", pool, err)
	}
	soft := corev1.Taint{Key: "dedicated", Effect: corev1.TaintEffectPreferNoSchedule}
	sick := corev1.Taint{Key: "node.kubernetes.io/unreachable", Effect: corev1.TaintEffectNoSchedule}
	for name, c := range map[string]struct {
		nodes []corev1.Node
		spec  corev1.PodSpec
		want  string
	}{
		"no taint":        {[]corev1.Node{node("a", dedicated)}, selector, "node a in the pool has no NoSchedule taint (it has no taint)"},
		"a soft taint":    {[]corev1.Node{node("a", dedicated, soft)}, selector, "no NoSchedule taint"},
		"a sick node":     {[]corev1.Node{node("a", dedicated, sick)}, selector, "no NoSchedule taint"},
		"no label wanted": {[]corev1.Node{node("a", dedicated, keepOff)}, corev1.PodSpec{}, "require no node label"},
		"no such node":    {[]corev1.Node{node("a", nil, keepOff)}, selector, "dedicated=vault"},
	} {
		if _, err := evaluatePool(c.nodes, c.spec); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestOnlyOnPool(t *testing.T) {
	pool := map[string]bool{"a": true}
	if err := resultOf([]corev1.Pod{pod("vault", "vault-0", "a", "")}, runOnPool(pool)); err != nil {
		t.Error(err)
	}
	for _, elsewhere := range []string{"b", ""} {
		if err := resultOf([]corev1.Pod{pod("vault", "vault-0", elsewhere, "")}, runOnPool(pool)); err == nil {
			t.Errorf("a Vault pod on node %q passes", elsewhere)
		}
	}
	if err := resultOf(nil, runOnPool(pool)); err == nil {
		t.Error("no pod at all passes")
	}
}

func TestNoOtherWorkloads(t *testing.T) {
	pool := map[string]bool{"a": true}
	vault := []corev1.Pod{pod("vault", "vault-0", "a", "StatefulSet")}
	fine := []corev1.Pod{vault[0], pod("kube-system", "proxy", "a", "DaemonSet"), pod("kube-system", "etcd", "a", "Node"), pod("web", "web", "b", "")}
	if err := resultOf(fine, haveNoOtherWorkloads(vault, pool)); err != nil {
		t.Error(err)
	}
	err := resultOf(append(fine, pod("web", "miner", "a", "ReplicaSet")), haveNoOtherWorkloads(vault, pool))
	if err == nil || !strings.Contains(err.Error(), "web/miner on a") {
		t.Errorf("a foreign pod: %v", err)
	}
	for _, namespace := range []string{"vault", "web"} {
		drill := pod(namespace, "drill", "a", "Job")
		drill.Labels = map[string]string{"component": "restore-drill"}
		renewal := pod(namespace, "renewal", "a", "Job")
		renewal.Labels = map[string]string{"component": "certificate-renewal"}
		if err := resultOf([]corev1.Pod{vault[0], drill, renewal}, haveNoOtherWorkloads(vault, pool)); (err == nil) != (namespace == "vault") {
			t.Errorf("a restore drill in namespace %s: %v", namespace, err)
		}
	}
	done := pod("web", "job", "a", "Job")
	done.Status.Phase = corev1.PodSucceeded
	if err := resultOf([]corev1.Pod{done}, haveNoOtherWorkloads(vault, pool)); err != nil {
		t.Errorf("a pod that has ended: %v", err)
	}
}

// A pool that two Vaults share is still dedicated.
func TestAnotherVaultMayShareThePool(t *testing.T) {
	pool := map[string]bool{"a": true}
	vault := []corev1.Pod{pod("vault", "vault-0", "a", "StatefulSet")}
	server := func(container, owner string) corev1.Pod {
		p := pod("payments", "keeper-0", "a", owner)
		p.Spec.Containers = []corev1.Container{{Name: "exporter"}, {Name: container}}
		return p
	}
	drill := pod("payments", "drill", "a", "Job")
	drill.Labels = map[string]string{"component": "restore-drill"}
	expectError(t, "another Vault", resultOf([]corev1.Pod{vault[0], server("vault", "StatefulSet")}, haveNoOtherWorkloads(vault, pool)))
	expectError(t, "an OpenBao", resultOf([]corev1.Pod{vault[0], server("openbao", "StatefulSet")}, haveNoOtherWorkloads(vault, pool)))
	expectError(t, "its restore drill", resultOf([]corev1.Pod{vault[0], drill, server("vault", "StatefulSet")}, haveNoOtherWorkloads(vault, pool)))
	expectError(t, "a database", resultOf([]corev1.Pod{vault[0], server("postgres", "StatefulSet")}, haveNoOtherWorkloads(vault, pool)), "1 unrelated pod is on the pool's nodes: payments/keeper-0 on a")
	expectError(t, "a Deployment", resultOf([]corev1.Pod{vault[0], server("vault", "ReplicaSet")}, haveNoOtherWorkloads(vault, pool)), "payments/keeper-0")
}

// If each pod has its own node, no pool is needed.
func TestOwnNodes(t *testing.T) {
	fargate := map[string]string{"eks.amazonaws.com/compute-type": "fargate"}
	nodes := []corev1.Node{node("a", fargate), node("b", fargate), node("c", nil), node("d", map[string]string{"type": "virtual-kubelet"})}
	for name, c := range map[string]struct {
		on   []string
		want string
	}{
		"all":         {[]string{"a", "b"}, "AWS Fargate"},
		"one has not": {[]string{"a", "c"}, ""},
		"containers":  {[]string{"d"}, "a virtual kubelet"},
		"pending":     {[]string{"a", ""}, ""},
		"no pod":      {nil, ""},
	} {
		var vault []corev1.Pod
		for _, n := range c.on {
			vault = append(vault, pod("vault", "vault-0", n, "StatefulSet"))
		}
		if got := ownNodes(vault, nodes); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestVolumeHelperIsNotAWorkload(t *testing.T) {
	pool := map[string]bool{"a": true}
	helper := pod("local-path-storage", "helper-pod-delete-pvc-0b5c7d1e-52f3-4c1a-9d0e-7a6b5c4d3e2f", "a", "")
	expectError(t, "a pod that restarts", resultOf([]corev1.Pod{helper}, haveNoOtherWorkloads(nil, pool)), helper.Name)
	helper.Spec.RestartPolicy = corev1.RestartPolicyNever
	expectError(t, "a helper", resultOf([]corev1.Pod{helper}, haveNoOtherWorkloads(nil, pool)))
	helper.Name = "debug"
	expectError(t, "another one-off pod", resultOf([]corev1.Pod{helper}, haveNoOtherWorkloads(nil, pool)), "debug")
}

func evaluatePool(nodes []corev1.Node, spec corev1.PodSpec) (map[string]bool, error) {
	return poolNodes(nodes, spec), resultOf(spec, requireTaintedPool(nodes))
}
