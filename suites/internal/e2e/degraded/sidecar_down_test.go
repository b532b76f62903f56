//go:build e2e

package degraded

import (
	"fmt"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// Each node has one Vault pod, so a process's name identifies it.
func TestSidecarDownDuringACrash(t *testing.T) {
	const (
		maxOutage = 5 * time.Second
		// beforeItStarts is shorter than a restarted process takes to serve.
		beforeItStarts = 50 * time.Millisecond
		// noticed is longer than the supervisor takes to notice either state.
		noticed = `sleep 5; echo "the sidecar is down"`
		freeze  = `kill -STOP "$sidecar"; `
		resume  = `kill -CONT "$sidecar"`
	)
	kill := repeat("pkill -KILL -x bootstrap", beforeItStarts)
	for _, c := range []struct {
		name, do, undo string
		// wins means that the pod without a sidecar has the longer Raft log, so that only it can be elected.
		wins bool
	}{
		{"killed", kill, stopRepeating, false},
		{"killed-and-elected", kill, stopRepeating, true},
		{"frozen-and-elected", freeze, resume, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, began := startLoad(t), time.Now()
			var fit corev1.Pod
			stopSidecar := func(now faulttest.State) (fault.Fault, error) {
				both := standbys(now, "")
				fit = both[1].Pod
				return nodeFault("sidecar-down", c.do+noticed, c.undo, both[0].Pod), nil
			}
			crashLeader := func(now faulttest.State) (fault.Fault, error) {
				do, undo := repeat("pkill -KILL -x vault", beforeItStarts)+`echo "Vault is killed at each start"`, stopRepeating
				if c.wins {
					rule := fmt.Sprintf("OUTPUT -d %s -p tcp --dport %d -j DROP", fit.Status.PodIP, raftPort)
					do, undo = "network iptables -I "+rule+"; sleep 0.6; "+do, "network iptables -D "+rule+"; "+undo
				}
				return nodeFault("crash", do, undo, now.Active.Pod), nil
			}
			// After a step-down, Vault declines leadership for 10 s, which would affect the next case.
			injection := l.hold(measure.Overlap(stopSidecar, crashLeader), 15*time.Second, func() {
				l.Expect(l.endpoints()).To(ConsistOf(fit.Name))
			})
			l.Expect(injection.Outage.Length()).To(BeNumerically("<=", maxOutage))
			if c.wins {
				l.Expect(l.countInLog(fit.Name, "a pod whose sidecar is down", began)).To(Equal(1), "step-downs")
			}
		})
	}
}

// countInLog counts a text in the log of a pod's sidecar.
func (l loaded) countInLog(pod, text string, since time.Time) int {
	options := &corev1.PodLogOptions{Container: l.vault.SidecarContainer, SinceTime: &metav1.Time{Time: since}}
	log, err := kube.ReadLog(l.t.Context(), l.vault.Client, l.vault.Namespace, pod, options, 16<<20)
	harness.Must(l.t, err)
	return strings.Count(log, text)
}
