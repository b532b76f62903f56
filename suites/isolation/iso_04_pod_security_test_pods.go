package isolation

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// admissionCase is a pod whose admission is tested, with the expected decision.
type admissionCase struct {
	what  string
	pod   *corev1.Pod
	admit bool
	// still reports whether an admitted pod still has the violation, which a mutating admission controller may remove.
	still func(corev1.PodSpec) bool
}

// intruders returns pods that must be rejected, each with one violation, and a control pod without violations that
// must be admitted.
func intruders(p *probeSet) []admissionCase {
	undisturbed := func() *corev1.Pod { return p.manifest(probePod{role: "applicant"}, "sleep") }
	list := []admissionCase{{what: "a restricted pod", pod: undisturbed(), admit: true}}
	for _, c := range []struct {
		what   string
		change func(*corev1.PodSpec)
		still  func(corev1.PodSpec) bool
	}{
		{"a privileged pod", func(s *corev1.PodSpec) {
			s.Containers[0].SecurityContext.AllowPrivilegeEscalation = nil
			s.Containers[0].SecurityContext.Privileged = new(true)
		}, func(s corev1.PodSpec) bool { c := contextOf(s); return c.Privileged != nil && *c.Privileged }},
		{"a pod with hostNetwork", func(s *corev1.PodSpec) { s.HostNetwork = true }, func(s corev1.PodSpec) bool { return s.HostNetwork }},
		{"a pod with a hostPath volume", func(s *corev1.PodSpec) {
			s.Volumes = []corev1.Volume{{Name: "host", HostPath: &corev1.HostPathVolumeSource{Path: "/"}}}
		}, func(s corev1.PodSpec) bool {
			return slices.ContainsFunc(s.Volumes, func(v corev1.Volume) bool { return v.HostPath != nil })
		}},
		// The last two comply with "baseline"; only "restricted" rejects them.
		{"a pod that can run as root", func(s *corev1.PodSpec) { s.SecurityContext.RunAsNonRoot = nil }, mayBeRoot},
		{"a pod with capabilities", func(s *corev1.PodSpec) { s.Containers[0].SecurityContext.Capabilities = nil }, func(s corev1.PodSpec) bool {
			c := contextOf(s).Capabilities
			return c == nil || !slices.Contains(c.Drop, "ALL")
		}},
	} {
		pod := undisturbed()
		c.change(&pod.Spec)
		list = append(list, admissionCase{what: c.what, pod: pod, still: c.still})
	}
	return list
}

// contextOf returns the security context of a pod's only container.
func contextOf(s corev1.PodSpec) corev1.SecurityContext {
	if len(s.Containers) == 0 || s.Containers[0].SecurityContext == nil {
		return corev1.SecurityContext{}
	}
	return *s.Containers[0].SecurityContext
}

// mayBeRoot reports whether a pod's only container is allowed to run as root.
func mayBeRoot(s corev1.PodSpec) bool {
	own, pod := contextOf(s), cmp.Or(s.SecurityContext, &corev1.PodSecurityContext{})
	nonRoot, user := cmp.Or(own.RunAsNonRoot, pod.RunAsNonRoot), cmp.Or(own.RunAsUser, pod.RunAsUser)
	return (nonRoot == nil || !*nonRoot) && (user == nil || *user == 0)
}

// constraintAnnotation names the security context constraint by which OpenShift admitted a pod.
const constraintAnnotation = "openshift.io/scc"

// forWorkloads converts an admission to a rejection if it depended on the kubeconfig user's permissions. OpenShift
// also admits a pod under the constraints that its creator may use, which does not apply to pods that controllers
// create. The deciding permissions are then those of the default service account and of Vault's.
func (r *admissionDecision) forWorkloads(ctx context.Context, t *target.Target, vault string) error {
	if r.admit || r.refusal != "" || r.constraint == "" {
		return nil
	}
	for _, account := range slices.Compact([]string{"default", cmp.Or(vault, "default")}) {
		observed, err := reviewAccess(ctx, t, account, accessRequest{
			Namespace: t.Namespace, Group: "security.openshift.io", Resource: "securitycontextconstraints", Name: r.constraint, Verb: "use"})
		if err != nil {
			return err
		}
		if observed.allowed {
			return nil
		}
	}
	r.refusal = fmt.Sprintf("security context constraint %s admits it for the kubeconfig user, but not for the namespace's service accounts", r.constraint)
	return nil
}
