//go:build e2e

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

var (
	earlier = flag.String("from", "1.19.0", "version to upgrade from")
	seed    = flag.Uint64("seed", 7, "decides which pod is killed, and when")
)

// outage is the budget for killing a pod of a Vault with the chart's slow raft timers.
const outage = 30 * time.Second

// installed is a third-party Vault of the earlier version.
type installed struct {
	*thirdparty.Vault
	found *measure.Vault
	// limited has only the permissions in deploy/access.
	limited *measure.Vault
}

func install(t *testing.T) installed {
	t.Helper()
	return installSetup(t, thirdparty.Setup{Name: "upgrade", Replicas: 3, Storage: "raft", Vault: *earlier})
}

func installSetup(t *testing.T, setup thirdparty.Setup) installed {
	t.Helper()
	t.Setenv("XDG_STATE_HOME", t.TempDir()) // for the default snapshot
	config := harness.Config(t)
	kindenv.LoadVault(t, *earlier)
	kindenv.LoadVault(t, images.PortableVault)
	vault, path := setup.ForTest(t, config)
	found := find(t, config, path)
	user := granted.For(t, found.Target, access.UpgradeRun)
	settings, err := os.ReadFile(path)
	harness.Must(t, err)
	path = filepath.Join(filepath.Dir(user.TokenFile), "vault.yaml")
	harness.Must(t, os.WriteFile(path, []byte(strings.Replace(string(settings), "tokenFile: token", "tokenFile: "+user.TokenFile, 1)), 0o600))
	return installed{vault, found, find(t, user.Config, path)}
}

// find discovers the Vault with its owner's credentials.
func find(t *testing.T, config *rest.Config, path string) *measure.Vault {
	t.Helper()
	found, err := measure.Find(t.Context(), config, measure.Options{File: path, Artifacts: t.TempDir()})
	harness.Must(t, err)
	return found
}

// goTo upgrades the Vault and logs the result.
func (v installed) goTo(t *testing.T, opts rollout.Options) *rollout.Result {
	t.Helper()
	opts.Outage, opts.Logf, opts.Check.TestPod = outage, t.Logf, true
	// The commands in the result run on the control plane node.
	v.limited.Target.Cluster.Kubeconfig = "/etc/kubernetes/admin.conf"
	r, err := rollout.Run(t.Context(), v.limited, opts)
	if r != nil {
		show(t, r)
	}
	harness.Must(t, err)
	return r
}

func show(t *testing.T, r *rollout.Result) {
	t.Helper()
	harness.Must(t, report.Summary(t.Output(), r.Summary()))
}

// shell runs the commands of a result as an operator would.
func shell(t *testing.T, commands ...string) {
	t.Helper()
	onNode(t, strings.NewReader(strings.Join(commands, "\n")), "sh", "-ex")
}

// onNode runs a program on the control plane node, which has the kubeconfig that results name.
func onNode(t *testing.T, input io.Reader, program ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "docker", append([]string{"exec", "-i", harness.Cluster() + "-control-plane"}, program...)...)
	cmd.Stdin = input
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("the commands do not work: %v\n%s", err, out)
	}
}

// rollBack follows a runbook from its second step, skipping the one that saves what the rollback discards. It omits
// the commands that prompt for an unseal key, because the fixture unseals the pods.
func rollBack(t *testing.T, commands []string, snapshot string) {
	t.Helper()
	for _, file := range []string{snapshot, snapshot + runbook.OriginSuffix} {
		content, err := os.ReadFile(file)
		harness.Must(t, err)
		onNode(t, bytes.NewReader(content), "sh", "-c", `mkdir -p "${1%/*}" && cat > "$1"`, "sh", file)
	}
	at := slices.IndexFunc(commands, func(c string) bool { return strings.HasPrefix(c, "# 2. ") })
	shell(t, slices.DeleteFunc(slices.Clone(commands[at:]), func(c string) bool { return strings.Contains(c, "exec -it ") })...)
	onNode(t, nil, "rm", snapshot, snapshot+runbook.OriginSuffix)
}

// waitHealthy waits until Vault is healthy, and returns the pods' versions and the active pod's UID.
func (v installed) waitHealthy(t *testing.T) (versions []string, active string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	states, err := v.found.WaitHealthy(ctx)
	harness.Must(t, err)
	for _, s := range states {
		versions = append(versions, s.Version)
		if s.IsSelf {
			active = string(s.Pod.UID)
		}
	}
	return versions, active
}

func all(version string) []string { return slices.Repeat([]string{version}, 3) }

// TestUpgrade shares one Vault, because each subtest but the last returns it to the earlier version.
func TestUpgrade(t *testing.T) {
	v := install(t)
	if t.Run("a version that cannot start", v.cannotStart) && t.Run("upgrade and rollback", v.upgradeAndRollBack) {
		t.Run("watch", v.watchWrongOrder)
	}
}

// cannotStart requires that the upgrade stops at the first standby and prints the rollback commands.
func (v installed) cannotStart(t *testing.T) {
	_, active := v.waitHealthy(t)
	// The nodes have this image, and it contains no Vault.
	options := rollout.Options{Check: upgrade.Options{To: images.BusyboxRef}, PodTimeout: 40 * time.Second}
	if r := v.goTo(t, options); r.Answer != report.No || len(r.Steps) > 0 {
		t.Fatalf("the answer is %s after %v, want it refused beforehand", r.Answer, r.Steps)
	}
	options.Force = true
	r := v.goTo(t, options)
	if r.Answer != report.No || len(r.Steps) != 1 || len(r.Overridden) == 0 || len(r.Clients.Outages) > 0 || len(r.Clients.Lost) > 0 {
		t.Errorf("%s after %v, overriding %v: want a stop at the first standby, without an outage", r.Answer, r.Steps, r.Overridden)
	}
	shell(t, r.Next...)
	if versions, still := v.waitHealthy(t); !slices.Equal(versions, all(*earlier)) || still != active {
		t.Errorf("after the commands the versions are %v, and the active pod was touched: %t", versions, still != active)
	}
	v.verifyReport(t, r)
}

// upgradeAndRollBack upgrades under load, kills a pod while versions are mixed, and rolls back from a snapshot.
func (v installed) upgradeAndRollBack(t *testing.T) {
	v.write(t, "before")
	r := v.goTo(t, rollout.Options{Check: upgrade.Options{To: images.PortableVault}, PodTimeout: 3 * time.Minute, Fault: true, Seed: *seed})
	if r.Answer != report.Go {
		t.Errorf("the answer is %s: %v", r.Answer, r.Reasons)
	}
	if versions, _ := v.waitHealthy(t); !slices.Equal(versions, all(images.PortableVault)) {
		t.Fatalf("after the upgrade the versions are %v", versions)
	}
	if v.verifyReport(t, r).RollbackScript == "" {
		t.Error("the report has no rollback script")
	}
	v.write(t, "after")

	rollBack(t, r.Back, r.Snapshot)
	if versions, _ := v.waitHealthy(t); !slices.Equal(versions, all(*earlier)) {
		t.Errorf("after the rollback the versions are %v", versions)
	}
	if !v.has(t, "before") || v.has(t, "after") {
		t.Error("the rollback did not restore the snapshot's data")
	}
}

// watchWrongOrder evaluates a manual upgrade that starts with the active pod.
func (v installed) watchWrongOrder(t *testing.T) {
	states, err := v.found.State(t.Context())
	harness.Must(t, err)
	slices.SortStableFunc(states, func(a, b target.PodState) int { // the active one first
		return cmp.Compare(strconv.FormatBool(b.IsSelf), strconv.FormatBool(a.IsSelf))
	})
	kubectl := "kubectl --kubeconfig /etc/kubernetes/admin.conf -n " + thirdparty.Namespace + " "
	commands := []string{kubectl + "set image statefulset/vault vault=hashicorp/vault:" + images.PortableVault}
	for _, s := range states {
		commands = append(commands, kubectl+"delete pod "+s.Pod.Name, "until "+kubectl+"wait pod "+s.Pod.Name+" --for=condition=Ready --timeout=60s; do sleep 1; done")
	}
	owner := make(chan struct{})
	options := rollout.WatchOptions{To: images.PortableVault, Outage: outage, Timeout: 4 * time.Minute, Logf: func(format string, args ...any) {
		t.Logf(format, args...)
		if strings.HasPrefix(format, "start the upgrade") {
			go func() { defer close(owner); shell(t, commands...) }()
		}
	}}
	r, err := rollout.Watch(t.Context(), v.found, options)
	harness.Must(t, err)
	<-owner
	show(t, r)
	if r.Answer != report.No || !strings.Contains(r.Reasons[0], "upgrade the standbys first") {
		t.Errorf("%s because of %v, want the order found", r.Answer, r.Reasons)
	}
}

// write creates a policy, which needs no secrets engine.
func (v installed) write(t *testing.T, name string) {
	t.Helper()
	harness.Must(t, v.found.WithProvisioner(t.Context(), func(c *api.Client) error {
		return c.Sys().PutPolicyWithContext(t.Context(), name, `path "x" { capabilities = ["read"] }`)
	}))
}

func (v installed) has(t *testing.T, name string) (has bool) {
	t.Helper()
	err := v.found.WithProvisioner(t.Context(), func(c *api.Client) error {
		names, err := c.Sys().ListPoliciesWithContext(t.Context())
		has = slices.Contains(names, name)
		return err
	})
	harness.Must(t, err)
	return has
}
