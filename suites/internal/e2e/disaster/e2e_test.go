//go:build e2e

package disaster

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/cli/fill"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

const cloudKMS, inUse = "gcpckms", "in-use"

var (
	sealName = flag.String("seal", "shamir", "Vault's seal: shamir or "+cloudKMS)
	sizeName = flag.String("size", "empty", "Vault's size: empty or "+inUse)
)

const (
	inUseCounts = "mounts=1000,policies=1000,entities=2000,leases=20k,data=300MB"
	// oldNamespace keeps the Vault that is lost apart from the stack, which other tests use afterward.
	oldNamespace = "disaster"
)

// settings is stack.yaml. The requests are low because the first cluster also has the stack. A restore requires
// an explicit version, and deploy refuses that of the nodes, whose official image needs IPC_LOCK.
const settings = `host: vault.example.com
custody: {project: %[1]s, region: %[2]s, endpoint: %[3]q, audience: %[4]q, caFile: custody-ca.pem}
vaultVersion: ` + images.PortableVault + `
seal: %[5]s
snapshots: file://%[6]s
with: [chaos]
patches:
  - patch: |
      kind: StatefulSet
      metadata: {name: vault}
      spec:
        template:
          spec:
            containers:
              - {name: vault, resources: {requests: {cpu: 500m, memory: 128Mi}}}
              - {name: bootstrap, volumeMounts: [{name: snapshots, mountPath: %[6]q}]}
            volumes: [{name: snapshots, persistentVolumeClaim: {claimName: snapshots}}]
  - patch: |
      kind: CronJob
      metadata: {name: vault-restore-drill}
      spec:
        jobTemplate:
          spec:
            template:
              spec:
                containers: [{name: drill, volumeMounts: [{name: snapshots, mountPath: %[6]q}]}]
                volumes: [{name: snapshots, persistentVolumeClaim: {claimName: snapshots}}]
`

func TestLostCluster(t *testing.T) {
	g := NewWithT(t)
	g.Expect(*sealName).To(BeElementOf("shamir", cloudKMS), "--seal")
	g.Expect(*sizeName).To(BeElementOf("empty", inUse), "--size")
	// An interrupt must not leave the first cluster stopped.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	w, store := newWorkstation(t), serveKeyStore(t)
	w.writeSettings(t, store)
	kindenv.LoadVault(t, images.PortableVault)
	old := newSite(t, w, harness.Cluster(), harness.Kubeconfig(), oldNamespace)
	t.Cleanup(func() { old.removeObjects(t) })
	store.trust(t, old)
	oldToken := old.deployWithData(ctx, t)
	store.connect(t, old)
	lastSnapshot := old.takeSnapshot(ctx, t)
	t.Run("serving", func(t *testing.T) { testNextToAServingVault(ctx, t, old, store, lastSnapshot) })
	t.Run("lost", func(t *testing.T) { testLoss(ctx, t, old, store, oldToken, lastSnapshot) })
}

func testLoss(ctx context.Context, t *testing.T, old *site, store *keyStore, oldToken, lastSnapshot string) {
	g, w := NewWithT(t), old.workstation
	powerOn := old.powerOff(t)
	harness.Must(t, store.admin.SetFaults(ctx, secretmanager.Fault{Mode: secretmanager.FaultRegionDown, Region: firstRegion}))
	recovered, destroy := createSite(ctx, t, w)
	store.trust(t, recovered)
	recovered.attachSnapshots(t)
	recovered.moveTenant(ctx, t)
	certify := recovered.recoverVault(ctx, t, oldToken)

	harness.Must(t, store.admin.ClearFaults(ctx))
	g.Eventually(ctx, store.history, timeout, time.Second).
		Should(Satisfy(func(h keys.History) bool { return h.Outdated(h.Initial().Deployment(), time.Now()) }))

	t.Run("quick", func(t *testing.T) {
		r := recovered.terminal(t).prepare(certify.text).Run().Report(w.path("artifacts"))
		NewWithT(t).Expect(r.Verdict).To(Equal(report.Certified), "%q", r.Reasons)
	})
	t.Run("restore", func(t *testing.T) { testRestore(ctx, t, recovered) })
	destroy()
	returned := time.Now()
	powerOn()
	t.Run("superseded", func(t *testing.T) { testSuperseded(ctx, t, old, returned) })
	t.Run("retire", func(t *testing.T) { testRetire(ctx, t, old, store, lastSnapshot) })
}

func (w *workstation) writeSettings(t *testing.T, store *keyStore) {
	seal := stack.Shamir
	if *sealName == cloudKMS {
		seal = stack.CloudKMS(secretmanagertest.SealKey)
	}
	harness.Must(t, os.Mkdir(w.snapshots(), 0o755))
	w.write(t, "custody-ca.pem", string(store.ca))
	text := fmt.Sprintf(settings, project, firstRegion, store.endpoint, secretmanagertest.Audience, seal, w.snapshots())
	w.write(t, "stack.yaml", text)
	w.write(t, "third.yaml", strings.Replace(text, "cpu: 500m", "cpu: 50m", 1)) // for a third Vault on the same nodes
}

// deployWithData deploys the Vault that will be lost, and returns a token that its tenant holds.
func (s *site) deployWithData(ctx context.Context, t *testing.T) (token string) {
	term := s.terminal(t)
	s.attachSnapshots(t)
	term.run(command{text: "vaultproof deploy --context CONTEXT --config stack.yaml --with '' " +
		"--namespace " + s.namespace})
	vault := s.find(ctx, t)
	harness.Must(t, harness.Poll(ctx, time.Second, timeout, func(ctx context.Context) error {
		_, err := vault.ProvisionerToken(ctx)
		return err
	}))
	if *sizeName == inUse {
		plan, err := fill.Parse(inUseCounts)
		harness.Must(t, err)
		harness.Must(t, plan.Apply(ctx, vault, slog.Default()))
	}
	s.moveTenant(ctx, t)
	s.exportToken(ctx, t)
	term.run(tenantPage.commands(t)...)
	s.writeSecrets(ctx, t)
	token, err := s.login(ctx, t)
	harness.Must(t, err)
	return token
}

var supersedeFlag = regexp.MustCompile(`--supersede [0-9a-f.]+`)

// recoverVault follows the runbook up to its last command, which it returns.
func (s *site) recoverVault(ctx context.Context, t *testing.T, oldToken string) (certify command) {
	steps := lostClusterPage.commands(t)
	restore, tenants, certify := steps[:4], steps[4:len(steps)-1], steps[len(steps)-1]
	term, started := s.terminal(t), time.Now()
	term.run(restore[0])
	// The region of the claim is down, so the refusal names the lost Vault by its snapshots.
	unnamed := s.terminal(t, " --supersede NAME", "").prepare(restore[1].text).Run()
	name := supersedeFlag.FindString(unnamed.Output())
	NewWithT(t).Expect(unnamed.ExitCode()).NotTo(BeZero())
	NewWithT(t).Expect(name).NotTo(BeEmpty(), "the refusal must name the lost Vault")
	s.terminal(t, "--supersede NAME", name).run(restore[1:]...)
	ready := time.Since(started)

	s.find(ctx, t)
	requireSecrets(ctx, t, s.clientWith(t, oldToken).KVv2(tenant.KV))
	// Vault either rejects the login, or waits for the lost cluster's API server.
	brief, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := s.login(brief, t)
	NewWithT(t).Expect(err).To(HaveOccurred(), "the login must require the Terraform step")
	s.exportToken(ctx, t)

	started = time.Now()
	term.run(tenants...)
	kv := s.secrets(ctx, t)
	total := ready + time.Since(started)
	requireSecrets(ctx, t, kv)
	t.Logf("recovery time (%s, %s): three ready pods after %s, the tenant's login after %s",
		*sealName, *sizeName, ready.Round(time.Second), total.Round(time.Second))
	return certify
}

func testRestore(ctx context.Context, t *testing.T, s *site) {
	s.find(ctx, t)
	name := s.takeSnapshot(ctx, t)
	content, err := os.ReadFile(filepath.Join(s.snapshots(), name))
	harness.Must(t, err)
	s.write(t, "snapshots/corrupt.snap", string(content[:len(content)/2]))
	s.write(t, "snapshots/wrong-keys.snap", foreignSnapshot(t))
	s.publishSnapshots(t)
	steps, before := restorePage.commands(t), s.volumes(ctx, t)

	reasons := map[string]string{"corrupt.snap": snapshot.ErrBad.Error(), "wrong-keys.snap": "unsealing|key that encrypted"}
	for bad, reason := range reasons {
		g, term := NewWithT(t), s.terminal(t, "SNAPSHOT", bad)
		term.run(steps[:len(steps)-1]...)
		g.Expect(os.ReadFile(s.path("verify.log"))).To(MatchRegexp("was not verified.*(" + reason + ")"))
		g.Expect(term.prepare(steps[len(steps)-1].text).Run().ExitCode()).NotTo(BeZero(), bad)
		g.Expect(s.volumes(ctx, t)).To(Equal(before), bad)
		s.find(ctx, t)
	}

	s.terminal(t, "SNAPSHOT", name).run(steps...)
	s.find(ctx, t)
	NewWithT(t).Expect(s.volumes(ctx, t)).NotTo(ContainElement(BeElementOf(before)))
	requireSecrets(ctx, t, s.secrets(ctx, t))
}

// foreignSnapshot returns a snapshot with the same seal and other keys.
func foreignSnapshot(t *testing.T) string {
	dir := filepath.Join(root, "bootstrap/internal/drill/testdata/86b15dfc")
	if *sealName == cloudKMS {
		dir = filepath.Join(dir, "kms")
	}
	found, err := filepath.Glob(filepath.Join(dir, "snapshots/*.snap"))
	harness.Must(t, err)
	NewWithT(t).Expect(found).To(HaveLen(1))
	content, err := os.ReadFile(found[0])
	harness.Must(t, err)
	return string(content)
}

// volumes returns the UIDs of Vault's PVCs, none of which may be terminating.
func (s *site) volumes(ctx context.Context, t *testing.T) (uids []types.UID) {
	claims := s.client.CoreV1().PersistentVolumeClaims(s.namespace)
	for i := range stack.Pods {
		claim, err := claims.Get(ctx, fmt.Sprint("data-vault-", i), metav1.GetOptions{})
		harness.Must(t, err)
		NewWithT(t).Expect(claim.DeletionTimestamp).To(BeNil())
		uids = append(uids, claim.UID)
	}
	return uids
}

// testRetire runs after the lost cluster has returned. restoredFrom is the last snapshot from before the disaster.
func testRetire(ctx context.Context, t *testing.T, old *site, store *keyStore, restoredFrom string) {
	g := NewWithT(t)
	series := snapshot.Named(restoredFrom).Cluster
	outdated := old.write(t, "snapshots/"+snapshot.Name(time.Now(), 1, series), "of the old Vault")

	old.terminal(t, "--context OLD", "--kubeconfig "+shell.Quote(old.kubeconfig)+" --namespace "+old.namespace,
		"--confirm vault", "--confirm "+old.namespace).run(retirePage.commands(t)...)

	history, err := store.history(ctx)
	harness.Must(t, err)
	_, users := history.Users("")
	g.Expect(users).To(ConsistOf(HaveField("Restored", true)))
	g.Expect(store.ring.Get(ctx, store.ring.Share(0))).NotTo(BeEmpty())
	g.Expect(filepath.Join(old.snapshots(), restoredFrom)).To(BeARegularFile())
	g.Expect(outdated).To(BeARegularFile(), "snapshots are deleted only together with their keys")
}
