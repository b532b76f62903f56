package fault

import (
	"context"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// haltName names the ConfigMap in Vault's namespace with which an operator halts runs. It is a ConfigMap because every
// run may list those, and an operator can create one with a single command and without cluster-wide permissions.
const haltName = "vaultproof-halt"

// ErrStopped means that a stop condition ended the run's faults: for example, an operator halted the run, or another
// Vault pod was evicted.
var ErrStopped = errors.New("the run stopped")

// ErrOtherPodFailed accompanies ErrStopped if Vault crashed or sealed in a pod that the fault did not affect. Unlike
// the other stop conditions, that is a finding.
var ErrOtherPodFailed = errors.New("another pod failed")

// ErrPodLost accompanies ErrStopped if another actor deleted or evicted a Vault pod, or if its node or network failed.
var ErrPodLost = errors.New("Vault lost a pod")

// HaltNote tells an operator how to halt the runs on a Vault.
func HaltNote(vault *target.Target) string {
	return "To halt this run and block new ones: " + vault.Cluster.Kubectl(vault.Namespace) + " create configmap " + haltName
}

// CheckHalt returns ErrStopped while an operator has halted the runs on the Vault in a namespace. The error's command
// names the cluster.
func CheckHalt(ctx context.Context, client kubernetes.Interface, cluster target.ClusterSelection, namespace string) error {
	return WithGrant(checkHalt(ctx, client, cluster, namespace), namespace)
}

func checkHalt(ctx context.Context, client kubernetes.Interface, cluster target.ClusterSelection, namespace string) error {
	list, err := client.CoreV1().ConfigMaps(namespace).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + haltName})
	if err != nil {
		return fmt.Errorf("cannot determine whether an operator has halted the runs in namespace %s: %w", namespace, err)
	}
	for _, halt := range list.Items {
		if halt.Name != haltName {
			continue
		}
		reason := halt.Data["reason"]
		if reason != "" {
			reason = fmt.Sprintf(" (%.200q)", reason)
		}
		return fmt.Errorf("%w, because an operator halted it%s; to permit runs again: %s delete configmap %s",
			ErrStopped, reason, cluster.Kubectl(namespace), haltName)
	}
	return nil
}
