package main

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/breakglass"
	"github.com/vaultproof/vaultproof/bootstrap/internal/takeover"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// site is a deployment of one pod in a Kubernetes cluster of its own.
type site struct {
	*pod
	token string // for the API server
}

// newSites returns two deployments with the same key store and snapshots. Neither has started.
func newSites(t *testing.T, autoUnseal bool) (r *rig, first, second site) {
	account := filepath.Dir(newKubeAPI(t).token)
	r = newRig(t, 2)
	must(t, os.Mkdir(r.Path("snapshots"), 0o700))
	var sites []site
	for _, p := range r.pods {
		s := site{p, filepath.Join(t.TempDir(), "token")}
		must(t, os.CopyFS(filepath.Dir(s.token), os.DirFS(account)))
		s.changeCA()
		p.extra = []string{"-pod-name", "vault-0", "-kube-token-file", s.token, "-snapshot-url", "file://" + r.Path("snapshots")}
		p.Configure("")
		if autoUnseal {
			r.GrantSeal("vault", "vault")
			p.Configure(secretmanagertest.SealStanza)
			p.env = append(r.SealEnv("vault", "vault"), "VAULTPROOF_AUTO_UNSEAL=true")
			p.extra = append(p.extra, "-kms-key", secretmanagertest.SealKey)
		}
		// Autopilot can deadlock a Vault that loads a snapshot, and a single server does not need it.
		p.env = append(p.env, "VAULT_RAFT_AUTOPILOT_DISABLE=true")
		sites = append(sites, s)
	}
	return r, sites[0], sites[1]
}

func (s site) ca() []byte {
	ca, err := os.ReadFile(filepath.Join(filepath.Dir(s.token), "ca.crt"))
	must(s.rig.T, err)
	return ca
}

func (s site) changeCA() {
	must(s.rig.T, os.WriteFile(filepath.Join(filepath.Dir(s.token), "ca.crt"), append(s.ca(), s.Name+"\n"...), 0o600))
}

func (s site) name() string { return "vault@" + kube.ClusterOf(s.ca()) }

func (s site) start() {
	s.startVault()
	s.startSidecar()
}

func (s site) powerOff() {
	must(s.rig.T, s.stop())
	s.Kill()
}

// awaitSuperseded restarts a Vault that its sidecar stops, as the kubelet would.
func (s site) awaitSuperseded(by site, running bool) {
	s.rig.T.Helper()
	if running {
		testutil.Eventually(s.rig.T, "the superseded Vault stops", s.Process().Exited)
		s.startVault()
	}
	s.await("superseded", settle, explains("blocked", "take-over --supersede "+by.name()))
}

func warns(kind status.WarningKind, text string) func(status.Status) bool {
	return func(s status.Status) bool { return serves(s) && strings.Contains(s.Warnings[kind], text) }
}

func servesAlone(s status.Status) bool {
	return serves(s) && s.Warnings[status.SecondVault] == "" && s.Warnings[status.IncompleteClaim] == ""
}

func (p *pod) takeOver(token, named string) error {
	args := p.commandArgs("-kube-token-file", token, "-control-dir", string(p.container.Control()), "-supersede", named)
	i := slices.Index(p.extra, "-kms-key")
	if i >= 0 {
		args = append(args, p.extra[i:i+2]...)
	}
	return takeover.Main(p.rig.T.Context(), args, os.LookupEnv, slog.New(slog.NewJSONHandler(&p.log, nil)))
}

func TestOnlyOneVaultServes(t *testing.T) {
	testprogram.Vault(t)
	testOnlyOneVaultServes(t, false)
}

func testOnlyOneVaultServes(t *testing.T, autoUnseal bool) {
	g := NewWithT(t)
	r, old, restored := newSites(t, autoUnseal)
	old.start()
	old.await("having taken a snapshot", settle, tookSnapshot)
	restored.start()
	restored.await("empty", settle, explains("waiting", "restore a snapshot"))

	// A mistake stops nothing, whether or not the key store works for either Vault.
	claimFault := func(mode secretmanager.FaultMode, method string) {
		r.Heal()
		r.Fault(secretmanager.Fault{Mode: mode, Method: method, Secret: r.Ring.ClaimID()})
	}
	namesOld := MatchError(ContainSubstring("`--supersede " + old.name() + "`"))
	g.Expect(restored.restoreLatest(t)).To(namesOld)
	claimFault(secretmanager.FaultUnavailable, "AddSecretVersion")
	g.Expect(restored.restoreLatest(t)).To(namesOld)
	claimFault(secretmanager.FaultDeny, "AccessSecretVersion")
	g.Expect(restored.restoreLatest(t)).To(MatchError(MatchRegexp("cannot determine.*`--supersede [0-9a-f]{8}`")))
	r.Heal()
	must(t, old.stop())
	g.Expect(restored.restoreLatest(t)).To(namesOld, "silence is not consent")
	old.startSidecar()
	g.Expect(restored.Client("").Sys().InitStatus()).To(BeFalse())
	g.Expect(restored.takeOver(restored.token, old.name())).To(MatchError(ContainSubstring("is empty")))
	g.Expect(old.Active()).To(BeTrue())

	// A lost cluster returns, and later gets a new CA.
	g.Eventually(filepath.Join(old.markers(), "served"), settle).Should(BeARegularFile())
	old.powerOff()
	must(t, restored.restoreLatest(t, "-supersede", old.name()))
	restored.await("serving", settle, serves)
	unseals := strings.Count(old.log.String(), "vault unsealed")
	old.start()
	old.awaitSuperseded(restored, false)
	old.changeCA()
	g.Consistently(old.Active, 2*keys.WatchInterval).Should(BeFalse())
	g.Expect(strings.Count(old.log.String(), "vault unsealed")).To(Equal(unseals))
	g.Expect(old.log.String()).NotTo(ContainSubstring("remove"))

	// It remembers that after a cleanup of the claim, which the other Vault reports.
	old.powerOff()
	history, err := r.Ring.ReadHistory(t.Context())
	must(t, err)
	for _, signature := range history {
		must(t, r.Store.Disable(t.Context(), r.Ring.ClaimID(), signature.Version))
	}
	old.start()
	old.awaitSuperseded(restored, false)
	restored.await("reporting the gaps", settle, warns(status.IncompleteClaim, "versions 1, 2, "))
	g.Expect(old.Active()).To(BeFalse())
	for _, signature := range history {
		must(t, r.Operator().Enable(t.Context(), r.Ring.ClaimID(), signature.Version))
	}
	restored.await("without a warning", settle, servesAlone)

	// One command reverses it, and the running Vault stops.
	must(t, old.takeOver(old.token, restored.name()))
	old.await("serving", settle, serves)
	restored.awaitSuperseded(old, true)
	g.Expect(restored.Active()).To(BeFalse())

	// An unreadable claim blocks no unseal.
	old.powerOff()
	claimFault(secretmanager.FaultDeny, "AccessSecretVersion")
	old.start()
	old.await("serving", settle, serves)
}

func TestACopyChangesNothingOfTheOriginal(t *testing.T) {
	testprogram.Vault(t)
	g := NewWithT(t)
	var revocations atomic.Int32
	consul := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			revocations.Add(1)
		}
		fmt.Fprint(w, `{"AccessorID": "a", "SecretID": "s"}`)
	}))
	defer consul.Close()
	r, original, copied := newSites(t, false)
	original.start()
	original.await("having taken a snapshot", settle, tookSnapshot)
	rootToken := r.secret(r.Ring.Root())
	lease := leaseFrom(t, original.Client(rootToken), consul.URL)
	// A sidecar that finds no snapshot takes one immediately.
	must(t, original.stop())
	must(t, os.RemoveAll(r.Path("snapshots")))
	must(t, os.Mkdir(r.Path("snapshots"), 0o700))
	original.startSidecar()
	original.await("having taken a snapshot", settle, tookSnapshot)
	snapshots := func() ([]string, error) { return filepath.Glob(r.Path("snapshots/*")) }
	snapshotsBefore, err := snapshots()
	must(t, err)
	secretsBefore := r.versions()

	command := copied.container.Command(deploy.FS, copied.env...)
	command.Args[2] = strings.Replace(command.Args[2], "exec ", "exec "+copied.container.Path(podspec.Supervisor)+" isolate ", 1)
	must(t, copied.Run(command))
	shared := append(slices.Clone(copied.extra), "-copy")
	copied.extra = append(slices.Clone(shared), "-keep-root-token=false")
	copied.startSidecar()
	copied.await("empty", settle, explains("waiting", "an empty copy"))
	copied.extra = shared
	must(t, copied.restoreLatest(t))
	copied.await("serving", settle, explains("serving", keys.ErrReadOnly.Error()))

	revoke := func(s site) error {
		client := s.Client(rootToken)
		client.SetMaxRetries(0)
		_, err := client.Logical().Write("sys/leases/revoke", map[string]any{"lease_id": lease, "sync": true})
		return err
	}
	g.Expect(revoke(copied)).To(MatchError(ContainSubstring("operation not permitted")))
	g.Expect(revocations.Load()).To(BeZero())
	breakGlass := func(more ...string) error {
		args := copied.connectArgs()
		return breakglass.Main(t.Context(), slices.Concat(args, []string{"-copy"}, more), os.LookupEnv, slog.New(slog.DiscardHandler))
	}
	g.Expect(breakGlass()).To(Succeed())
	g.Expect(testvault.RootTokens(t, copied.Client(rootToken))).To(Equal(2))
	g.Expect(breakGlass("-revoke")).To(MatchError(keys.ErrReadOnly))
	g.Expect(takeover.Main(t.Context(), []string{"-copy"}, os.LookupEnv, nil)).To(MatchError(ContainSubstring("a copy cannot")))
	g.Consistently(snapshots, 2*keys.WatchInterval).Should(Equal(snapshotsBefore))
	g.Expect(r.versions()).To(Equal(secretsBefore))
	g.Expect(r.secret(r.Ring.Root())).To(Equal(rootToken))
	g.Expect(revoke(original)).To(Succeed())
	g.Expect(revocations.Load()).To(BeEquivalentTo(1))
	g.Eventually(copied.Terminate(), settle).Should(BeClosed())
}

// leaseFrom returns the ID of a lease whose backend is a Consul server.
func leaseFrom(t *testing.T, root *api.Client, consul string) string {
	must(t, root.Sys().Mount("consul", &api.MountInput{Type: "consul"}))
	_, err := root.Logical().Write("consul/config/access", map[string]any{"address": consul, "token": "t"})
	must(t, err)
	_, err = root.Logical().Write("consul/roles/app", map[string]any{"consul_policies": "app"})
	must(t, err)
	secret, err := root.Logical().Read("consul/creds/app")
	must(t, err)
	return secret.LeaseID
}
