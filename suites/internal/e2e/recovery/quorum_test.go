//go:build e2e

package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/pkg/podspec"
	"github.com/vaultproof/vaultproof/pkg/stack"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

const operations = "bootstrap/README.md"

// runbook has the page's commands for one survivor.
type runbook struct {
	survivor                  string
	lost                      []string
	deleteVolumes             []string
	recover, wait, deleteCopy string
	// deploy, deletePods and getPod update an older stack.
	deploy, deletePods, getPod string
}

func runbookFor(t *testing.T, survivor string) runbook {
	lost := slices.DeleteFunc(slices.Clone(pods), func(pod string) bool { return pod == survivor })
	names := strings.NewReplacer("vault-0", survivor, "vault-1", lost[0], "vault-2", lost[1])
	all := slices.Concat(commands(t, operations, "Recover a lost quorum"), commands(t, operations, "With an older sidecar"))
	NewWithT(t).Expect(all).To(HaveLen(8))
	for i := range all {
		all[i] = names.Replace(all[i])
	}
	return runbook{survivor, lost, all[:2], all[2], all[3], all[4], all[5], all[6], all[7]}
}

func (s *site) copies(pod string) []string {
	return strings.Fields(s.run("kubectl exec -n vault " + pod + " -c vault -- find /vault/data -maxdepth 1 -name 'before-recovery-*'"))
}

func TestQuorumIsNotLost(t *testing.T) {
	s := newSite(t)
	vault := vaulttest.Start(t, vaulttest.Options{
		Kubeconfig: harness.Kubeconfig(), Namespace: stack.DefaultNamespace, Artifacts: harness.Reports(t), Yes: true,
	})
	before := s.containers()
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

// loseVolumes deletes the volumes while a client writes to the leader.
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
	time.Sleep(2 * time.Second)
	s.run(book.deleteVolumes...)
	stop()
	writer.Wait()
	s.Expect(w.acknowledged).NotTo(BeEmpty())
	return w
}

func (s *site) requireDiagnosis(book runbook) {
	status := func() (sidecar.Status, error) { return sidecar.ReadPod(s.t.Context(), s.vault.Target, book.survivor) }
	command := strings.Replace(book.recover, "exec -n vault", "-n vault exec", 1)
	s.Eventually(status, timeout, time.Second).Should(HaveField("Why", HaveSuffix(command)))
}

func (s *site) requireRecovered(book runbook, w writes) {
	t := s.t
	s.run(book.wait)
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

// The command follows the deletion immediately, while the other pods start.
func TestLostQuorum(t *testing.T) {
	s := newSite(t)
	book := runbookFor(t, s.active())
	w := s.loseVolumes(book)
	start := time.Now()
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

func TestLostQuorumOfAnOlderStack(t *testing.T) {
	s := newSite(t)
	s.removeRecoveryFromScript()
	book := runbookFor(t, s.active())
	w := s.loseVolumes(book)
	s.Expect(book.deploy).To(HavePrefix("vaultproof deploy "))
	deploy := harness.Command(t, "up", "--cluster", harness.Cluster(), "--images", harness.Images()).Run()
	s.Expect(deploy.ExitCode()).NotTo(BeZero())
	s.run(book.deletePods)
	s.Eventually(func() string { return s.command(book.getPod).Run().Stdout() }, timeout, 2*time.Second).Should(ContainSubstring("Running"))
	s.requireDiagnosis(book)
	s.run(book.recover)
	s.requireRecovered(book, w)
}

// removeRecoveryFromScript makes Vault's container unable to copy its data, so that only an update permits a recovery.
func (s *site) removeRecoveryFromScript() {
	sets := s.vault.Client.AppsV1().StatefulSets(stack.DefaultNamespace)
	set, err := sets.Get(s.t.Context(), s.vault.StatefulSet, metav1.GetOptions{})
	harness.Must(s.t, err)
	script := &set.Spec.Template.Spec.Containers[0].Command[2]
	*script = strings.ReplaceAll(*script, podspec.Supervisor+" prepare", "PATH=/absent "+podspec.Supervisor+" prepare")
	_, err = sets.Update(s.t.Context(), set, metav1.UpdateOptions{})
	harness.Must(s.t, err)
	s.run("kubectl rollout status -n vault statefulset/vault --timeout=5m")
	s.requireThreeVoters()
}
