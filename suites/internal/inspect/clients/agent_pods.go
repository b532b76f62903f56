package clients

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// agentStartTimeout is how long an agent's init container may take to log in and render its templates.
const agentStartTimeout = 5 * time.Minute

// AgentPod is a pod that requested an agent, and has none that works.
type AgentPod struct {
	// Name is NAMESPACE/NAME.
	Name      string
	Ownership Ownership
	// Webhook names the injector that should have injected the agent; empty if none selects the pod.
	Webhook string
	// Stuck is true if the pod has an agent whose init container does not finish, and false if it has no agent.
	Stuck bool
	// Err is set if the pod's namespace could not be read, so that Ownership and Webhook may be wrong.
	Err error
}

// AgentPods finds the pods that requested an agent and have none that works.
func (v *Vault) AgentPods(ctx context.Context, injectors []Injector) ([]AgentPod, report.Coverage, error) {
	var found []AgentPod
	namespaces, failed := map[string]labels.Set{}, map[string]error{}
	coverage, err := walk.List(ctx, "pods", v.Client.CoreV1().Pods("").List, metav1.ListOptions{}, func(pod *corev1.Pod) error {
		requested, _ := strconv.ParseBool(agentAnnotation(pod, "agent-inject"))
		if !requested || pod.DeletionTimestamp != nil || kube.PodEnded(pod) {
			return nil
		}
		one := AgentPod{Name: pod.Namespace + "/" + pod.Name, Stuck: agentIsStuck(pod)}
		if hasAgent(pod) && !one.Stuck {
			return nil
		}
		if namespaces[pod.Namespace] == nil {
			namespaces[pod.Namespace], failed[pod.Namespace] = v.namespaceLabels(ctx, pod.Namespace)
		}
		one.Err = failed[pod.Namespace]
		one.Ownership, one.Webhook = v.injectorOf(pod, namespaces[pod.Namespace], injectors)
		if address := agentAnnotation(pod, "service"); address != "" {
			one.Ownership = v.owns(ctx, address, pod.Namespace)
		}
		found = append(found, one)
		return nil
	})
	return found, coverage, err
}

// injectorOf returns the injector that selects a pod, and whether it serves this Vault.
func (v *Vault) injectorOf(pod *corev1.Pod, namespace labels.Set, injectors []Injector) (Ownership, string) {
	for _, injector := range injectors {
		if selects(injector.namespaces, namespace) && selects(injector.pods, pod.Labels) {
			return injector.Ownership, injector.Client
		}
	}
	if pod.Namespace == v.Namespace {
		return Ours, ""
	}
	return Unclear, ""
}

func selects(selector *metav1.LabelSelector, set labels.Set) bool {
	return selector == nil || kube.SelectorMatches(selector, set)
}

// namespaceLabels returns only the label that every namespace has if the namespace cannot be read.
func (v *Vault) namespaceLabels(ctx context.Context, name string) (labels.Set, error) {
	set := labels.Set{corev1.LabelMetadataName: name}
	namespace, err := v.Client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return set, nil
	case err != nil:
		return set, fmt.Errorf("reading namespace %s: %w", name, err)
	}
	return labels.Merge(set, namespace.Labels), nil
}

func agentAnnotation(pod *corev1.Pod, name string) string {
	for _, domain := range injectorDomains {
		if value := pod.Annotations[domain+"/"+name]; value != "" {
			return value
		}
	}
	return ""
}

func isAgent(container string) bool {
	return strings.HasPrefix(container, "vault-agent") || strings.HasPrefix(container, "openbao-agent")
}

// hasAgent inspects the containers. The annotation agent-inject-status is not evidence: copied into a pod template, it
// makes the injector skip the pod.
func hasAgent(pod *corev1.Pod) bool {
	return slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(c corev1.Container) bool { return isAgent(c.Name) })
}

func agentIsStuck(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodPending && time.Since(pod.CreationTimestamp.Time) > agentStartTimeout &&
		slices.ContainsFunc(pod.Status.InitContainerStatuses, func(c corev1.ContainerStatus) bool {
			return isAgent(c.Name) && !c.Ready && (c.State.Running != nil || c.RestartCount > 0)
		})
}
