package shape

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// unsealTimeout covers two runs of the CronJob.
const unsealTimeout = 150 * time.Second

// KeepUnsealed stands in for the owner of a StatefulSet without an unsealer. It unseals restarted pods until ctx ends.
func (v *Vault) KeepUnsealed(ctx context.Context) {
	var pods sync.WaitGroup
	for n := range v.Replicas {
		name := fmt.Sprintf("vault-%d", n)
		pods.Go(func() {
			wait.UntilWithContext(ctx, func(ctx context.Context) {
				// A port-forward to every pod in every second would take CPU time from the load.
				pod, err := v.clientset.CoreV1().Pods(v.Namespace()).Get(ctx, name, metav1.GetOptions{})
				if err == nil && !target.PodReady(pod) {
					err = v.Unseal(ctx, name)
				}
				if err != nil {
					slog.Debug("unsealing failed and will be retried", "shape", v.Name, "pod", name, "error", err)
				}
			}, time.Second)
		})
	}
	pods.Wait()
}

// WaitSealed waits until a pod reports that it is sealed.
func (v *Vault) WaitSealed(ctx context.Context) error {
	return kube.Retry{Interval: pollInterval, Timeout: unsealTimeout}.Do(ctx, func(ctx context.Context) error {
		pods, err := v.pods(ctx)
		for _, pod := range pods {
			if sealed, err := v.Sealed(ctx, pod.Name); err == nil && sealed {
				return nil
			}
		}
		return errors.Join(errors.New("no pod is sealed"), err)
	})
}

// WaitHealthy waits until all pods are unsealed and ready.
func (v *Vault) WaitHealthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, unsealTimeout)
	defer cancel()
	return v.Fixture.WaitHealthy(ctx)
}
