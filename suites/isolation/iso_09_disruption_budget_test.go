package isolation

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func budgetOf(name string, selector map[string]string, edit func(*policyv1.PodDisruptionBudgetSpec)) policyv1.PodDisruptionBudget {
	one, always := intstr.FromInt32(1), policyv1.AlwaysAllow
	b := policyv1.PodDisruptionBudget{
		Name: name, Namespace: "vault", CreationTimestamp: metav1.NewTime(time.Date(2026, 3, 1, 2, 3, 4, 0, time.UTC)),
		Spec: policyv1.PodDisruptionBudgetSpec{MaxUnavailable: &one, UnhealthyPodEvictionPolicy: &always, Selector: &metav1.LabelSelector{MatchLabels: selector}},
	}
	if edit != nil {
		edit(&b.Spec)
	}
	return b
}

func TestBudgetOver(t *testing.T) {
	v0, v1 := pod("vault", "vault-0", "a", ""), pod("vault", "vault-1", "b", "")
	v0.Labels, v1.Labels = vaultLabels, vaultLabels
	pods := []corev1.Pod{v0, v1}
	right, web := budgetOf("vault", vaultLabels, nil), budgetOf("web", map[string]string{"app": "web"}, nil)
	both := []policyv1.PodDisruptionBudget{web, right}
	if b, err := budgetsOf(pods[0], both)[0], resultOf(pods, haveOneBudgetEach(both)); err != nil || b.Name != "vault" {
		t.Errorf("budget %s (%v)", b.Name, err)
	}
	for name, c := range map[string]struct {
		pods    []corev1.Pod
		budgets []policyv1.PodDisruptionBudget
		want    string
	}{
		"none":        {pods, nil, "no PodDisruptionBudget selects Vault pod vault-0 (the namespace has 0"},
		"of others":   {pods, []policyv1.PodDisruptionBudget{web}, "(the namespace has 1)"},
		"two":         {pods, []policyv1.PodDisruptionBudget{right, budgetOf("all", nil, nil)}, "selected by 2 PodDisruptionBudgets (vault, all)"},
		"of one pod":  {append([]corev1.Pod{pod("vault", "vault-9", "c", "")}, pods...), []policyv1.PodDisruptionBudget{right}, "vault-9"},
		"no selector": {pods, []policyv1.PodDisruptionBudget{budgetOf("vault", nil, func(s *policyv1.PodDisruptionBudgetSpec) { s.Selector = nil })}, "no PodDisruptionBudget selects"},
		"no pod":      {nil, []policyv1.PodDisruptionBudget{right}, "no Vault pod"},
	} {
		err := resultOf(c.pods, haveOneBudgetEach(c.budgets))
		expectError(t, name, err, c.want)
	}
}

func TestEvictsUnhealthy(t *testing.T) {
	healthy := policyv1.IfHealthyBudget
	expectError(t, "right", resultOf(budgetOf("vault", nil, nil), allowUnhealthyEvictions()))
	for name, c := range map[string]struct {
		edit func(*policyv1.PodDisruptionBudgetSpec)
		want string
	}{
		"if healthy":  {func(s *policyv1.PodDisruptionBudgetSpec) { s.UnhealthyPodEvictionPolicy = &healthy }, "unhealthyPodEvictionPolicy is IfHealthyBudget, want AlwaysAllow"},
		"the default": {func(s *policyv1.PodDisruptionBudgetSpec) { s.UnhealthyPodEvictionPolicy = nil }, "not set (IfHealthyBudget)"},
	} {
		expectError(t, name, resultOf(budgetOf("vault", nil, c.edit), allowUnhealthyEvictions()), c.want)
	}
}

// Five pods tolerate the loss of two, and HashiCorp's chart allows a drain to evict that many.
func TestCheckDisruptionLimit(t *testing.T) {
	number, percent := intstr.FromInt32, intstr.FromString
	most := func(v intstr.IntOrString) func(*policyv1.PodDisruptionBudgetSpec) {
		return func(s *policyv1.PodDisruptionBudgetSpec) { s.MaxUnavailable = &v }
	}
	least := func(v intstr.IntOrString) func(*policyv1.PodDisruptionBudgetSpec) {
		return func(s *policyv1.PodDisruptionBudgetSpec) { s.MaxUnavailable, s.MinAvailable = nil, &v }
	}
	raft, consul := target.Traits{Storage: "raft"}, target.Traits{Storage: "consul"}
	for name, c := range map[string]struct {
		traits   target.Traits
		replicas int
		edit     func(*policyv1.PodDisruptionBudgetSpec)
		want     []string
	}{
		"one of three":              {raft, 3, most(number(1)), nil},
		"two of five":               {raft, 5, most(number(2)), nil},
		"one of five":               {raft, 5, most(number(1)), nil},
		"two have to stay":          {raft, 3, least(number(2)), nil},
		"a third":                   {raft, 3, most(percent("33%")), nil},
		"all but one, with Consul":  {consul, 3, most(number(2)), nil},
		"two of three":              {raft, 3, most(number(2)), []string{"PodDisruptionBudget vault (created 2026-03-01T02:03:04Z): maxUnavailable is 2", "2 of 3 pods at once, want maxUnavailable 1 at most"}},
		"three of five":             {raft, 5, most(number(3)), []string{"want maxUnavailable 2 at most"}},
		"two of three who vote":     {target.Traits{Storage: "raft", Voters: 3}, 6, most(number(2)), []string{"want maxUnavailable 1 at most"}},
		"more than a third":         {raft, 3, most(percent("34%")), []string{"maxUnavailable is 34%"}},
		"one has to stay":           {raft, 3, least(number(1)), []string{"minAvailable is 1", "2 of 3 pods"}},
		"all have to stay":          {raft, 3, least(number(3)), []string{"minAvailable is 3", "no node can be drained"}},
		"none may go":               {raft, 3, most(number(0)), []string{"no node can be drained"}},
		"neither is set":            {raft, 3, func(s *policyv1.PodDisruptionBudgetSpec) { s.MaxUnavailable = nil }, []string{"neither maxUnavailable nor minAvailable is set"}},
		"two pods, which need both": {raft, 2, most(number(1)), []string{"want at least three"}},
		"one voter of three pods":   {target.Traits{Storage: "raft", Voters: 1}, 3, most(number(1)), []string{"three voters"}},
	} {
		b := budgetOf("vault", nil, c.edit)
		expectError(t, name, resultOf(b, limitDisruptions(c.replicas, spare(c.traits, c.replicas))), c.want...)
	}
}

// The budget counts a sealed pod as healthy if it is Ready.
func TestCountsSealed(t *testing.T) {
	vault := &target.Target{Container: "vault"}
	spec := func(path string) corev1.PodSpec {
		return corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", ReadinessProbe: &corev1.Probe{HTTPGet: &corev1.HTTPGetAction{Path: path}}}}}
	}
	expectError(t, "sealed is not ready", countsSealed(spec("/v1/sys/health?standbyok=true"), vault))
	expectError(t, "sealed is ready", countsSealed(spec("/v1/sys/health?standbyok=true&sealedcode=204&uninitcode=204"), vault), "sealedcode=204", "a drain can evict another pod")
	expectError(t, "unknown path", countsSealed(spec("/ready"), vault), "cannot determine whether the readiness probe passes")
}

func TestEvictable(t *testing.T) {
	const spent = "Cannot evict pod as it would violate the pod's disruption budget."
	right := []eviction{{"vault-1", undisturbed, ""}, {"vault-1", sealed, ""}, {"vault-2", otherSealed, spent}}
	expectError(t, "right", resultOf(right, respectBudget(1)))
	for name, c := range map[string]struct {
		at     int
		refuse string
		want   string
	}{
		"a drain hangs":        {0, spent, "eviction of pod vault-1 while all Vault pods are healthy is denied (" + spent},
		"a sealed pod stays":   {1, spent, "eviction of pod vault-1 while it is sealed is denied"},
		"two may go":           {2, "", "eviction of healthy pod vault-2 while another pod is sealed is allowed"},
		"the reason is passed": {1, spent, "would violate"},
	} {
		broken := append([]eviction{}, right...)
		broken[c.at].refusal = c.refuse
		expectError(t, name, resultOf(broken, respectBudget(1)), c.want)
	}
	two := append([]eviction{}, right...)
	two[2].refusal = ""
	expectError(t, "two of five may go", resultOf(two, respectBudget(2)))
	expectError(t, "not tried", resultOf(right[:1], respectBudget(1)), "no eviction was tested while it is sealed", "while another pod is sealed")
}
