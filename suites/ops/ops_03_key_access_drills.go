package ops

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// drillTimes returns the periods in which restore drill pods ran. CronJob vault-restore-drill keeps its pods for
// longer than the check looks back.
func drillTimes(ctx context.Context, t *target.Target) ([]span, error) {
	pods, err := t.Client.CoreV1().Pods(t.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "component=" + target.DrillComponent})
	if err != nil {
		return nil, fmt.Errorf("listing the pods of restore drills: %w", err)
	}
	var spans []span
	for _, pod := range pods.Items {
		spans = append(spans, drillTime(&pod))
	}
	return spans, nil
}

// drillTime returns the period from the pod's creation to the exit of its last container.
func drillTime(pod *corev1.Pod) span {
	s := span{from: pod.CreationTimestamp.Time}
	for _, c := range pod.Status.ContainerStatuses {
		if c.State.Terminated == nil {
			return span{from: s.from}
		}
		s.to = timeline.Later(s.to, c.State.Terminated.FinishedAt.Time)
	}
	return s
}
