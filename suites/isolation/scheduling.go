package isolation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var (
	noAntiAffinity            = conformance.Cause{ID: "no-anti-affinity", Legacy: true}
	antiAffinityWithoutEffect = conformance.Cause{ID: "anti-affinity-without-effect"}
	unschedulable             = conformance.Cause{
		ID: "too-few-topology-domains", Risk: conformance.RiskOutage,
		Problem: "Some Vault pods can never be scheduled",
		Fix:     "Allow at least as many nodes or zones as there are replicas, or use anti-affinity on kubernetes.io/hostname.",
	}
)

var (
	// zoneKey matches the zone labels of Kubernetes, of the cloud providers and of their CSI drivers.
	zoneKey = regexp.MustCompile(`^((topology|failure-domain\.beta)\.kubernetes\.io/zone|topology\.[a-z0-9.]+\.(com|io|aws)/zone(-id)?)$`)
	// genericKey matches the node labels that do not identify a pool.
	genericKey = regexp.MustCompile(`^(beta\.)?kubernetes\.io/(os|arch)$`)
	// reservedKey matches the labels that only Kubernetes defines, and definedKey those of them that it does define.
	reservedKey = regexp.MustCompile(`^(topology\.)?kubernetes\.io/`)
	definedKey  = regexp.MustCompile(`^(kubernetes\.io/(hostname|os|arch)|topology\.kubernetes\.io/(zone|region))$`)
)

// admittedTemplate returns the pod template with the node selector and the tolerations that admission adds, such as
// those of a RuntimeClass. Only a pod of the current revision shows them.
func admittedTemplate(ctx context.Context, t *target.Target, pods []corev1.Pod) (corev1.PodTemplateSpec, error) {
	template, err := t.Template(ctx)
	if err != nil || len(pods) == 0 || maps.Equal(pods[0].Spec.NodeSelector, template.Spec.NodeSelector) {
		return template, err
	}
	revision := ""
	if t.StatefulSet != "" {
		set, err := t.ReadStatefulSet(ctx)
		if err != nil {
			return template, err
		}
		revision = set.Status.UpdateRevision
	}
	if i := slices.IndexFunc(pods, func(p corev1.Pod) bool { return p.Labels[appsv1.ControllerRevisionHashLabelKey] == revision }); i >= 0 {
		template.Spec.NodeSelector, template.Spec.Tolerations = pods[i].Spec.NodeSelector, pods[i].Spec.Tolerations
	}
	return template, nil
}

// placement is what decides where the replicas run relative to each other.
type placement struct {
	corev1.PodTemplateSpec
	replicas  int
	namespace string
}

func placementOf(t *target.Target, template corev1.PodTemplateSpec) placement {
	return placement{template, t.Replicas, t.Namespace}
}

func (p placement) selectsReplicas(selector *metav1.LabelSelector, matchKeys []string) bool {
	perPod := slices.Contains(matchKeys, appsv1.StatefulSetPodNameLabel) || slices.Contains(matchKeys, appsv1.PodIndexLabel)
	return kube.SelectorMatches(selector, p.Labels) && !perPod
}

// antiAffinityKeys returns the topology keys by which required anti-affinity separates the replicas. ineffective
// explains why a term that selects their labels does not.
func (p placement) antiAffinityKeys() (keys []string, ineffective string) {
	if p.Spec.Affinity == nil || p.Spec.Affinity.PodAntiAffinity == nil {
		return nil, ""
	}
	for _, t := range p.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
		switch {
		case !p.selectsReplicas(t.LabelSelector, nil):
		case !p.inOwnNamespace(t):
			ineffective = "applies only to the pods of other namespaces than " + p.namespace
		case !p.selectsReplicas(t.LabelSelector, t.MatchLabelKeys), slices.ContainsFunc(t.MismatchLabelKeys, labels.Set(p.Labels).Has):
			ineffective = "excludes the other Vault pods with matchLabelKeys or mismatchLabelKeys"
		case reservedKey.MatchString(t.TopologyKey) && !definedKey.MatchString(t.TopologyKey), t.TopologyKey == "hostname":
			ineffective = fmt.Sprintf("has the topologyKey %s, which is not a label of Kubernetes nodes", t.TopologyKey)
		default:
			keys = append(keys, t.TopologyKey)
		}
	}
	return keys, ineffective
}

// inOwnNamespace evaluates only the name of the namespace, because its other labels may be set elsewhere.
func (p placement) inOwnNamespace(t corev1.PodAffinityTerm) bool {
	if slices.Contains(t.Namespaces, p.namespace) {
		return true
	}
	if t.NamespaceSelector == nil {
		return len(t.Namespaces) == 0
	}
	_, err := metav1.LabelSelectorAsSelector(t.NamespaceSelector)
	selected, known := kube.SelectsNamespace(t.NamespaceSelector, p.namespace, nil)
	return err == nil && (selected || !known)
}

// otherSeparation names a setting other than anti-affinity that gives each replica its own node, or returns "".
func (p placement) otherSeparation() string {
	for _, c := range p.Spec.TopologySpreadConstraints {
		// Without minDomains, the scheduler puts all replicas on one node if that is the only one available.
		if c.MaxSkew == 1 && c.WhenUnsatisfiable == corev1.DoNotSchedule && c.MinDomains != nil && int(*c.MinDomains) >= p.replicas && p.selectsReplicas(c.LabelSelector, c.MatchLabelKeys) {
			return fmt.Sprintf("the spread constraint on %s with minDomains %d", c.TopologyKey, *c.MinDomains)
		}
	}
	for _, port := range declared(p.Spec) {
		if port.HostPort != 0 || p.Spec.HostNetwork {
			return fmt.Sprintf("the host port for container port %d", port.ContainerPort)
		}
	}
	return ""
}

// schedulable reports replicas that must be separated by a node label of which the pods allow too few values.
func (p placement) schedulable() error {
	if p.Spec.NodeName != "" {
		return antiAffinityWithoutEffect.With("nodeName").Errorf("", "the pod template has nodeName %s, which bypasses the scheduler and its anti-affinity, so all Vault pods run on that node", p.Spec.NodeName)
	}
	keys, _ := p.antiAffinityKeys()
	var failures []error
	for _, key := range keys {
		if values := requiredLabels(p.Spec)[key]; len(values) > 0 && len(values) < p.replicas {
			failures = append(failures, unschedulable.With(key).Errorf("", "podAntiAffinity requires another %s for each of the %d Vault pods, but their nodeSelector or nodeAffinity allows only %s, so the others stay Pending", key, p.replicas, strings.Join(values, ", ")))
		} else if genericKey.MatchString(key) {
			failures = append(failures, unschedulable.With(key).Errorf("", "podAntiAffinity requires another %s for each of the %d Vault pods, so some stay Pending", key, p.replicas))
		}
	}
	return errors.Join(failures...)
}
