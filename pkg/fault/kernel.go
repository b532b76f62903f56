package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// kernelLacksAnnotation on a daemon's pod names the kernel feature that partitions lack. The result is recorded in
// advance, because testing the kernel would delay an injection that is being timed.
const kernelLacksAnnotation = "vaultproof.dev/kernel-lacks"

// kernelScript tries what Chaos Mesh does for a partition in a temporary network namespace, and prints the first
// feature that fails, with its error.
const kernelScript = `command -v ipset >/dev/null && command -v iptables >/dev/null || { echo "ipset or iptables is missing" >&2; exit 3; }
exec unshare -n sh -c '
try() { feature=$1; shift; error=$("$@" 2>&1) || { echo "$feature ($error)"; exit; }; }
try "the modules ip_tables and iptable_filter of legacy iptables" iptables -w -A INPUT -j ACCEPT
for type in hash:net hash:net,port list:set; do
  try "the ipset type $type" ipset create "${type##*[:,]}" "$type"
done
try "the iptables match for ipsets, xt_set" iptables -w -A INPUT -m set --match-set set src,dst -j DROP'`

// ProbeSharedKernel tests whether the kernel that all nodes of a kind cluster share can partition pods. If not, it
// returns ErrUnavailable, and so does every later partition. Not intended for use outside vaultproof.
func (e *Env) ProbeSharedKernel(ctx context.Context) error {
	daemons, err := e.Client.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: daemonLabel})
	if err != nil {
		return fmt.Errorf("listing the Chaos Mesh daemons: %w", err)
	}
	ready := slices.IndexFunc(daemons.Items, func(pod corev1.Pod) bool { return kube.HasCondition(&pod, corev1.PodReady) })
	if ready < 0 {
		return errors.New("testing the kernel: no Chaos Mesh daemon is ready")
	}
	lacks, err := e.onNode(ctx, daemons.Items[ready].Spec.NodeName, kernelScript)
	if err != nil {
		return fmt.Errorf("testing the kernel: %w", err)
	}
	lacks = strings.Join(strings.Fields(lacks), " ")
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, kernelLacksAnnotation, lacks)
	for _, pod := range daemons.Items {
		if pod.Annotations[kernelLacksAnnotation] == lacks {
			continue
		}
		_, err := e.Client.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
		if err != nil {
			return fmt.Errorf("recording the kernel's features on pod %s: %w", pod.Name, err)
		}
	}
	return kernelError(lacks)
}

// canPartition checks that a node has a Chaos Mesh daemon, and that its kernel is not known to lack a feature.
func (e *Env) canPartition(ctx context.Context, node string) error {
	daemon, err := e.daemonPod(ctx, node)
	if err != nil {
		return err
	}
	return kernelError(daemon.Annotations[kernelLacksAnnotation])
}

func kernelError(lacks string) error {
	if lacks == "" {
		return nil
	}
	return fmt.Errorf("%w: Docker's kernel lacks %s, which network partitions require: update Docker's virtual machine, "+
		"or use a kernel with that feature", ErrUnavailable, lacks)
}
