package inject

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// conditions describes the state of the network and of the pods. The zero value is healthy.
type conditions struct {
	// drops and rejects select the connections that time out, and those that fail at once.
	drops, rejects connections
	// closed is the pod that does not listen, and noShell the one in which commands fail.
	closed, noShell string
}

type connections func(from, toIP, port string) bool

// network simulates linkScript.
type network struct {
	mu       sync.Mutex
	now      conditions
	commands int
}

func addressOf(pod string) string { return "192.0.2.1" + strings.TrimPrefix(pod, "vault-") }

func everythingOf(pod string) connections {
	return func(from, toIP, _ string) bool { return from == pod || toIP == addressOf(pod) }
}

func portOf(pod, port string) connections {
	return func(_, toIP, toPort string) bool { return toIP == addressOf(pod) && toPort == port }
}

func fakeNetwork(t *testing.T) *network {
	n, original := &network{}, execute
	execute = n.execute
	t.Cleanup(func() { execute = original })
	return n
}

func (n *network) set(c conditions) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.now = c
}

func (n *network) executed() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.commands
}

func (n *network) execute(c kube.Command, ctx context.Context, _ *rest.Config, _ kubernetes.Interface) (string, error) {
	n.mu.Lock()
	now := n.now
	n.commands++
	n.mu.Unlock()
	if c.Pod == now.noShell {
		return "", errors.New("executable file not found")
	}
	var output string
	var took time.Duration
	for port := range strings.FieldsSeq(c.Args[3]) {
		for _, ip := range c.Args[4:] {
			switch {
			case now.drops != nil && now.drops(c.Pod, ip, port):
				took = 2 * time.Second
			case now.rejects != nil && now.rejects(c.Pod, ip, port), ip == addressOf(now.closed):
			default:
				output += ip + " " + port + "\n"
			}
		}
		if c.Pod != now.closed {
			output += port + "\n"
		}
	}
	return output, timeline.Sleep(ctx, took)
}

func TestALostLinkStopsTheRun(t *testing.T) {
	oneWay := func(from, toIP, _ string) bool { return from == "vault-2" && toIP == addressOf("vault-1") }
	for name, c := range map[string]struct {
		failure conditions
		reason  string
	}{
		"all traffic":   {conditions{drops: everythingOf("vault-2")}, "vault-1 can no longer reach port 8201 of pod vault-2"},
		"Raft port":     {conditions{drops: portOf("vault-1", "8201")}, "port 8201 of pod vault-1"},
		"API port":      {conditions{drops: portOf("vault-1", "8200")}, "port 8200 of pod vault-1"},
		"one direction": {conditions{drops: oneWay}, "vault-2 can no longer reach port 8201 of pod vault-1"},
		"rejection":     {conditions{rejects: portOf("vault-1", "8201")}, "port 8201 of pod vault-1"},
	} {
		for _, f := range []fault.Fault{
			partitionOfFirst, &fault.PodDelete{Pod: "vault-0"}, &fault.ProcessStop{Pod: "vault-0"},
			&fault.NodeDrain{Node: "vault-0"},
		} {
			withGuard(t, name+" during "+f.Kind(), func(v *guarded) {
				v.Expect(v.sequence(f).Start(v.ctx)).To(Succeed())
				v.network.set(c.failure)
				time.Sleep(undoWithin)

				v.Expect(v.undone.Load()).To(BeTrue())
				v.Expect(v.guard.Err()).To(MatchError(ContainSubstring(c.reason)))
				v.Expect(v.guard.Err()).To(MatchError(fault.ErrPodLost))
				v.Expect(v.sequence(f).Start(v.ctx)).To(MatchError(fault.ErrStopped))
			})
		}
	}
	withGuard(t, "during the recovery", func(v *guarded) {
		v.complete(&fault.PodDelete{Pod: "vault-0"}, func() {})
		defer v.guard.Recovering()()
		v.network.set(conditions{drops: everythingOf("vault-1")})
		time.Sleep(undoWithin)
		v.Expect(v.guard.Err()).To(MatchError(fault.ErrPodLost))
	})
	withGuard(t, "between two faults", func(v *guarded) {
		v.complete(partitionOfFirst, func() {})
		v.network.set(conditions{drops: everythingOf("vault-1")})
		next := v.sequence(partitionOfFirst)
		v.Expect(next.Start(v.ctx)).To(MatchError(fault.ErrPodLost))
		v.Expect(next.At).To(BeZero())
	})
	withGuard(t, "of a pod that the previous fault replaced", func(v *guarded) {
		v.complete(&fault.PodDelete{Pod: "vault-1"}, func() { v.move("vault-1") })
		v.Expect(v.sequence(partitionOfFirst).Start(v.ctx)).To(Succeed())
		v.network.set(conditions{drops: portOf("vault-9", "8201")})
		time.Sleep(statusLag + undoWithin)
		v.Expect(v.guard.Err()).To(MatchError(ContainSubstring("port 8201 of pod vault-1")))
	})
	withGuard(t, "and excuses a seal that follows", func(v *guarded) {
		v.Expect(v.sequence(partitionOfFirst).Start(v.ctx)).To(Succeed())
		v.network.set(conditions{drops: everythingOf("vault-1")})
		v.report("vault-1", "sealed")
		time.Sleep(undoWithin)
		v.Expect(v.guard.Err()).To(MatchError(fault.ErrPodLost))
	})
}

// move replaces a pod by one with the address of vault-9.
func (v *guarded) move(pod string) {
	v.replace(pod)
	v.edit(pod, func(p *corev1.Pod) { p.Status.PodIP = addressOf("vault-9") })
}

func TestWhatIsNoLostLink(t *testing.T) {
	blocked := conditions{drops: portOf("vault-1", "8200")}
	for name, c := range map[string]struct {
		fault          fault.Fault
		before, during conditions
	}{
		"the partition itself":       {fault: partitionOfFirst, during: conditions{drops: everythingOf("vault-0")}},
		"a fault of unknown effects": {fault: &fault.Func{}, during: conditions{drops: everythingOf("vault-1")}},
		"a port that never worked":   {fault: partitionOfFirst, before: blocked, during: blocked},
		"a Vault that stops listening, or whose backlog is full": {
			fault: partitionOfFirst, during: conditions{closed: "vault-1"},
		},
		"a command that fails": {fault: partitionOfFirst, during: conditions{noShell: "vault-1"}},
	} {
		withGuard(t, name, func(v *guarded) {
			v.network.set(c.before)
			v.complete(c.fault, func() {
				v.network.set(c.during)
				time.Sleep(time.Minute)
			})
			v.Expect(v.guard.Check(v.ctx)).To(Succeed())
		})
	}
	withGuard(t, "brief losses", func(v *guarded) {
		v.complete(partitionOfFirst, func() {
			for range 10 {
				v.network.set(conditions{drops: everythingOf("vault-1")})
				time.Sleep(3500 * time.Millisecond)
				v.network.set(conditions{})
				time.Sleep(3 * time.Second)
			}
		})
		v.Expect(v.guard.Check(v.ctx)).To(Succeed())
	})
	withGuard(t, "a replacement that the network has not admitted yet", func(v *guarded) {
		v.complete(&fault.PodDelete{Pod: "vault-1"}, func() { v.move("vault-1") })
		v.network.set(conditions{drops: func(from, toIP, _ string) bool {
			return from == "vault-1" || toIP == addressOf("vault-9")
		}})
		v.complete(partitionOfFirst, func() { time.Sleep(time.Minute) })
		v.Expect(v.guard.Check(v.ctx)).To(Succeed())
	})
}

func TestNoCommandRunsBetweenFaults(t *testing.T) {
	withGuard(t, "after the first fault", func(v *guarded) {
		v.complete(partitionOfFirst, func() {})
		time.Sleep(time.Minute)
		v.Expect(v.network.executed()).To(Equal(3))
	})
}

func TestThePromisesEndWhereTheLinkWasLost(t *testing.T) {
	for name, c := range map[string]struct {
		sealedFor time.Duration // before the loss; the bound is 20 s
		violated  bool
	}{
		"the bound expires during the detection": {sealedFor: 17 * time.Second},
		"the bound expired earlier":              {sealedFor: 30 * time.Second, violated: true},
	} {
		withGuard(t, name, func(v *guarded) {
			v.accepted.Store(true)
			v.Expect(v.sequence(&fault.PodDelete{Pod: "vault-0"}).Start(v.ctx)).To(Succeed())
			v.report("vault-0", "unreachable", "sealed")
			time.Sleep(c.sealedFor)
			v.network.set(conditions{drops: everythingOf("vault-1")})
			time.Sleep(undoWithin)
			v.log.Append(timeline.Event{Kind: timeline.End, Value: "stopped early"})

			v.Expect(v.guard.Err()).To(MatchError(fault.ErrPodLost))
			unsealing := promisecheck.Promises(v.log.Events(), nil)[1]
			v.Expect(unsealing.Name).To(Equal(report.Reunseal))
			v.Expect(unsealing.Status == report.Violated).To(Equal(c.violated), unsealing.Text)
		})
	}
}
