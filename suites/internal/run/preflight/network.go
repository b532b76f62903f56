package preflight

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Prober describes the prober's pod as a NetworkPolicy must select it.
func Prober(t *target.Target) string {
	return "pods with the label vaultproof.dev/client=vault in namespace " + proberNamespace(t)
}

func proberNamespace(t *target.Target) string {
	return cmp.Or(t.HelperNamespace(), probe.DefaultNamespace)
}

// Network reports the NetworkPolicies that would keep the prober from a Vault pod.
func Network(ctx context.Context, t *target.Target, traits target.Traits) Result {
	blocked, err := BlockingPolicies(ctx, t)
	if err != nil {
		return unverified("whether a NetworkPolicy blocks the prober", err)
	}
	if blocked == "" {
		return Result{}
	}
	foreign, err := kube.ForeignNetworkPolicy(ctx, t.Client, t.Namespace)
	if err != nil || foreign != "" || traits.Mesh != "" {
		return Result{Notes: []string{"Unless the network plugin or the service mesh allows it, " + blocked + "."}}
	}
	return Result{Blockers: []string{blocked}}
}

// BlockingPolicies names the NetworkPolicies that block the prober, with the fix. It returns "" if there are none.
func BlockingPolicies(ctx context.Context, t *target.Target) (string, error) {
	pods, podsErr := t.Pods(ctx)
	vault, vaultErr := inNamespace(ctx, t, t.Namespace)
	prober, proberErr := inNamespace(ctx, t, proberNamespace(t))
	if err := cmp.Or(podsErr, vaultErr, proberErr); err != nil {
		return "", err
	}
	prober.Labels = probe.Options{}.PodLabels()
	for _, pod := range pods {
		address, err := netip.ParseAddr(pod.Status.PodIP)
		if err != nil || pod.Spec.HostNetwork {
			continue // it is not in the pod network
		}
		// The prober has no address yet, but gets one from the same network.
		prober.Address, vault.Address = address, address
		vault.Labels, vault.Ports = pod.Labels, nil
		for _, c := range pod.Spec.Containers {
			vault.Ports = append(vault.Ports, c.Ports...)
		}
		egress, ingress, err := kube.BlockingPolicies(prober, vault, int32(t.Port()))
		if err != nil {
			return "", err
		}
		var sides []string
		if len(ingress) > 0 {
			sides = append(sides, fmt.Sprintf("NetworkPolicy %s in namespace %s (ingress)", english.List(ingress), vault.Namespace))
		}
		if len(egress) > 0 {
			sides = append(sides, fmt.Sprintf("NetworkPolicy %s in namespace %s (egress)", english.List(egress), prober.Namespace))
		}
		if len(sides) > 0 {
			return fmt.Sprintf("the prober is blocked by %s: allow %s to reach TCP port %d of the Vault pods",
				strings.Join(sides, " and by "), Prober(t), t.Port()), nil
		}
	}
	return "", nil
}

// inNamespace returns what all pods of a namespace have in common.
func inNamespace(ctx context.Context, t *target.Target, name string) (kube.NetworkPod, error) {
	pod := kube.NetworkPod{Namespace: name}
	namespace, err := t.Client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) { // the run creates it
		pod.NamespaceLabels = map[string]string{corev1.LabelMetadataName: name, kube.ManagedByLabel: kube.ManagedBy}
		return pod, nil
	}
	if err != nil {
		return pod, fmt.Errorf("reading namespace %s: %w", name, err)
	}
	policies, err := t.Client.NetworkingV1().NetworkPolicies(name).List(ctx, metav1.ListOptions{})
	if err != nil {
		return pod, fmt.Errorf("listing the NetworkPolicies of namespace %s: %w", name, err)
	}
	pod.NamespaceLabels, pod.Policies = namespace.Labels, policies.Items
	return pod, nil
}
