package isolation

import (
	"errors"
	"testing"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestEnforces(t *testing.T) {
	ns := corev1.Namespace{
		Name: "vault", CreationTimestamp: metav1.NewTime(time.Date(2026, 3, 1, 2, 3, 4, 0, time.UTC)), Labels: map[string]string{enforceLabel: restricted}}
	expectError(t, "restricted", enforces(ns))
	for _, level := range []string{"baseline", "privileged", ""} {
		ns.Labels[enforceLabel] = level
		expectError(t, level, enforces(ns), "namespace vault", level+", want restricted", "2026-03-01T02:03:04Z")
	}
	ns.Labels = map[string]string{"pod-security.kubernetes.io/warn": restricted}
	expectError(t, "only warns", enforces(ns), "not set")
}

func TestIntruders(t *testing.T) {
	list := intruders(&probeSet{check: "iso-04", run: "r1"})
	if len(list) != 6 || !list[0].admit || mayTrace(list[0].pod.Spec.Containers[0].SecurityContext) != "" {
		t.Fatalf("applicants %+v", list)
	}
	broken := 0
	for _, a := range list[1:] {
		s, c := a.pod.Spec, a.pod.Spec.Containers[0].SecurityContext
		if a.admit {
			t.Errorf("%s should be refused", a.what)
		}
		for _, violation := range []bool{
			c.Privileged != nil && *c.Privileged, s.HostNetwork, len(s.Volumes) == 1 && s.Volumes[0].HostPath != nil, s.SecurityContext.RunAsNonRoot == nil, c.Capabilities == nil,
		} {
			if violation {
				broken++
			}
		}
	}
	if broken != 5 {
		t.Errorf("%d violations in 5 pods, want one each", broken)
	}
}

func TestVaultPodCopies(t *testing.T) {
	template := corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", VolumeMounts: []corev1.VolumeMount{{Name: "data"}, {Name: "tls"}, {Name: "data"}}}}, Volumes: []corev1.Volume{{Name: "tls"}}}}
	live := pod("vault", "vault-0", "n1", "")
	live.Spec.HostNetwork, live.Spec.Hostname = true, "vault-0"
	list := vaultPodCopies(template, []corev1.Pod{live}, "r1")
	if len(list) != 2 || len(list[0].pod.Spec.Volumes) != 2 || list[0].pod.Spec.Volumes[1].Name != "data" {
		t.Fatalf("residents %+v, want the template with its claimed volume", list)
	}
	if p := list[1].pod; !p.Spec.HostNetwork || p.Spec.NodeName != "" || p.Spec.Hostname != "" || p.Labels[target.RunLabel] != "r1" || list[0].pod.Name == p.Name {
		t.Errorf("resident %+v, want the pod as it is, but not bound to its node", p)
	}
	if len(template.Spec.Volumes) != 1 {
		t.Error("the template itself was changed")
	}
}

func TestApplyIsADryRun(t *testing.T) {
	client := fake.NewClientset()
	var answer error
	client.PrependReactor("create", "pods", func(action kubetesting.Action) (bool, runtime.Object, error) {
		options := action.(kubetesting.CreateActionImpl).CreateOptions
		if len(options.DryRun) != 1 || options.DryRun[0] != metav1.DryRunAll {
			t.Errorf("a pod was really created: %+v", options)
		}
		return true, &corev1.Pod{}, answer
	})
	vault := &target.Target{Namespace: "vault", Client: client}
	a := admissionCase{what: "a pod", pod: &corev1.Pod{Name: "p"}}
	if r, err := apply(t.Context(), vault, a); err != nil || r.refusal != "" {
		t.Errorf("admitted: %+v (%v)", r, err)
	}
	answer = apierrors.NewForbidden(schema.GroupResource{Resource: "pods"}, "p", errors.New(`violates PodSecurity "restricted:latest"`))
	r, err := apply(t.Context(), vault, a)
	if err != nil {
		t.Error(err)
	}
	expectError(t, "refused", errors.New(r.refusal), "PodSecurity")
	// An exceeded quota is not an admission decision.
	answer = apierrors.NewForbidden(schema.GroupResource{Resource: "pods"}, "p", errors.New("exceeded quota: small, requested: pods=1, used: pods=3, limited: pods=3"))
	for _, admit := range []bool{false, true} {
		_, err = apply(t.Context(), vault, admissionCase{what: "a pod", pod: a.pod, admit: admit})
		expectError(t, "rejected only by a quota", err, "cannot test whether", "exceeded quota: small")
	}
	answer = apierrors.NewBadRequest(`admission webhook "policy" denied the request: no team label`)
	_, err = apply(t.Context(), vault, admissionCase{what: "Vault pod vault-0 as it is", pod: a.pod, admit: true})
	expectError(t, "a Vault pod rejected only by a webhook", err, "cannot test whether", "no team label")
	answer = apierrors.NewInternalError(errors.New("no etcd"))
	_, err = apply(t.Context(), vault, a)
	expectError(t, "a broken cluster", err, "admission of a pod in namespace vault", "no etcd")
}

func TestAdmission(t *testing.T) {
	good := admissionCase{what: "Vault pod vault-0 as it is", admit: true}
	bad := admissionCase{what: "a privileged pod"}
	const violates = `pods "x" is forbidden: violates PodSecurity "restricted:latest": privileged`
	ruled := func(refusals ...string) []admissionDecision {
		return []admissionDecision{{admissionCase: good, refusal: refusals[0]}, {admissionCase: bad, refusal: refusals[1]}}
	}
	expectError(t, "right", resultOf(ruled("", violates), admitOnlyRestrictedPods("vault")))
	expectError(t, "Vault is refused", resultOf(ruled(violates, violates), admitOnlyRestrictedPods("vault")), "vault-0 as it is is rejected", "privileged")
	expectError(t, "all is admitted", resultOf(ruled("", ""), admitOnlyRestrictedPods("vault")), "in namespace vault, a privileged pod is admitted")
	// Any admission controller may reject the pod, such as OpenShift's constraints or a policy engine.
	for _, refusal := range []string{
		`pods "x" is forbidden: unable to validate against any security context constraint: [provider restricted-v2: Privileged containers are not allowed]`,
		`admission webhook "validate.kyverno.svc-fail" denied the request`,
	} {
		expectError(t, refusal, resultOf(ruled("", refusal), admitOnlyRestrictedPods("vault")))
		if got := refusals(ruled("", refusal)); got != refusal {
			t.Errorf("refused for %q, want %q", got, refusal)
		}
	}
	if n := countRefused(ruled("", violates)); n != 1 {
		t.Errorf("%d refused", n)
	}
}

// Admission may mutate a pod to comply instead of rejecting it.
func TestPodMutatedToComply(t *testing.T) {
	client := fake.NewClientset()
	mutate := true
	client.PrependReactor("create", "pods", func(action kubetesting.Action) (bool, runtime.Object, error) {
		made := action.(kubetesting.CreateAction).GetObject().(*corev1.Pod).DeepCopy()
		if mutate {
			no, user := false, int64(1000680000)
			made.Spec.HostNetwork, made.Spec.Volumes, made.Spec.SecurityContext.RunAsUser = false, nil, &user
			made.Spec.Containers[0].SecurityContext.Privileged = &no
			made.Spec.Containers[0].SecurityContext.Capabilities = &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}
		}
		return true, made, nil
	})
	vault := &target.Target{Namespace: "vault", Client: client}
	for _, mutate = range []bool{true, false} {
		var decisions []admissionDecision
		for _, a := range intruders(&probeSet{check: "iso-04", run: "r1"}) {
			observed, err := apply(t.Context(), vault, a)
			if err != nil {
				t.Fatal(err)
			}
			decisions = append(decisions, observed)
		}
		want := 0
		if mutate {
			want = 5
		}
		if n := countRefused(decisions); n != want {
			t.Errorf("mutated %t: %d of the test pods count as rejected, want %d: %+v", mutate, n, want, decisions)
		}
	}
}

// OpenShift lets a cluster administrator create pods that the namespace's workloads cannot.
func TestPodAdmittedOnlyForTheKubeconfigUser(t *testing.T) {
	client := fake.NewClientset()
	var may string // the account that may use the constraint
	client.PrependReactor("create", "subjectaccessreviews", func(action kubetesting.Action) (bool, runtime.Object, error) {
		review := action.(kubetesting.CreateAction).GetObject().(*authorizationv1.SubjectAccessReview)
		attributes := review.Spec.ResourceAttributes
		if attributes.Resource != "securitycontextconstraints" || attributes.Name != "privileged" || attributes.Verb != "use" {
			t.Errorf("asked for %+v", attributes)
		}
		review.Status.Allowed = review.Spec.User == "system:serviceaccount:vault:"+may
		return true, review, nil
	})
	vault := &target.Target{Namespace: "vault", Client: client}
	for _, c := range []struct {
		may, constraint string
		refused         bool
	}{{"", "privileged", true}, {"default", "privileged", false}, {"keeper", "privileged", false}, {"", "", false}} {
		may = c.may
		r := admissionDecision{what: "a privileged pod", constraint: c.constraint}
		if err := r.forWorkloads(t.Context(), vault, "keeper"); err != nil || (r.refusal != "") != c.refused {
			t.Errorf("constraint %q, which account %q may use: refusal %q (%v), want one: %t", c.constraint, c.may, r.refusal, err, c.refused)
		}
	}
}

func TestStartable(t *testing.T) {
	vault := func(image string) corev1.PodSpec {
		return corev1.PodSpec{Containers: []corev1.Container{{Name: "sidecar", Image: "bootstrap:2.0.1"}, {Name: "vault", Image: image}}}
	}
	next := corev1.PodTemplateSpec{Spec: vault("hashicorp/vault:2.0.1")}
	live := corev1.Pod{Spec: vault("hashicorp/vault:1.21.1"), Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "vault", Ready: true}}}}
	expectError(t, "an upgrade that cannot start", resultOf(next, haveStartableImages([]corev1.Pod{live})), "container vault", "hashicorp/vault:2.0.1", "IPC_LOCK", "use Vault 2.0.2")
	expectError(t, "the version that runs", resultOf(corev1.PodTemplateSpec{Spec: live.Spec}, haveStartableImages([]corev1.Pod{live})))
	live.Spec = vault("hashicorp/vault:2.0.1")
	expectError(t, "an image that already runs", resultOf(next, haveStartableImages([]corev1.Pod{live})))
	live.Status.ContainerStatuses[0].Ready = false
	expectError(t, "an upgrade that hangs at its first pod", resultOf(next, haveStartableImages([]corev1.Pod{live})), "IPC_LOCK")
}
