//go:build e2e

package recovery

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

const operations = "bootstrap/README.md"

// runbook has the page's commands for one survivor.
type runbook struct {
	survivor                            string
	lost                                []string
	deleteVolumes                       []string
	identify, recover, wait, deleteCopy string
}

func runbookFor(t *testing.T, survivor string) runbook {
	lost := slices.DeleteFunc(slices.Clone(pods), func(pod string) bool { return pod == survivor })
	names := strings.NewReplacer("vault-0", survivor, "vault-1", lost[0], "vault-2", lost[1])
	all := commands(t, operations, "Recover a lost quorum")
	NewWithT(t).Expect(all).To(HaveLen(6))
	for i := range all {
		all[i] = names.Replace(all[i])
	}
	return runbook{survivor, lost, all[1:3], all[0], all[3], all[4], all[5]}
}

func (s *site) copies(pod string) []string {
	return strings.Fields(s.run("kubectl exec -n vault " + pod + " -c vault -- find /vault/data -maxdepth 1 -name 'before-recovery-*'"))
}

// survivors returns the pods for which the runbook's first command prints an index.
func (s *site) survivors(book runbook) (found []string) {
	for _, match := range regexp.MustCompile(`(?m)^(vault-\d): \d+$`).FindAllStringSubmatch(s.run(book.identify), -1) {
		found = append(found, match[1])
	}
	return found
}

func TestQuorumIsNotLost(t *testing.T) {
	s := newSite(t)
	vault := vaulttest.Start(t, vaulttest.Options{
		Kubeconfig: harness.Kubeconfig(), Namespace: stack.DefaultNamespace, Artifacts: harness.Reports(t), Yes: true,
	})
	before := s.containers()
	s.Expect(s.survivors(runbookFor(t, pods[0]))).To(Equal(pods))
	for _, pod := range pods {
		refused := s.command(runbookFor(t, pod).recover).Run()
		s.Expect(refused.ExitCode()).To(Equal(1))
		s.Expect(refused.Output()).To(ContainSubstring("the quorum is not lost"))
	}

	// The partition separates the leader, which steps down within seconds.
	partitioned := s.active()
	command := s.command("sleep 5; " + runbookFor(t, partitioned).recover + " --peer-wait 1s")
	result := make(chan error, 1)
	vault.Run(t, vaulttest.Scenario{
		Fault: vaulttest.PartitionActive, Hold: 20 * time.Second, During: func(context.Context) { result <- command.Cmd.Run() },
	}, nil)
	s.Expect(<-result).To(HaveOccurred())
	s.Expect(command.Output()).To(ContainSubstring("does not respond, and may still have its data"))
	s.Expect(s.containers()).To(Equal(before))
	s.Expect(s.copies(partitioned)).To(BeEmpty())
	s.requireThreeVoters()
}

// writes are those of one token to its cubbyhole.
type writes struct {
	token        string
	acknowledged []string
}

// loseVolumes destroys the data of running pods, and deletes their volumes, while a client writes to the leader.
func (s *site) loseVolumes(book runbook) (w writes) {
	t := s.t
	harness.Must(t, s.vault.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		created, err := root.Auth().Token().CreateOrphanWithContext(ctx, &api.TokenCreateRequest{Policies: []string{"default"}, TTL: "20m"})
		if err == nil {
			w.token = created.Auth.ClientToken
		}
		return err
	}))
	client, done, err := s.vault.Pod(t.Context(), book.survivor)
	harness.Must(t, err)
	defer done()
	client.SetToken(w.token)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			path := fmt.Sprint("cubbyhole/", i)
			_, err := client.Logical().WriteWithContext(ctx, path, map[string]any{"value": path})
			if err == nil {
				w.acknowledged = append(w.acknowledged, path)
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
	for _, pod := range book.lost {
		s.run("kubectl exec -n vault " + pod + " -c vault -- rm -r /vault/data/vault.db /vault/data/raft")
	}
	s.Expect(strings.Fields(s.run("kubectl get pod -n vault -l vault-initialized=true -o name"))).To(HaveLen(3))
	s.Expect(s.survivors(book)).To(ConsistOf(book.survivor))
	s.run(book.deleteVolumes...)
	stop()
	writer.Wait()
	s.Expect(w.acknowledged).NotTo(BeEmpty())
	return w
}

func (s *site) requireDiagnosis(book runbook) {
	status := func() (sidecar.Status, error) { return sidecar.ReadPod(s.t.Context(), s.vault.Target, book.survivor) }
	command := strings.Replace(book.recover, "exec -n vault", "--context CONTEXT -n vault exec", 1)
	s.Eventually(status, timeout, time.Second).Should(HaveField("Why", HaveSuffix(command)))
}

func (s *site) requireRecovered(book runbook, w writes) {
	t := s.t
	s.run(book.wait)
	s.Expect(s.vault.RaftServers(t.Context())).To(threeVoters, "as soon as the runbook's wait returns")
	s.requireThreeVoters()
	client, done, err := s.vault.ActiveClient(t.Context())
	harness.Must(t, err)
	defer done()
	client.SetToken(w.token)
	for _, path := range w.acknowledged {
		s.Expect(client.Logical().ReadWithContext(t.Context(), path)).To(HaveField("Data", HaveKeyWithValue("value", path)))
	}
	t.Logf("RESULT all %d acknowledged writes are readable", len(w.acknowledged))
	harness.Must(t, client.Auth().Token().RevokeSelfWithContext(t.Context(), ""))
	s.Expect(s.copies(book.survivor)).To(HaveLen(1))
	s.run(book.deleteCopy)
	s.Expect(s.copies(book.survivor)).To(BeEmpty())
}

// killRecovery starts the command, and kills it as it restarts Vault. It would survive the end of kubectl.
func (s *site) killRecovery(book runbook) {
	onNode := "docker exec " + s.run("kubectl get pod -n vault "+book.survivor+" -o 'jsonpath={.spec.nodeName}'")
	_, command, _ := strings.Cut(book.recover, " -- ")
	s.run("grep -q 'restarting Vault' <(" + book.recover + " 2>&1)")
	process := strings.Fields(s.run(onNode + " pgrep -fx " + shell.Quote(command)))
	s.Expect(process).To(HaveLen(1))
	s.run(onNode + " kill -KILL " + process[0])
}

// The command follows the deletion immediately, while the other pods start. It is killed, and repeated at once.
func TestLostQuorum(t *testing.T) {
	s := newSite(t)
	book := runbookFor(t, s.active())
	w := s.loseVolumes(book)
	start := time.Now()
	s.killRecovery(book)
	s.run(book.recover)
	t.Logf("RESULT active after %s", time.Since(start).Round(time.Second))
	s.requireRecovered(book, w)
}

// The other pods cannot respond, so only their PVCs prove the loss.
func TestLostQuorumWithoutNodes(t *testing.T) {
	s := newSite(t)
	book := runbookFor(t, s.active())
	nodes := s.run("kubectl get pod -n vault " + strings.Join(book.lost, " ") + " -o 'jsonpath={.items[*].spec.nodeName}'")
	t.Cleanup(func() { s.run("kubectl uncordon " + nodes) })
	s.run("kubectl cordon " + nodes)
	w := s.loseVolumes(book)
	s.requireDiagnosis(book)
	s.run(book.recover)
	for _, name := range book.lost {
		pod, err := s.vault.Client.CoreV1().Pods(stack.DefaultNamespace).Get(t.Context(), name, metav1.GetOptions{})
		harness.Must(t, err)
		s.Expect(pod.Status.Phase).To(Equal(corev1.PodPending))
	}
	s.run("kubectl uncordon " + nodes)
	s.requireRecovered(book, w)
}
