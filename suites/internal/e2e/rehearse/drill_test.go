//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/reference"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/upgradetest"
)

// drillCommand prepares a drill on the kind cluster.
func drillCommand(t *testing.T, artifacts string, args ...string) *harness.Process {
	return harness.Command(t, append([]string{"drill", "--cluster", harness.Cluster(), "--artifacts", artifacts}, args...)...)
}

// requireDrilled returns the report of a drill that has passed, on one screen.
func requireDrilled(t *testing.T, drill *harness.Process, artifacts string) *report.Report {
	t.Helper()
	g := NewWithT(t)
	g.Expect(drill.ExitCode()).To(BeZero(), drill.Output())
	g.Expect(strings.Count(drill.Stdout(), "\n")).To(BeNumerically("<=", 46))
	r, err := report.Load(filepath.Join(artifacts, report.LatestDrill))
	harness.Must(t, err)
	g.Expect(r.Drill.Taken).NotTo(BeZero())
	g.Expect(r.Drill.RecoveryMS).To(BeNumerically(">", 0))
	g.Expect(r.Drill.Probes).NotTo(BeEmpty())
	g.Expect(rehearsalNamespaces(t.Context(), harness.Client(t))).To(BeEmpty())
	return r
}

func TestDrillOfTheStack(t *testing.T) {
	vault, artifacts := find(t), harness.Reports(t, t.Name())
	before := podIdentities(t, vault)
	r := requireDrilled(t, drillCommand(t, artifacts, "-n", vault.Namespace).Run(), artifacts)
	g := NewWithT(t)
	g.Expect(r.Target).To(And(HaveField("Context", "kind-"+harness.Cluster()), HaveField("Namespace", vault.Namespace)))
	g.Expect(podIdentities(t, vault)).To(Equal(before))
}

// TestDrillOfTheReferenceVault has only the roles of `vaultproof setup drill`, and no token.
func TestDrillOfTheReferenceVault(t *testing.T) {
	vault := reference.Start(t)
	user := granted.For(t, vault.Target, access.UpgradeRehearse)
	r := upgradetest.Drill(t, upgradetest.DrillOptions{
		Backup: kindenv.SaveSnapshot(t, vault.Target), KeysFile: vault.RecoveryKeysFile(), AllowSealAccess: true,
		Kubeconfig: user.Kubeconfig, Namespace: reference.Namespace, Artifacts: harness.Reports(t, t.Name()),
	})
	g := NewWithT(t)
	for _, area := range []string{"kv", "transit", "pki", "login", "database"} {
		g.Expect(r.Drill.Probes).To(ContainElement(ContainSubstring(area)))
	}
	g.Expect(r.Upgrade.NotChecked).NotTo(ContainElement(MatchRegexp("lacks permission|forbidden")))
	g.Expect(vault.CheckClients(t.Context())).To(Succeed())
}

// lostVault is what remains of a chart's Vault after its namespace was deleted.
type lostVault struct {
	backup, keysFile, manifests string
	keys                        []string
	// db has the user of lease, which expires leaseTTL after the backup.
	db    *database
	lease *api.Secret
}

const lostSecret = "a-value-that-only-the-backup-has"

func loseVault(t *testing.T) lostVault {
	deployed, vault := deploy(t, shape.Shape{Name: "drill", Replicas: 1, Unsealer: shape.Manual})
	dir := t.TempDir()
	lost := lostVault{keysFile: filepath.Join(dir, "keys"), manifests: filepath.Join(dir, "vault.yaml"), keys: deployed.Keys}
	manifests, err := deployed.Manifests()
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(lost.manifests, manifests, 0o600))
	harness.Must(t, os.WriteFile(lost.keysFile, []byte(strings.Join(lost.keys, "\n")), 0o600))
	lost.db = startDatabase(t, vault, deployed.HelperNamespace())
	harness.Must(t, vault.WithRoot(t.Context(), func(_ context.Context, root *api.Client) error {
		harness.Must(t, root.Sys().Mount("kv", &api.MountInput{Type: "kv"}))
		_, err := root.Logical().Write("kv/app", map[string]any{"password": lostSecret})
		harness.Must(t, err)
		lost.lease = lost.db.lease(t, root)
		lost.backup = kindenv.SaveSnapshot(t, vault)
		return root.Sys().Seal() // the original must not revoke the lease while it terminates
	}))
	// A sandbox refuses a namespace whose service accounts already have permissions.
	harness.Must(t, vault.Client.RbacV1().ClusterRoleBindings().Delete(t.Context(), vault.Namespace+"-server-binding", metav1.DeleteOptions{}))
	namespaces := vault.Client.CoreV1().Namespaces()
	harness.Must(t, namespaces.Delete(t.Context(), vault.Namespace, metav1.DeleteOptions{}))
	NewWithT(t).Eventually(func() error {
		_, err := namespaces.Get(t.Context(), vault.Namespace, metav1.GetOptions{})
		return err
	}, "3m", "1s").Should(Satisfy(apierrors.IsNotFound))
	return lost
}

// connections counts those that PostgreSQL has received from other pods.
func (db *database) connections(t *testing.T) int {
	t.Helper()
	log, err := kube.ReadLog(t.Context(), db.vault.Client, db.pod.Namespace, db.pod.Name, &corev1.PodLogOptions{}, 16<<20)
	harness.Must(t, err)
	const received = "connection received: host="
	return strings.Count(log, received) - strings.Count(log, received+"127.0.0.1") - strings.Count(log, received+"[local]")
}

func TestDrillOfALostVault(t *testing.T) {
	g, lost, artifacts := NewWithT(t), loseVault(t), harness.Reports(t, t.Name())
	before := lost.db.connections(t)
	drill := drillCommand(t, artifacts, "-", "--manifests", lost.manifests, "--keys-file", lost.keysFile)
	backup, err := os.Open(lost.backup)
	harness.Must(t, err)
	defer backup.Close()
	drill.Cmd.Stdin = backup
	r := requireDrilled(t, drill.Run(), artifacts)
	g.Expect(r.Drill.Probes).To(ContainElement(ContainSubstring("kv")))
	g.Expect(r.Drill.Contents).To(ContainElement("1 lease"))
	g.Expect(r.Ended.Sub(r.Drill.Taken)).To(BeNumerically(">", 2*leaseTTL), "the lease must have expired in the copy")
	g.Expect(lost.db.connections(t)).To(Equal(before), "the copy has connected to the database")
	g.Expect(lost.db.hasUser(t, lost.lease)).To(BeTrue())
	for _, private := range append(lost.keys, lostSecret) {
		// grep exits with 1 if it finds nothing.
		search := harness.Shell(t, fmt.Sprintf("grep -rlF -e %q %q %q", private, artifacts, filepath.Dir(harness.Kubeconfig()))).Run()
		g.Expect(search.ExitCode()).To(Equal(1), search.Output())
		g.Expect(drill.Output()).NotTo(ContainSubstring(private))
	}

	restoreWithoutIsolation(t, lost)
	g.Eventually(lost.db.hasUser, "2m", "1s").WithArguments(t, lost.lease).Should(BeFalse(), "the control has not revoked the lease")
	g.Expect(lost.db.connections(t)).To(BeNumerically(">", before))
}

// restoreWithoutIsolation restores the backup into a new Vault that has network access.
func restoreWithoutIsolation(t *testing.T, lost lostVault) {
	control, _ := deploy(t, shape.Shape{Name: "drill-control", Replicas: 1, Unsealer: shape.Manual})
	root, err := control.Client("vault-0")
	harness.Must(t, err)
	backup, err := os.Open(lost.backup)
	harness.Must(t, err)
	defer backup.Close()
	harness.Must(t, root.Sys().RaftSnapshotRestore(backup, true))
	harness.Must(t, harness.Poll(t.Context(), time.Second, time.Minute, func(ctx context.Context) error {
		sealed, err := control.Sealed(ctx, "vault-0")
		if err == nil && !sealed {
			return errors.New("Vault has not loaded the snapshot")
		}
		return err
	}))
	_, err = root.Sys().ResetUnsealProcess() // blocks while Vault seals
	harness.Must(t, err)
	time.Sleep(vaultclient.PortRelease)
	harness.Must(t, control.UnsealAll(t.Context(), lost.keys))
}

func TestDrillThatIsKilledKeepsEgressClosed(t *testing.T) {
	g, lost, client := NewWithT(t), loseVault(t), harness.Client(t)
	drill := drillCommand(t, t.TempDir(), lost.backup, "--manifests", lost.manifests, "--keys-file", lost.keysFile).Start()
	g.Eventually(rehearsalNamespaces, "5m", "200ms").WithArguments(t.Context(), client).Should(HaveLen(1))
	g.Expect(drill.Kill()).To(BeTrue())

	// The user removes only the sandbox's own namespaces.
	env, namespaces := kindenv.Environment(t), client.CoreV1().Namespaces()
	sandbox, err := namespaces.List(t.Context(), metav1.ListOptions{LabelSelector: target.SandboxLabel + ",!" + target.RunLabel})
	harness.Must(t, err)
	for _, namespace := range sandbox.Items {
		harness.Must(t, namespaces.Delete(t.Context(), namespace.Name, metav1.DeleteOptions{}))
	}
	g.Eventually(env.ReopenEgress, "3m", "1s").WithArguments(t.Context()).Should(ConsistOf(HavePrefix("vaultproof-rehearse-")))
	g.Eventually(func() ([]string, error) {
		harness.Command(t, "recover", "--cluster", harness.Cluster(), "--artifacts", t.TempDir()).Run()
		return env.ReopenEgress(t.Context())
	}, "3m", "5s").Should(BeEmpty())
}
