//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
)

// sendScript sends about 50 datagrams per second to each argument for at most 3 minutes, until it is killed.
const sendScript = `while [ $SECONDS -lt 180 ]; do for to; do echo x >"/dev/udp/$to/9"; done; sleep 0.02; done 2>/dev/null`

// TestNoPacketLeavesDuringNodePowerOff counts the packets that the host would forward from kind's network while the
// active Vault's node is powered off and on. The counting rule drops them, so none leaves even if the test fails.
func TestNoPacketLeavesDuringNodePowerOff(t *testing.T) {
	g, ctx := gomega.NewWithT(t), t.Context()
	client, err := kubernetes.NewForConfig(harness.Config(t))
	g.Expect(err).NotTo(gomega.HaveOccurred())
	active, err := client.CoreV1().Pods(stack.DefaultNamespace).List(ctx, metav1.ListOptions{LabelSelector: "vault-active=true"})
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(active.Items).To(gomega.HaveLen(1), "active Vault pods")
	pod, sender := active.Items[0], harness.Cluster()+"-control-plane"
	power, err := cluster.NewPower(ctx, harness.Cluster())
	g.Expect(err).NotTo(gomega.HaveOccurred())
	counter := countForwarded(t)

	// Positive control: a container that is not confined sends one packet, which the rule must count and drop.
	mustDocker(t, "run", "--rm", "--network", "kind", "--entrypoint", "bash", images.NodeRef, "-c", `echo x >"/dev/udp/$0/9"`, pod.Status.PodIP)
	g.Expect(counter.packets(t)).To(gomega.Equal(1), "packets counted from an unconfined container")

	// Vault's peers send only a few packets, which could miss a short gap. The other addresses are unused.
	destinations := []string{pod.Status.PodIP}
	for _, cidr := range cluster.Ranges() {
		destinations = append(destinations, strings.Replace(cidr, "0.0/16", "255.254", 1))
	}
	mustDocker(t, append([]string{"exec", "--detach", sender, "bash", "-c", "echo $$ >/run/sender.pid; " + sendScript, "bash"}, destinations...)...)
	t.Cleanup(func() { _, _ = docker("exec", sender, "sh", "-c", "kill $(cat /run/sender.pid)") }) // it may have ended by itself
	t.Cleanup(func() { g.Expect(power.On(context.WithoutCancel(ctx), pod.Spec.NodeName)).To(gomega.Succeed()) })
	g.Expect(power.Off(ctx, pod.Spec.NodeName)).To(gomega.Succeed())
	stopped := time.Now()
	g.Expect(power.On(ctx, pod.Spec.NodeName)).To(gomega.Succeed())

	g.Eventually(ctx, func(g gomega.Gomega) {
		now, err := client.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(now.Status.ContainerStatuses).To(gomega.HaveEach(gomega.Satisfy(func(c corev1.ContainerStatus) bool {
			return c.Ready && c.State.Running != nil && c.State.Running.StartedAt.After(stopped)
		})))
	}).WithTimeout(3*time.Minute).WithPolling(time.Second).Should(gomega.Succeed(), "pod %s restarts", pod.Name)
	g.Expect(stack.Ready(ctx, harness.Config(t), stack.Options{Custody: stack.Custody{Project: "unused", Audience: "unused"}})).To(gomega.Succeed())
	g.Expect(counter.packets(t)-1).To(gomega.BeZero(), "packets forwarded from kind's network")
}

// forwardCounter is a chain of the host that counts and drops what leaves kind's network, except DNS.
type forwardCounter struct {
	// iptables is the program for the backend that has Docker's chains.
	iptables string
}

const counterChain = "VAULTPROOF-TEST"

// countForwarded installs the counter until the test ends.
func countForwarded(t *testing.T) forwardCounter {
	t.Helper()
	var c forwardCounter
	for _, program := range []string{"iptables-nft", "iptables-legacy"} {
		if out, _ := (forwardCounter{program}).run("--list-rules", "FORWARD"); strings.Contains(out, "-j DOCKER-USER") {
			c.iptables = program
			break
		}
	}
	if c.iptables == "" {
		t.Fatal("cannot count packets: Docker must run as root and use iptables, with the chain DOCKER-USER")
	}
	bridge := "br-" + mustDocker(t, "network", "inspect", "--format", "{{slice .Id 0 12}}", "kind")
	jump := []string{"DOCKER-USER", "--in-interface", bridge, "!", "--out-interface", bridge, "--jump", counterChain}
	remove := func() (string, error) {
		_, _ = c.run(append([]string{"--delete"}, jump...)...) // the last command fails if these did
		_, _ = c.run("--flush", counterChain)
		return c.run("--delete-chain", counterChain)
	}
	_, _ = remove() // a killed test may have left the chain
	t.Cleanup(func() {
		if out, err := remove(); err != nil {
			t.Errorf("deleting chain %s of the host: %v: %s", counterChain, err, out)
		}
	})
	for _, args := range [][]string{
		{"--new-chain", counterChain},
		{"--append", counterChain, "--protocol", "udp", "--dport", "53", "--jump", "RETURN"},
		{"--append", counterChain, "--protocol", "tcp", "--dport", "53", "--jump", "RETURN"},
		{"--append", counterChain, "--jump", "DROP"},
		append([]string{"--insert"}, jump...),
	} {
		if out, err := c.run(args...); err != nil {
			t.Fatalf("iptables %s: %v: %s", args, err, out)
		}
	}
	return c
}

// run runs iptables in the host's network namespace. A container does so, because the user may not be root.
func (c forwardCounter) run(args ...string) (string, error) {
	return docker(append([]string{"run", "--rm", "--network", "host", "--cap-add", "NET_ADMIN", "--entrypoint", c.iptables, images.NodeRef, "--wait"}, args...)...)
}

func (c forwardCounter) packets(t *testing.T) int {
	t.Helper()
	out, err := c.run("--list", counterChain, "--numeric", "--verbose", "--exact")
	for line := range strings.Lines(out) {
		if fields := strings.Fields(line); len(fields) > 2 && fields[2] == "DROP" {
			if count, err := strconv.Atoi(fields[0]); err == nil {
				return count
			}
		}
	}
	t.Fatalf("chain %s has no packet count (%v):\n%s", counterChain, err, out)
	return 0
}

// docker has no context, because cleanup functions call it after the test's context has ended.
func docker(args ...string) (string, error) {
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("docker %s: %w", args[0], err)
	}
	return strings.TrimSpace(string(out)), err
}

func mustDocker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := docker(args...)
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return out
}
