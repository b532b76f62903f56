package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// packetFilter fakes iptables in a pod. An unrelated rule always has drops.
type packetFilter struct {
	rule    string
	dropped int
	refusal error
}

func (p *packetFilter) run(script string, c kube.Command) (string, error) {
	switch script {
	case tryRuleScript:
		return "", p.refusal
	case insertRuleScript:
		p.rule = strings.Join(c.Args[slices.Index(c.Args, "!"):], " ")
	case listRulesScript:
		return fmt.Sprintf("*filter\n[99:1] -A INPUT -j DROP\n[%d:0] -A INPUT %s\nCOMMIT\n", p.dropped, p.rule), nil
	case deleteRuleScript:
		if p.rule != "" {
			p.rule = ""
			return "the rule\n", nil
		}
	}
	return "", nil
}

func TestPacketDropIsWitnessedByItsRule(t *testing.T) {
	for want, f := range map[string]PacketDrop{
		"! -i lo -p tcp --dport 8200 -m comment --comment vaultproof-blocked-port-r":                          {Port: 8200},
		"! -i lo -m statistic --mode random --probability 0.30 -m comment --comment vaultproof-packet-loss-r": {Percent: 30},
	} {
		synctest.Test(t, func(t *testing.T) {
			filter := &packetFilter{dropped: 5}
			f.Env, f.Pod, f.Duration = aCluster(t, filter.run), "vault-0", time.Minute
			mustHit(t, &f, f.Env, want+` -j DROP" dropped 5 packets`)
			NewWithT(t).Expect(filter.rule).To(BeEmpty())

			filter.dropped = 0
			mustMiss(t, &f, 5*time.Second)
		})
	}
}

func TestPacketDropRefusesBeforeAnyChange(t *testing.T) {
	onHost := runningVault("on-host")
	onHost.Spec.HostNetwork = true
	for want, c := range map[string]struct {
		fault   PacketDrop
		refusal error
	}{
		"set Port":                  {fault: PacketDrop{Pod: "vault-0"}},
		"from 1 to 100":             {fault: PacketDrop{Pod: "vault-0", Percent: 101}},
		"its own network namespace": {fault: PacketDrop{Pod: "on-host", Port: 8200}},
		"no such match":             {PacketDrop{Pod: "vault-0", Percent: 30}, errors.New("no such match")},
	} {
		g, filter := NewWithT(t), &packetFilter{refusal: c.refusal}
		c.fault.Env = aCluster(t, filter.run, onHost)
		_, err := c.fault.Inject(t.Context())
		g.Expect(err).To(MatchError(ErrUnavailable))
		g.Expect(err).To(MatchError(ContainSubstring(want)))
		g.Expect(filter.rule).To(BeEmpty())
	}
}

// The rule is in the pod's network namespace, so the end of Vault's process does not remove it.
func TestTheRuleOfAKilledRunIsNotForgottenWhileVaultRestarts(t *testing.T) {
	g, filter := NewWithT(t), &packetFilter{}
	env := aCluster(t, filter.run)
	injected, err := (&PacketDrop{Env: env, Pod: "vault-0", Port: 8200, Duration: time.Minute}).Inject(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	entry := Entry{At: time.Now(), Ref: injected.(*packetsDropped).ref}
	pods, restarting := env.Client.CoreV1().Pods("vault"), runningVault("vault-0")
	restarting.Status.ContainerStatuses[0].State.Running = nil

	g.Expect(pods.UpdateStatus(t.Context(), restarting, metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())
	g.Expect(env.undoAction(t.Context(), entry, deleteRuleScript, endsWithPod)).Error().To(MatchError(errNotRunning))

	g.Expect(pods.UpdateStatus(t.Context(), runningVault("vault-0"), metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())
	g.Expect(env.undoAction(t.Context(), entry, deleteRuleScript, endsWithPod)).To(BeTrue())
	g.Expect(filter.rule).To(BeEmpty())
}
