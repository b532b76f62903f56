package nextstart

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	podresource "k8s.io/component-helpers/resource"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var (
	// notAuthorized matches the API server's denial of the user, as opposed to that of the pod.
	notAuthorized  = regexp.MustCompile(`User "[^"]*" cannot `)
	missingAccount = regexp.MustCompile(`serviceaccount "[^"]*" not found`)
	quotaExceeded  = regexp.MustCompile(`exceeded quota: ([^,]+), requested: (\S+), used: (\S+), limited: (\S+)`)
	// rejectedBy matches the admission responses that do not have the status of a rejection.
	rejectedBy = regexp.MustCompile(`admission webhook .* denied|failed calling webhook|ValidatingAdmissionPolicy`)
)

// CheckAdmission sends the unmodified pod template through admission with a server-side dry run.
func (s *Start) CheckAdmission(c Cluster, live *Running) Report {
	const what = "the admission of a new pod"
	var r Report
	pods := s.pods()
	if len(pods) == 0 {
		r.skip(Admission, what, errors.New(s.workloadName()+" has no replicas"))
		return r
	}
	err := c.dryRun(pods[0])
	if err != nil && strings.Contains(err.Error(), "failed calling webhook") { // the controller would retry too
		err = c.dryRun(pods[0])
	}
	message, exceeded := "", quota{}
	if err != nil {
		message = err.Error()
	}
	switch match := quotaExceeded.FindStringSubmatch(message); {
	case err == nil, apierrors.IsAlreadyExists(err): // the name is checked after admission
	case match != nil: // quota is the last step of admission
		exceeded = quota{match[1], parseResources(match[2]), parseResources(match[3]), parseResources(match[4])}
	case errors.Is(err, target.ErrReadOnly):
		r.skip(Admission, what, podspec.RequestError{Text: "a read-only run sends no dry run", Cause: err})
	case notAuthorized.MatchString(message):
		r.skip(Admission, what, podspec.RequestError{Text: "the kubeconfig user lacks permission to create pods, which a dry run requires", Cause: err})
	case strings.Contains(message, "does not support dry run"):
		r.skip(Admission, what, errors.New(bounded.Sentence(err)))
	case strings.Contains(message, "status unknown for quota"): // Forbidden, but only until the quota controller has run
		r.skip(Admission, what, requestFailed("send a dry run", errors.New(message)))
	case missingAccount.MatchString(message):
		r.fail("service-account-missing", ServiceAccount, s.workloadName(), "the API server would reject a new pod: %s", bounded.Sentence(err))
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsBadRequest(err), rejectedBy.MatchString(message):
		r.fail("pod-not-admitted", Admission, s.workloadName(), "the API server would reject a new pod: %s", bounded.Sentence(err))
	default:
		r.skip(Admission, what, requestFailed("send a dry run", err))
	}
	s.checkQuotas(&r, c, exceeded, live.podObjects())
	return r
}

// quota is a ResourceQuota, with the amounts that one new pod requests from it.
type quota struct {
	name                  string
	requested, used, hard corev1.ResourceList
}

func parseResources(text string) corev1.ResourceList {
	list := corev1.ResourceList{}
	for entry := range strings.SplitSeq(text, ",") {
		name, amount, _ := strings.Cut(entry, "=")
		if quantity, err := resource.ParseQuantity(amount); err == nil {
			list[corev1.ResourceName(name)] = quantity
		}
	}
	return list
}

// checkQuotas evaluates the quotas for a replacement, because a dry run counts the new pod in addition to the old one.
// The API server names only the first quota that is exceeded, so the others are evaluated with the template's requests.
func (s *Start) checkQuotas(r *Report, c Cluster, exceeded quota, existing []corev1.Pod) {
	all := []quota{exceeded}
	listed, err := c.quotas()
	if err != nil {
		r.skip(Admission, "the ResourceQuotas", requestFailed("list resourcequotas", err))
	}
	for _, q := range listed {
		if len(q.Spec.Scopes) == 0 && q.Spec.ScopeSelector == nil {
			all = append(all, quota{q.Name, usage(s.Spec), q.Status.Used, q.Status.Hard})
		}
	}
	reported := map[string]bool{}
	for _, q := range all {
		for _, name := range slices.Sorted(maps.Keys(q.hard)) {
			hard := q.hard[name]
			if peak, known := q.peak(name, existing); known && peak.Cmp(hard) > 0 && !reported[q.name] {
				reported[q.name] = true
				r.fail("pod-not-admitted", Admission, "ResourceQuota "+s.Namespace+"/"+q.name, "limits %s to %s, but replacing the pods needs %s after subtracting what they use now, so the API server would reject a new pod", name, &hard, &peak)
			}
		}
	}
}

// peak returns the highest use of a resource at which a new pod must be admitted while the pods are replaced one at a
// time. It returns false if the pods do not request the resource.
func (q quota) peak(name corev1.ResourceName, existing []corev1.Pod) (resource.Quantity, bool) {
	requested, used := q.requested[name], q.used[name].DeepCopy()
	if requested.IsZero() {
		return used, false
	}
	if len(existing) == 0 {
		used.Add(requested)
		return used, true
	}
	var peak resource.Quantity
	for _, pod := range existing {
		used.Sub(usage(pod.Spec)[name])
		if used.Add(requested); used.Cmp(peak) > 0 {
			peak = used.DeepCopy()
		}
	}
	return peak, true
}

// usage returns what a pod counts against a quota, by the names that a quota uses.
func usage(spec corev1.PodSpec) corev1.ResourceList {
	pod := &corev1.Pod{Spec: *spec.DeepCopy()}
	for _, c := range podspec.Containers(&pod.Spec) {
		defaultRequests(&c.Resources)
	}
	if pod.Spec.Resources != nil {
		defaultRequests(pod.Spec.Resources)
	}
	one := resource.MustParse("1")
	all := corev1.ResourceList{corev1.ResourcePods: one, "count/pods": one}
	for name, amount := range podresource.PodRequests(pod, podresource.PodResourcesOptions{}) {
		all[name], all["requests."+name] = amount, amount
	}
	for name, amount := range podresource.PodLimits(pod, podresource.PodResourcesOptions{}) {
		all["limits."+name] = amount
	}
	return all
}

// defaultRequests uses each limit as the default of its request, as the API server does.
func defaultRequests(r *corev1.ResourceRequirements) {
	requests := corev1.ResourceList{}
	maps.Copy(requests, r.Limits)
	maps.Copy(requests, r.Requests)
	r.Requests = requests
}
