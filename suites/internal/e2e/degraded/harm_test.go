//go:build e2e

package degraded

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

const (
	raftPort = 8201
	// betweenMoves is the sidecar's backoff after the move of an earlier test.
	betweenMoves = 12 * time.Second
)

// loaded is the stack, and its load unless it is quiet.
type loaded struct {
	*WithT
	t     *testing.T
	vault *target.Target
	load  *measure.Load
}

func quiet(t *testing.T) loaded {
	t.Helper()
	vault, err := target.Find(t.Context(), harness.Config(t), target.Options{Namespace: stack.DefaultNamespace})
	harness.Must(t, err)
	return loaded{WithT: NewWithT(t), t: t, vault: vault}
}

// startLoad fails the test if Vault loses a write.
func startLoad(t *testing.T) loaded {
	t.Helper()
	l := quiet(t)
	options := measure.Options{Artifacts: harness.Reports(t), Yes: true, Disposable: true}
	load, err := measure.StartLoad(t.Context(), t, measure.On(l.vault, options).WithoutChecks())
	harness.Must(t, err)
	harness.Cleanup(t, func(ctx context.Context) error {
		result, err := load.Stop(ctx)
		NewWithT(t).Expect(result.Lost).To(BeEmpty())
		return err
	})
	l.load = load
	return l
}

// hold injects a fault for a time, and then calls the assertions while it is still in effect.
func (l loaded) hold(choose faulttest.Choose, duration time.Duration, assert ...func()) measure.Injection {
	l.t.Helper()
	injection, err := l.load.Inject(l.t.Context(), choose, func(context.Context) error {
		time.Sleep(duration)
		for _, f := range assert {
			f()
		}
		return nil
	})
	l.t.Log(injection)
	harness.Must(l.t, err)
	return injection
}

func (l loaded) active() string {
	active, err := l.vault.Active(l.t.Context())
	harness.Must(l.t, err)
	return active.Pod.Name
}

func (l loaded) mayEvict(pod string) bool {
	err := l.vault.Client.PolicyV1().Evictions(l.vault.Namespace).Evict(l.t.Context(), &policyv1.Eviction{
		Namespace: l.vault.Namespace, Name: pod,
		DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}},
	})
	if !apierrors.IsTooManyRequests(err) {
		harness.Must(l.t, err)
	}
	return err == nil
}

// Stopping the leader would cost the quorum, although the standby responds on every other port.
func TestSlowDiskWhileAStandbyIsCutOffFromRaft(t *testing.T) {
	l := startLoad(t)
	var healthy string
	cutOff := func(now faulttest.State) (fault.Fault, error) {
		both := standbys(now, "")
		healthy = both[1].Pod.Name
		return &fault.PacketDrop{Env: now.Faults, Pod: both[0].Pod.Name, Port: raftPort, Duration: fault.LongestDuration}, nil
	}
	slowDisk := func(now faulttest.State) (fault.Fault, error) {
		return catalog.SlowDisk.On(now, now.Active, fault.LongestDuration)
	}
	injection := l.hold(measure.Overlap(cutOff, slowDisk), 15*time.Second, func() {
		l.Eventually(l.mayEvict, "15s", "1s").WithArguments(healthy).Should(BeFalse(), "the quorum depends on "+healthy)
	})
	l.Expect(injection.LeaderChanges).To(BeZero())
}

// Every pod would wait for the collector, so a move cures nothing.
func TestAuditCollectorOutage(t *testing.T) {
	const (
		// Each pod has a collector on its loopback interface, so that the test needs no NetworkPolicy.
		collector = "socat -u TCP-LISTEN:9090,bind=127.0.0.1,reuseaddr,fork OPEN:/dev/null"
		rule      = "INPUT -i lo -p tcp --syn --dport 9090 -j DROP"
	)
	l := startLoad(t)
	pods, err := l.vault.Pods(t.Context())
	harness.Must(t, err)
	for _, pod := range pods {
		_, err := onNode(t.Context(), pod, "network setsid -f "+collector+" >/dev/null 2>&1")
		harness.Must(t, err)
		harness.Cleanup(t, func(ctx context.Context) error {
			_, err := onNode(ctx, pod, "pkill -x socat")
			return err
		})
	}
	harness.Must(t, l.vault.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		device := &api.EnableAuditOptions{Type: "socket", Options: map[string]string{"address": "127.0.0.1:9090"}}
		return root.Sys().EnableAuditWithOptionsWithContext(ctx, "collector", device)
	}))
	harness.Cleanup(t, func(ctx context.Context) error {
		return l.vault.WithRoot(ctx, func(ctx context.Context, root *api.Client) error {
			return root.Sys().DisableAuditWithContext(ctx, "collector")
		})
	})
	outage := func(now faulttest.State) (fault.Fault, error) {
		var pods []corev1.Pod
		for _, s := range append([]target.PodState{now.Active}, standbys(now, "")...) {
			pods = append(pods, s.Pod)
		}
		// The oldest process listens, and its children have the connections.
		do := "network iptables -I " + rule + `; pkill -P "$(pgrep -o -x socat)" || true; network iptables -S INPUT`
		return nodeFault("collector-outage", do, "network iptables -D "+rule, pods...), nil
	}
	injection := l.hold(outage, 20*time.Second)
	l.Expect(injection.Outage.Length()).To(BeNumerically(">", 10*time.Second), "the collector must block Vault")
	l.Expect(injection.LeaderChanges).To(BeZero())
}

func TestBlockedLogOfAQuietVault(t *testing.T) {
	const block = `kill -STOP "$shim"; timeout 1 yes "" >"/proc/$vault/fd/1" || [ $? = 124 ]; echo "the pipe is full"`
	l := quiet(t)
	pods, err := l.vault.WaitHealthy(t.Context())
	harness.Must(t, err)
	first, err := target.OnlyActive(pods)
	harness.Must(t, err)
	time.Sleep(betweenMoves)
	blocked, err := nodeFault("blocked-log", block, `kill -CONT "$shim"`, first.Pod).Inject(t.Context())
	harness.Must(t, err)
	harness.Cleanup(t, blocked.Recover)
	l.Eventually(l.endpoints, medianLimit, "200ms").Should(ConsistOf(Not(Equal(first.Pod.Name))))
}

func (l loaded) endpoints() (pods []string) {
	endpoints, err := l.vault.ActiveEndpoints(l.t.Context())
	harness.Must(l.t, err)
	for _, e := range endpoints {
		pods = append(pods, e.Pod.Name)
	}
	return pods
}

func freezeSidecar(now faulttest.State) (fault.Fault, error) {
	const freeze = `kill -STOP "$sidecar"; sleep 0.2; grep stopped "/proc/$sidecar/status"`
	return nodeFault("frozen-sidecar", freeze, `kill -CONT "$sidecar"`, now.Active.Pod), nil
}

// The kubelet removes the pod from the Service after 20 s.
func TestFrozenSidecarOfTheActivePod(t *testing.T) {
	l := startLoad(t)
	first := l.active()
	injection := l.hold(freezeSidecar, 20*time.Second, func() {
		l.Expect(l.endpoints()).To(ConsistOf(Not(Equal(first))))
	})
	l.Expect(injection.Outage.Length()).To(BeNumerically("<", medianLimit/2))
}

// A stopped Vault would stay sealed, and the other two could not elect a leader. After a step-down it still votes.
func TestFrozenSidecarWhileTheStandbysAreCutOff(t *testing.T) {
	l := startLoad(t)
	cutOff := func(now faulttest.State) (fault.Fault, error) {
		both := standbys(now, "")
		rule := fmt.Sprintf("INPUT -s %s -p tcp --dport %d -j DROP", both[1].Pod.Status.PodIP, raftPort)
		return nodeFault("one-way", "network iptables -I "+rule+"; network iptables -S", "network iptables -D "+rule, both[0].Pod), nil
	}
	first := l.active()
	injection := l.hold(measure.Overlap(cutOff, freezeSidecar), 18*time.Second, func() {
		l.Expect(l.endpoints()).To(ConsistOf(Not(Equal(first))))
	})
	l.Expect(injection.Sealed).To(BeEmpty())
	l.Expect(injection.Outage.Length()).To(BeNumerically("<", medianLimit/2))
}

// Heartbeats arrive, but no entry does.
func TestStandbyThatLosesLargePackets(t *testing.T) {
	l := startLoad(t)
	var healthy string
	l.hold(func(now faulttest.State) (fault.Fault, error) {
		both := standbys(now, "")
		healthy = both[1].Pod.Name
		rule := fmt.Sprintf("INPUT -p tcp --dport %d -m length --length 600:65535 -j DROP", raftPort)
		return nodeFault("large-packets", "network iptables -I "+rule+"; network iptables -S", "network iptables -D "+rule, both[0].Pod), nil
	}, 0, func() {
		l.Eventually(l.mayEvict, "30s", "1s").WithArguments(healthy).Should(BeFalse())
	})
}

// The sidecar cannot reach the key store either. It may move leadership during the fault, but not after it.
func TestFullConnectionTable(t *testing.T) {
	const rules = `for chain in "INPUT ! -i" "OUTPUT ! -o"; do network iptables $action $chain lo -p tcp --syn -j DROP; done`
	l := startLoad(t)
	time.Sleep(10 * time.Second) // the sidecar closes its connection to the key store
	var during []string
	l.hold(func(now faulttest.State) (fault.Fault, error) {
		return nodeFault("dropped-syn", "action=-I; "+rules+"; network iptables -S", "action=-D; "+rules, now.Active.Pod), nil
	}, 12*time.Second, func() {
		during = append(during, l.active())
	})
	l.Consistently(l.active, "5s", "1s").Should(Equal(during[0]))
}

func TestEvictionAfterAMove(t *testing.T) {
	l := startLoad(t)
	first := l.active()
	l.hold(func(now faulttest.State) (fault.Fault, error) {
		return &fault.SlowDisk{Env: now.Faults, Pod: first, Folder: "/vault/data", Writes: 5, Duration: fault.LongestDuration}, nil
	}, 0, func() {
		l.Eventually(l.endpoints, "20s", "200ms").Should(ConsistOf(Not(Equal(first))))
		successor := l.endpoints()[0]
		l.Eventually(l.mayEvict, "5s", "200ms").WithArguments(successor).Should(BeFalse())
		l.Consistently(l.mayEvict, "25s", "500ms").WithArguments(successor).Should(BeFalse(), first+" is still degraded")
	})
}
