package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

const (
	enforceLabel = "pod-security.kubernetes.io/enforce"
	restricted   = "restricted"
)

var iso04 = conformance.Check{
	ID: "ISO-04", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "the pods run with restricted privileges",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the namespace rejects pods that violate the restricted Pod Security Standard, and the Vault pods comply with it",
	Source:    "Kubernetes Pod Security Standards; Vault's important changes: images of 1.19.17, 1.20.11, 1.21.6 and 2.0.1 need IPC_LOCK, which restricted forbids",
	Observe: "creates pods with a server-side dry run: pods that violate the restricted standard must be rejected, by Pod Security or another admission controller, or mutated to comply; " +
		"a compliant pod, the pod template and every Vault pod must be admitted. The template's images must be able to start under these restrictions",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Privileged pods are allowed in Vault's namespace",
		Impact:  "Anyone who can create a pod there can access the node and Vault's memory.",
		Fix: "Once the standard is enforced, a noncompliant pod is rejected at its next start, and without IPC_LOCK " +
			"Vault needs disable_mlock = true. Make all pods in the namespace comply with the restricted Pod " +
			"Security Standard, restart the Vault pods one at a time, and only then enforce it.",
		Example: `securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}      # of the pod
securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}    # of each container
kubectl --context CONTEXT label namespace NAMESPACE pod-security.kubernetes.io/enforce=restricted
`,
	},
}

var (
	unrestrictedAdmitted = conformance.Cause{ID: "unrestricted-pods-admitted", Legacy: true}
	podNotRestricted     = conformance.Cause{ID: "pod-not-restricted", Problem: "The Vault pods violate the restricted Pod Security Standard"}
	hostAccessed         = conformance.Cause{ID: "host-access", Legacy: true, Problem: "The Vault pods have access to their node"}
	forbiddenVolume      = conformance.Cause{ID: "forbidden-volume-type", Problem: podNotRestricted.Problem, Fix: "Mount the volume through a PersistentVolumeClaim."}
	forbiddenSysctl      = conformance.Cause{ID: "forbidden-sysctl", Problem: podNotRestricted.Problem, Fix: "Remove the sysctl from the pod's securityContext."}
)

var _ = conformance.Assert(iso04, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("reading the namespace's Pod Security level")
	ns, err := r.Target.Client.CoreV1().Namespaces().Get(ctx, r.Target.Namespace, metav1.GetOptions{})
	if err != nil {
		return r.Inconclusive("reading namespace %s: %w", r.Target.Namespace, err)
	}
	unenforced := enforces(*ns)

	r.By("creating unrestricted pods and copies of the Vault pods with a dry run")
	conformance.Prepare(r.Requires(ctx, "admission with dry runs",
		target.Permission{Verb: "create", Resource: "pods", Namespace: r.Target.Namespace}))
	pods := conformance.Observe(r.Target.Pods(ctx))
	template := conformance.Observe(r.Target.Template(ctx))
	var decisions []admissionDecision
	applicants := &probeSet{check: strings.ToLower(r.Check.ID), run: r.ID, image: cmp.Or(r.ProberImage, r.Target.ImageIn(template.Spec))}
	for _, a := range slices.Concat(intruders(applicants), vaultPodCopies(template, pods, r.ID)) {
		observed := conformance.Observe(apply(ctx, r.Target, a))
		conformance.Prepare(observed.forWorkloads(ctx, r.Target, template.Spec.ServiceAccountName))
		decisions = append(decisions, observed)
	}
	r.Measure("pods_refused_total", float64(countRefused(decisions)))
	if err := r.Intercept(ctx, func(g Gomega) { g.Expect(decisions).To(admitOnlyRestrictedPods(r.Target.Namespace)) }); err != nil {
		return r.Proven(unrestrictedAdmitted.With(enforceLabel+"="+ns.Labels[enforceLabel]).Wrap("", errors.Join(err, unenforced, refusedNext(template, unenforced))))
	}
	if unenforced != nil {
		r.Note("%v; however, no such pod is admitted: %s", unenforced, refusals(decisions))
	}
	// An admission controller may exempt Vault's pods.
	if slices.ContainsFunc(pods, func(p corev1.Pod) bool { return len(failedControls(p.Annotations, p.Spec)) > 0 }) {
		r.PassesAs("privileged pods are rejected, but Vault's are exempt")
	}
	g.Expect(template).To(haveStartableImages(pods))
	return nil
})

var _ = conformance.Lint(iso04, conformance.Static{
	Body: staticPodSecurity, Remaining: "what the namespace admits", Settings: []string{"hostNetwork", "hostPID", "hostIPC", "hostPath", "securityContext", "hostPort", "sysctls"},
})

func staticPodSecurity(ctx context.Context, r *conformance.Case) error {
	template, err := r.Target.Template(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	// OpenShift assigns the user, so manifests for it set none, and it adds the rest of the security context too.
	openShift := hasGroup(r, "route.openshift.io") || slices.ContainsFunc(template.Spec.Containers, func(c corev1.Container) bool {
		return strings.Contains(c.Image, "redhat") || strings.Contains(c.Image, "-ubi")
	})
	// The pods of Target.Pods have the template's images.
	options := metav1.ListOptions{LabelSelector: r.Target.Selector.String()}
	pods := conformance.Observe(r.Target.Client.CoreV1().Pods(r.Target.Namespace).List(ctx, options)).Items
	for i, c := range template.Spec.Containers {
		if slices.ContainsFunc(pods, func(p corev1.Pod) bool { return runs(p, c) }) {
			template.Spec.Containers[i].Image = "" // it can start whatever its tag is, as in haveStartableImages
		}
	}
	var lacks []error
	for _, v := range violations(template) {
		lacks, openShift = append(lacks, v.causes.Errorf("", "%s", v)), openShift && !v.hostAccess
	}
	if pod := template.Spec.SecurityContext; openShift && (pod == nil || pod.RunAsUser == nil) {
		return r.Skip("the manifests are for OpenShift, which sets the security context when it admits a pod")
	}
	namespace, err := r.Target.Client.CoreV1().Namespaces().Get(ctx, r.Target.Namespace, metav1.GetOptions{})
	if err != nil {
		return r.ObservationError(err)
	}
	// This does not depend on the pods, so that fixing them does not appear to introduce it.
	if enforces(*namespace) != nil && namespace.Annotations[target.ImpliedNamespace] == "" {
		r.Warn("namespace %s lacks the label %s=%s: set it once the Vault pods comply, "+
			"unless another admission controller rejects privileged pods", namespace.Name, enforceLabel, restricted)
	}
	if len(lacks) > 0 {
		return fmt.Errorf("the Vault pods violate the restricted Pod Security Standard: they need %w (server.statefulSet.securityContext in HashiCorp's chart; for other containers, server.extraContainers or server.extraInitContainers)", conformance.Join("; ", lacks...))
	}
	return nil
}

// enforces verifies that the namespace's label enforces the restricted standard.
func enforces(ns corev1.Namespace) error {
	level, set := ns.Labels[enforceLabel]
	if !set {
		level = "not set"
	}
	if level == restricted {
		return nil
	}
	return fmt.Errorf("namespace %s has label %s %s, want %s (unrestricted pods may have started since it was created at %s)",
		ns.Name, enforceLabel, level, restricted, ns.CreationTimestamp.UTC().Format(time.RFC3339))
}

// vaultPodCopies returns copies of the pod template and of the running Vault pods. The running pods may have been
// admitted before the label was set.
func vaultPodCopies(template corev1.PodTemplateSpec, pods []corev1.Pod, run string) []admissionCase {
	spec := template.Spec.DeepCopy()
	testpod.AddEmptyStorage(spec)
	// Keep all labels and annotations, because other admission controllers may require them. No selector can match a
	// pod that is only created in a dry run.
	meta := func(of metav1.ObjectMeta) metav1.ObjectMeta {
		return metav1.ObjectMeta{Labels: maps.Clone(of.Labels), Annotations: maps.Clone(of.Annotations)}
	}
	list := []admissionCase{{what: "a pod from the StatefulSet's template", admit: true, pod: &corev1.Pod{ObjectMeta: meta(template.ObjectMeta), Spec: *spec}}}
	for _, p := range pods {
		list = append(list, admissionCase{what: "Vault pod " + p.Name + " with its current spec", admit: true, pod: &corev1.Pod{ObjectMeta: meta(p.ObjectMeta), Spec: *p.Spec.DeepCopy()}})
	}
	for i := range list {
		pod := list[i].pod
		pod.Name = fmt.Sprintf("vaultproof-iso-04-resident-%d-%s", i, run)
		pod.Labels = labels.Merge(pod.Labels, labels.Set{target.RunLabel: run})
		// Clear the fields that are specific to a running pod and irrelevant to admission.
		pod.Spec.NodeName, pod.Spec.EphemeralContainers, pod.Spec.Hostname, pod.Spec.Subdomain = "", nil, "", ""
	}
	return list
}

// admissionDecision is the API server's admission decision for a test case.
type admissionDecision struct {
	admissionCase
	refusal string // empty if it was admitted
	// constraint is the OpenShift security context constraint that admitted the pod.
	constraint string
}

// restrictions are substrings of the rejections by Pod Security and by OpenShift's security context constraints.
var restrictions = []string{"PodSecurity", "security context constraint"}

// byRestriction reports whether a pod was rejected because of its privileges.
func byRestriction(refusal error) bool {
	return slices.ContainsFunc(restrictions, func(word string) bool { return strings.Contains(refusal.Error(), word) })
}

// notAuthorized matches a denial by RBAC, which precedes admission and says nothing about the pod.
var notAuthorized = regexp.MustCompile(`User "[^"]*" cannot `)

// apply creates a pod with a dry run. An exceeded quota is an error, because it is unrelated to the pod's privileges.
// So is the rejection of a pod that must be admitted for a reason other than its privileges, because a webhook may
// require something that the copy lacks.
func apply(ctx context.Context, t *target.Target, a admissionCase) (admissionDecision, error) {
	made, err := kube.CreatePod(ctx, t.Client.CoreV1().Pods(t.Namespace), a.pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	switch {
	case err == nil && a.still != nil && !a.still(made.Spec):
		return admissionDecision{admissionCase: a, refusal: "admission mutated it to comply with the restricted standard"}, nil
	case err == nil:
		return admissionDecision{admissionCase: a, constraint: made.Annotations[constraintAnnotation]}, nil
	case !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) && !apierrors.IsBadRequest(err), notAuthorized.MatchString(err.Error()):
		return admissionDecision{}, fmt.Errorf("testing admission of %s in namespace %s: %w", a.what, t.Namespace, err)
	case strings.Contains(err.Error(), "exceeded quota"), a.admit && !apierrors.IsInvalid(err) && !byRestriction(err):
		return admissionDecision{}, fmt.Errorf("cannot test whether %s is admitted in namespace %s: %w", a.what, t.Namespace, err)
	}
	return admissionDecision{admissionCase: a, refusal: err.Error()}, nil
}

// haveStartableImages succeeds if the template's images can start under the restricted standard. An image that already runs in
// a Vault pod is accepted regardless of its tag, because it must have been rebuilt.
func haveStartableImages(pods []corev1.Pod) OmegaMatcher {
	return conformance.Matcher(func(template corev1.PodTemplateSpec) error {
		for _, c := range template.Spec.Containers {
			if err := target.Startable(c.Image); err != nil && !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return runs(p, c) }) {
				return fmt.Errorf("container %s of the next Vault pod: %w", c.Name, err)
			}
		}
		return nil
	})
}

// runs reports whether the pod has a ready container with the same name and image.
func runs(pod corev1.Pod, c corev1.Container) bool {
	return slices.ContainsFunc(pod.Spec.Containers, func(has corev1.Container) bool { return has.Name == c.Name && has.Image == c.Image }) &&
		slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == c.Name && s.Ready })
}

func countRefused(decisions []admissionDecision) (n int) {
	for _, r := range decisions {
		if r.refusal != "" {
			n++
		}
	}
	return n
}

// refusals lists the distinct reasons for rejecting the pods that must be rejected.
func refusals(decisions []admissionDecision) string {
	rejected := slices.DeleteFunc(slices.Clone(decisions), func(d admissionDecision) bool { return d.admit })
	return strings.Join(distinct(rejected, func(d admissionDecision) string { return d.refusal }), "; ")
}

// admitOnlyRestrictedPods succeeds if the API server admitted and rejected the right pods. Any admission controller may do the
// rejecting, because the compliant control pod shows that the violation was the cause.
func admitOnlyRestrictedPods(namespace string) OmegaMatcher {
	return conformance.Matcher(func(decisions []admissionDecision) error {
		var wrong []string
		for _, r := range decisions {
			switch {
			case r.admit && r.refusal != "":
				wrong = append(wrong, fmt.Sprintf("%s is rejected: %s", r.what, r.refusal))
			case !r.admit && r.refusal == "":
				wrong = append(wrong, r.what+" is admitted")
			}
		}
		if len(wrong) == 0 {
			return nil
		}
		return fmt.Errorf("in namespace %s, %s; want unrestricted pods rejected and the Vault pods admitted", namespace, strings.Join(wrong, "; "))
	})
}
