package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
)

// The parts of the checks that vaultproof lint runs. Those of the network policies are in static_policies.go.
var (
	_ = conformance.Lint(iso01, conformance.Static{
		Body: ofTemplate(selectsPool), Remaining: "the taints of the nodes, and the other pods on them", Settings: []string{"nodeSelector", "nodeAffinity"},
	})
	_ = conformance.Lint(iso02, conformance.Static{
		Body: ofTemplate(requiresAntiAffinity), Remaining: "the nodes that the pods run on", Settings: []string{"podAntiAffinity", "affinity"},
	})
	_ = conformance.Lint(iso03, conformance.Static{
		Body: ofTemplate(spreads), Remaining: "the zones of the nodes and the volumes", Settings: []string{"topologySpreadConstraints"},
	})
	_ = conformance.Lint(iso04, conformance.Static{
		Body: staticPodSecurity, Remaining: "what the namespace admits", Settings: []string{"hostNetwork", "hostPID", "hostIPC", "hostPath", "securityContext"},
	})
	_ = conformance.Lint(iso07, conformance.Static{
		Body: staticPermissions, Remaining: "roles and bindings that are not in the manifests", Settings: []string{"rules", "roleRef"},
	})
	_ = conformance.Lint(iso08, conformance.Static{
		Body: staticMlock, Remaining: "core dumps and swap", Settings: []string{"storage"},
	})
	_ = conformance.Lint(iso09, conformance.Static{
		Decisive: true, Remaining: "the eviction of a sealed pod",
		Settings: []string{"unhealthyPodEvictionPolicy", "maxUnavailable", "minAvailable", "readinessProbe", "spec"},
	})
	_ = conformance.Lint(iso10, conformance.Static{
		Remaining: "the processes that Vault's container sees", Settings: []string{"shareProcessNamespace", "hostPID"},
	})
	_ = conformance.Lint(iso11, conformance.Static{
		Remaining: "objects that are not in the manifests", Settings: []string{"stringData", "data", "env", "annotations"},
	})
)

func ofTemplate(evaluate func(corev1.PodTemplateSpec) error) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		template, err := r.Target.Template(ctx)
		if err != nil {
			return r.ObservationError(err)
		}
		return evaluate(template)
	}
}

func selectsPool(template corev1.PodTemplateSpec) error {
	wantedLabels := requiredLabels(template.Spec)
	if len(wantedLabels) == 0 {
		_, err := poolNodes(nil, template.Spec)
		return err
	}
	if !slices.ContainsFunc(template.Spec.Tolerations, func(t corev1.Toleration) bool { return !strings.HasPrefix(t.Key, "node.kubernetes.io/") }) {
		return fmt.Errorf("the Vault pods require nodes with %s but tolerate no taint, so they cannot run on nodes that keep other pods off; "+
			"want a toleration for the NoSchedule taint of a dedicated node pool (server.tolerations in HashiCorp's chart)", describeLabels(wantedLabels))
	}
	return nil
}

func requiresAntiAffinity(template corev1.PodTemplateSpec) error {
	if keepsApart(&corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}) {
		return nil
	}
	return errors.New("the pod template has no required podAntiAffinity that selects the Vault pods, want one on kubernetes.io/hostname (server.affinity in HashiCorp's chart)")
}

func staticPodSecurity(ctx context.Context, r *conformance.Case) error {
	template, err := r.Target.Template(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	// OpenShift assigns the user, so manifests for it set none, and it adds the rest of the security context too.
	openShift := hasGroup(r, "route.openshift.io") || slices.ContainsFunc(template.Spec.Containers, func(c corev1.Container) bool {
		return strings.Contains(c.Image, "redhat") || strings.Contains(c.Image, "-ubi")
	})
	lacks := hostAccess(template.Spec)
	if pod := template.Spec.SecurityContext; len(lacks) == 0 && openShift && (pod == nil || pod.RunAsUser == nil) {
		return r.Skip("the manifests are for OpenShift, which sets the security context when it admits a pod")
	}
	if lacks = append(lacks, unrestricted(template.Spec)...); len(lacks) > 0 {
		return fmt.Errorf("the Vault pods violate the restricted Pod Security Standard: they need %s (server.statefulSet.securityContext in HashiCorp's chart)", strings.Join(lacks, "; "))
	}
	namespace, err := r.Target.Client.CoreV1().Namespaces().Get(ctx, r.Target.Namespace, metav1.GetOptions{})
	if err != nil {
		return r.ObservationError(err)
	}
	if enforces(*namespace) != nil {
		r.Warn("the manifests do not label namespace %s with %s=%s: set the label, unless another admission controller rejects privileged pods", namespace.Name, enforceLabel, restricted)
	}
	return nil
}

// hostAccess lists what even the baseline standard forbids.
func hostAccess(spec corev1.PodSpec) (lacks []string) {
	for _, field := range []struct {
		name string
		set  bool
	}{{"hostNetwork", spec.HostNetwork}, {"hostPID", spec.HostPID}, {"hostIPC", spec.HostIPC}} {
		if field.set {
			lacks = append(lacks, field.name+": false")
		}
	}
	for _, v := range spec.Volumes {
		if v.HostPath != nil {
			lacks = append(lacks, "no hostPath in volume "+v.Name)
		}
	}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		if c.SecurityContext != nil && c.SecurityContext.Privileged != nil && *c.SecurityContext.Privileged {
			lacks = append(lacks, "privileged: false in container "+c.Name)
		}
	}
	return lacks
}

// hasGroup reports whether the manifests contain an object of an API group.
func hasGroup(r *conformance.Case, group string) bool {
	list, err := r.Target.Client.Discovery().ServerGroups()
	return err == nil && slices.ContainsFunc(list.Groups, func(g metav1.APIGroup) bool { return g.Name == group })
}

// staticPermissions finds only excessive permissions: those that Vault needs may be granted in other manifests.
func staticPermissions(ctx context.Context, r *conformance.Case) error {
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	spec := pods[0].Spec
	account := cmp.Or(spec.ServiceAccountName, "default")
	all := slices.DeleteFunc(questions(r.Target.Namespace, target.ActiveLabel, pods), func(q question) bool { return q.may })
	answers, err := reviewAll(ctx, r.Target, account, all)
	if err != nil {
		return r.ObservationError(err)
	}
	single, err := reviewSecrets(ctx, r, account, spec, answers)
	if err != nil {
		return r.ObservationError(err)
	}
	return checkPermissions(r.Target.Namespace+"/"+account, append(answers, single...))
}

func staticMlock(ctx context.Context, r *conformance.Case) error {
	start, err := nextstart.ReadManifests(ctx, r.Target)
	if err != nil {
		return r.ObservationError(err)
	}
	files, hidden := map[string]string{}, start.Config().Incomplete
	for _, f := range start.Config().Files {
		files[f.Name()+".hcl"] = string(f.Data)
	}
	vault := corev1.Container{Name: r.Target.Container}
	for _, v := range start.Variables(start.Vault()) {
		if vault.Env = append(vault.Env, v.EnvVar); v.Name == "" {
			hidden = v.Err
		}
	}
	err = chosen(writtenChoice(files, corev1.PodSpec{Containers: []corev1.Container{vault}}, vault.Name).of(r.Traits))
	if err != nil && hidden != nil {
		return r.Skip("%v", hidden)
	}
	return err
}
