package fault

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestKeyServiceOutageIsSeenByARestartAndDroppedPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			restarts bool
			grows    int
		}{{true, 1}, {true, 0}, {false, 1}} {
			var env *Env
			dropped := 7
			env = aCluster(t, func(_ string, command kube.Command) (string, error) {
				switch script := strings.Join(command.Args, " "); {
				case strings.Contains(script, vaultProcesses):
					return "7", nil
				case strings.Contains(script, "kill -TERM") && c.restarts:
					pods := env.Client.CoreV1().Pods("vault")
					pod, err := pods.Get(t.Context(), "vault-0", metav1.GetOptions{})
					if err != nil {
						return "", err
					}
					status := &pod.Status.ContainerStatuses[0]
					status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ContainerID: status.ContainerID}
					status.ContainerID, status.RestartCount = "containerd://next", status.RestartCount+1
					_, err = pods.Update(t.Context(), pod, metav1.UpdateOptions{})
					return "", err
				}
				dropped += c.grows
				return strings.Replace(saved, "[7:420]", fmt.Sprintf("[%d:420]", dropped), 1), nil
			})
			f := &KeyServiceOutage{Env: env, Pod: "vault-0", Host: "transit", Addresses: []string{"10.96.0.9"}, Duration: time.Minute}
			if c.restarts && c.grows > 0 {
				mustHit(t, f, env, "in the network namespace of pod vault-0 rule")
			} else {
				mustMiss(t, f, 4*pollEvery)
			}
		}
		if _, err := (&KeyServiceOutage{Host: "transit"}).Inject(t.Context()); !errors.Is(err, ErrUnavailable) {
			t.Errorf("without an address: %v, want ErrUnavailable", err)
		}
	})
}
