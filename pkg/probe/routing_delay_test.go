package probe

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

func TestRoutingDelay(t *testing.T) {
	for name, tt := range map[string]struct {
		millis  []int
		stuck   bool // connections never succeed
		want    time.Duration
		problem string
	}{
		"kube-proxy allows a burst of two": {millis: []int{100, 100, 9800, 9900}, want: 9800 * time.Millisecond},
		"one change is slow":               {millis: []int{3000, 100, 200, 7000}, want: 200 * time.Millisecond},
		"the pod is unreachable":           {millis: []int{35000}, stuck: true, problem: "did not route to a pod that it had selected for 35s"},
	} {
		t.Run(name, func(t *testing.T) {
			client := fake.NewClientset(&corev1.Pod{Name: "prober-1", Namespace: "tools", UID: "uid"})
			n := 0
			got, err := delayOf(t.Context(), client, Options{Namespace: "tools", RunID: "r"}, "prober-1", func(ctx context.Context, _ ...string) (string, error) {
				service, err := client.CoreV1().Services("tools").Get(ctx, "prober-1", metav1.GetOptions{})
				if err != nil {
					return "", err
				}
				if service.OwnerReferences[0].UID != "uid" || service.Spec.Selector[labelRun] != "r" {
					t.Errorf("the Service would outlive the pod, or select the pods of another run: %+v", service)
				}
				n++
				return fmt.Sprintf(`{"doors":[{"open":%t,"ms":%d}]}`, service.Spec.Selector[delayLabel] == "true" && !tt.stuck, tt.millis[n-1]), nil
			})
			if got != tt.want || (err == nil) != (tt.problem == "") || err != nil && !strings.Contains(err.Error(), tt.problem) {
				t.Errorf("got %s and error %v, want %s and %q", got, err, tt.want, tt.problem)
			}
		})
	}
}
