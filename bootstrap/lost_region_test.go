package main

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/restore"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const (
	lostRegion   = "europe-west1"
	releasedData = "internal/drill/testdata/86b15dfc"
)

// lostRegionTest is a pod in a new cluster, with the key store and the snapshots of a Vault that was lost.
type lostRegionTest struct {
	*pod
	kube       *kubeAPI
	autoUnseal bool
	// liveTokens is false for the data of a release, whose tokens may have expired.
	liveTokens bool
}

func TestRestoreWhileTheFirstRegionIsDown(t *testing.T) {
	testprogram.Vault(t)
	for name, c := range map[string]struct {
		autoUnseal bool
		prepare    func(*lostRegionTest)
	}{
		"shamir":           {false, (*lostRegionTest).runOriginal},
		"gcpckms":          {true, (*lostRegionTest).runOriginal},
		"shamir-86b15dfc":  {false, (*lostRegionTest).loadReleasedSecrets},
		"gcpckms-86b15dfc": {true, (*lostRegionTest).loadReleasedDatabase},
	} {
		t.Run(name, func(t *testing.T) {
			testnet.Isolated(t, func(t *testing.T) {
				l := newLostRegionTest(t, c.autoUnseal)
				c.prepare(l)
				l.recover(t)
			})
		})
	}
}

func newLostRegionTest(t *testing.T, autoUnseal bool) *lostRegionTest {
	l := &lostRegionTest{kube: newKubeAPI(t), autoUnseal: autoUnseal}
	if autoUnseal {
		_, l.pod = newAutoUnsealPod(t)
	} else {
		l.pod = newRig(t, 1).pods[0]
	}
	// Autopilot can deadlock a Vault that loads a snapshot, and a single server does not need it.
	l.env = append(l.env, "VAULT_RAFT_AUTOPILOT_DISABLE=true")
	must(t, os.Mkdir(l.rig.Path("snapshots"), 0o700))
	l.extra = append(l.extra, "-kube-token-file", l.kube.token, "-custody-region", lostRegion,
		"-snapshot-url", "file://"+l.rig.Path("snapshots"))
	return l
}

// createSecrets gives every secret a second replica, except the claim, as the gke module and the sidecar do.
func (l *lostRegionTest) createSecrets() {
	r := l.rig
	operator := r.Operator()
	for _, id := range r.Ring.Secrets() {
		request := secretmanagertest.Replicated(id, lostRegion, "europe-west4")
		if id == r.Ring.ClaimID() {
			request = secretmanagertest.Replicated(id, lostRegion)
		}
		_, err := operator.API().CreateSecret(r.T.Context(), request)
		must(r.T, err)
	}
}

func (l *lostRegionTest) runOriginal() {
	r, t := l.rig, l.rig.T
	l.createSecrets()
	l.liveTokens = true
	l.startVault()
	l.startSidecar()
	l.await("having taken a snapshot", settle, tookSnapshot)
	root := l.Client(r.secret(r.Ring.Root()))
	must(t, root.Sys().Mount("kv", &api.MountInput{Type: "kv"}))
	_, err := root.Logical().Write("kv/release", map[string]any{"commit": "86b15dfc"})
	must(t, err)

	// A sidecar that finds no snapshot takes one immediately.
	must(t, l.stop())
	must(t, os.RemoveAll(r.Path("snapshots")))
	must(t, os.Mkdir(r.Path("snapshots"), 0o700))
	l.startSidecar()
	l.await("having taken a snapshot", settle, tookSnapshot)
	must(t, l.stop())
	l.Kill()
	must(t, os.RemoveAll(filepath.Join(l.Data(), "vault.db")))
	must(t, os.RemoveAll(filepath.Join(l.Data(), "raft")))

	// The CA identifies the Kubernetes cluster.
	file := filepath.Join(filepath.Dir(l.kube.token), "ca.crt")
	ca, err := os.ReadFile(file)
	must(t, err)
	must(t, os.WriteFile(file, append(ca, '\n'), 0o600))
}

func (l *lostRegionTest) loadReleasedSecrets() {
	r, t := l.rig, l.rig.T
	l.createSecrets()
	text, err := os.ReadFile(releasedData + "/secrets.json")
	must(t, err)
	var secrets map[string][][]byte
	must(t, json.Unmarshal(text, &secrets))
	for id, versions := range secrets {
		for _, payload := range versions {
			_, err := r.Store.Add(t.Context(), id, payload)
			must(t, err)
		}
	}
	must(t, os.CopyFS(r.Path("snapshots"), os.DirFS(releasedData+"/snapshots")))
}

func (l *lostRegionTest) loadReleasedDatabase() {
	r, t := l.rig, l.rig.T
	database, err := os.ReadFile(releasedData + "/kms/secrets.db")
	must(t, err)
	server := r.Harness
	server.Stop()
	must(t, os.WriteFile(filepath.Join(server.Dir(), "secrets.db"), database, 0o600))
	server.Restart()
	must(t, server.Admin.SetJWKS(t.Context(), server.JWKS()))
	must(t, os.CopyFS(r.Path("snapshots"), os.DirFS(releasedData+"/kms/snapshots")))
	// That database has automatic replication, so the claim needs a fault of its own.
	r.Fault(secretmanager.Fault{Mode: secretmanager.FaultUnavailable, Method: "AccessSecretVersion", Secret: r.Ring.ClaimID()})
}

func tookSnapshot(s status.Status) bool { return s.Snapshot != nil && s.Snapshot.Name != "" }

func (l *lostRegionTest) recover(t *testing.T) {
	g, r := NewWithT(t), l.rig
	shares := func() (all []string) {
		for i := range r.Ring.Shares {
			all = append(all, r.secret(r.Ring.Share(i)))
		}
		return all
	}
	before := shares()
	r.Fault(secretmanager.Fault{Mode: secretmanager.FaultRegionDown, Region: lostRegion})
	l.startVault()
	l.startSidecar()
	empty := l.await("unable to read the claim", settle, explains("uninitialised", r.Ring.ClaimID(), "unavailable"))
	g.Expect(empty.Initialised).To(BeFalse())

	// A release's snapshots can be from an earlier version of Vault.
	must(t, l.restoreLatest(t, "-supersede", snapshot.Named(l.firstSnapshot()).Cluster, "-upgrade"))
	l.requireServing(t)
	l.restartVault()
	l.requireServing(t)
	if l.liveTokens {
		l.await("provisioned with a warning", settle, explains("serving", "until the key store recovers"))
		l.await("having taken a snapshot", settle, tookSnapshot)
	}

	r.Heal()
	l.restartVault() // the sidecar would otherwise check again only after a minute
	history := func() (keys.History, error) { return r.Ring.ReadHistory(t.Context()) }
	g.Eventually(history, settle).Should(Satisfy(func(h keys.History) bool { return h.Outdated(h.Initial().Deployment(), time.Now()) }))
	l.await("provisioned without a warning", settle, func(s status.Status) bool {
		return provisioned(s) && serves(s) && !strings.Contains(s.Why, "warning")
	})
	g.Expect(shares()).To(Equal(before))
}

func (l *lostRegionTest) firstSnapshot() string {
	all, err := filepath.Glob(l.rig.Path("snapshots/vault-*-????????.snap"))
	must(l.rig.T, err)
	return filepath.Base(all[0])
}

// commandArgs returns the flags that the sidecar's subcommands share with it.
func (p *pod) commandArgs(more ...string) []string {
	args := p.args()
	return slices.Concat(args[:slices.Index(args, "-listen")], []string{"-storage-dir", p.markers()}, more)
}

// restoreLatest runs the command, and starts Vault again if the sidecar stops it, as the kubelet would.
func (p *pod) restoreLatest(t *testing.T, more ...string) error {
	args := p.commandArgs(slices.Concat(p.extra, []string{"-from", "latest"}, more)...)
	done := make(chan error, 1)
	go func() {
		done <- restore.Main(t.Context(), args, os.LookupEnv, slog.New(slog.NewJSONHandler(&p.log, nil)))
	}()
	if slices.Contains(args, "-kms-key") {
		testutil.Eventually(t, "the sidecar stops the restored Vault",
			func() bool { return p.Process().Exited() || len(done) > 0 })
		if p.Process().Exited() {
			p.startVault()
		}
	}
	return <-done
}

func (l *lostRegionTest) requireServing(t *testing.T) {
	t.Helper()
	client := l.Client(l.rig.secret(l.rig.Ring.Root()))
	read := func() (*api.Secret, error) { return client.Logical().Read("kv/release") }
	NewWithT(t).Eventually(read, settle).Should(HaveField("Data", HaveKeyWithValue("commit", "86b15dfc")))
	l.awaitProbe(t, http.StatusOK)
}
