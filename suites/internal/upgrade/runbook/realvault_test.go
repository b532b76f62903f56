package runbook

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// replicas is 2 so that the first pod is the only voter until the last has joined. It then cannot lose its leadership
// on a busy machine.
const replicas = 2

// layout is a deployment of Vault without our sidecar.
type layout struct {
	transit, retryJoin, tls, slow bool
}

// TestRollbackOfRealVault runs the printed runbook as a script against Vault processes.
func TestRollbackOfRealVault(t *testing.T) {
	for name, l := range map[string]layout{
		"Shamir, slowly":                         {retryJoin: true, slow: true},
		"Shamir with TLS without retry_join":     {tls: true},
		"auto-unseal without retry_join, slowly": {transit: true, slow: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, l)
			c.writePolicy("before")
			c.mustRun(c.vault.Before())
			c.writePolicy("after")

			good, pid := c.read(snapshot), c.read("vault-0/pid")
			c.write(snapshot, good[:len(good)/2])
			for _, defect := range []string{"truncated", "missing"} {
				if out, err := c.run(c.vault.Back()[1:]...); err == nil || c.read("vault-0/pid") != pid || !slices.Contains(c.policies(), "after") {
					t.Fatalf("the rollback did not refuse a %s snapshot (%v):\n%s", defect, err, out)
				}
				must(c.t, os.RemoveAll(filepath.Join(c.dir, snapshot)))
			}

			c.write(snapshot, good)
			steps := c.vault.Back()
			c.mustRun(steps[0])
			if l.slow {
				c.write("slow", "")
			}
			c.mustRun(steps[1:]...)
			if got := c.policies(); !slices.Contains(got, "before") || slices.Contains(got, "after") {
				t.Errorf("the policies are %v, want those of the snapshot", got)
			}
			testutil.Retry(c.t, "all pods are voters", func() error {
				state, err := c.client.Sys().RaftAutopilotState()
				if err == nil && (state == nil || len(state.Voters) != replicas) {
					return fmt.Errorf("autopilot reports %+v", state)
				}
				return err
			})
			for i := range replicas {
				if prompts := len(c.read(c.vault.pod(i) + "/prompts")); prompts != c.vault.Threshold {
					t.Errorf("pod %d prompted for %d unseal keys, want %d", i, prompts, c.vault.Threshold)
				}
			}
		})
	}
}

// cluster is a StatefulSet of local processes, which testdata/kubectl controls.
type cluster struct {
	*workspace
	program string
	vault   Vault
	client  *api.Client // of the first pod
}

// startCluster initializes the first pod. The others would add only time, because the rollback deletes their data.
func startCluster(t *testing.T, l layout) *cluster {
	c := &cluster{workspace: &workspace{t: t, dir: t.TempDir()}, program: testprogram.Vault(t), vault: Vault{
		Namespace: "vault", StatefulSet: "vault", Container: "vault", Image: "vault:old", Replicas: replicas,
		Selector: "app=vault", Program: "vault", Storage: raft, Snapshot: snapshot, Context: "local", UID: "set-uid",
	}}
	testprogram.System(t, "ps")
	for _, stub := range []string{"kubectl", "vault"} {
		text, err := os.ReadFile(filepath.Join("testdata", stub))
		must(c.t, err)
		c.write(stub, string(text))
	}
	config := api.DefaultConfig()
	config.Address = c.configure(l)
	var err error
	c.client, err = api.NewClient(config)
	must(c.t, err)
	if l.tls {
		must(c.t, config.ConfigureTLS(&api.TLSConfig{CACert: c.vault.LeaderCA}))
	}
	t.Cleanup(func() {
		c.mustRun(c.vault.step("Stop", c.vault.start(0)))
		for i := 0; t.Failed() && i < replicas; i++ {
			t.Logf("log of pod %d:\n%s", i, c.read(c.vault.pod(i)+"/log"))
		}
	})
	c.mustRun(c.vault.step("Start", c.vault.start(1)))
	testutil.Retry(c.t, "Vault responds", func() error { _, err := c.client.Sys().SealStatus(); return err })
	request := &api.InitRequest{RecoveryShares: 1, RecoveryThreshold: 1}
	if !l.transit {
		c.vault.Shares, c.vault.Threshold = 3, 2
		request = &api.InitRequest{SecretShares: c.vault.Shares, SecretThreshold: c.vault.Threshold}
	}
	made, err := c.client.Sys().Init(request)
	must(c.t, err)
	c.client.SetToken(made.RootToken)
	c.write("keys", strings.Join(made.KeysB64, "\n")+"\n")
	for _, key := range made.KeysB64[:c.vault.Threshold] {
		_, err := c.client.Sys().Unseal(key)
		must(c.t, err)
	}
	return c
}

// configure writes the configuration and environment of each pod, and returns the address of the first.
func (c *cluster) configure(l layout) (first string) {
	scheme, security, env, seal, join := "http", "tls_disable = true", "", "", ""
	if l.tls {
		host := testvault.NewHost(c.t)
		c.vault.LeaderCA = host.Path("ca.crt")
		scheme, env = "https", "VAULT_CACERT="+shell.Quote(c.vault.LeaderCA)
		security = fmt.Sprintf("tls_cert_file = %q\ntls_key_file = %q", host.Path("tls.crt"), host.Path("tls.key"))
	}
	if l.transit {
		service := c.startTransit()
		c.vault.KMS, env = "transit", "VAULT_TOKEN="+service.Keys.RootToken // as with the chart
		seal = fmt.Sprintf("seal \"transit\" {\naddress = %q\ntls_ca_cert = %q\nmount_path = \"transit\"\nkey_name = \"seal\"\n}",
			service.Address, service.CAFile)
	}
	for i := range replicas {
		pod, address, peers := c.vault.pod(i), testprogram.Address(c.t), testprogram.Address(c.t)
		own := scheme + "://" + address
		if i == 0 {
			first = own
		}
		if l.retryJoin {
			join = fmt.Sprintf("retry_join { leader_api_addr = %q }", first)
		} else {
			c.vault.Leader = first
		}
		c.vault.Claims = append(c.vault.Claims, "data-"+pod)
		must(c.t, os.Mkdir(filepath.Join(c.dir, pod), 0o700))
		c.write(pod+"/env", fmt.Sprintf("export VAULT_ADDR=%s OWN_ADDRESS=%[1]s %s\n", own, env))
		c.write(pod+"/config.hcl", fmt.Sprintf(`disable_mlock = true
api_addr = %q
cluster_addr = "https://%s"
listener "tcp" {
  address = %q
  cluster_address = %[2]q
  http_read_timeout = "20s" # longer than testdata/vault holds the state lock, which can delay the upload
  %[4]s
}
storage "raft" {
  path = %q
  performance_multiplier = 1
  autopilot_reconcile_interval = "3s"
  %s
}
%s
`, own, peers, address, security, filepath.Join(c.dir, pod, "data"), join, seal))
	}
	return first
}

// startTransit starts the key service of a transit seal.
func (c *cluster) startTransit() *testvault.Vault {
	service := testvault.Start(c.t)
	must(c.t, service.Root().Sys().Mount("transit", &api.MountInput{Type: "transit"}))
	_, err := service.Root().Logical().Write("transit/keys/seal", nil)
	must(c.t, err)
	return service
}

// run runs steps as a script. Without set -e, only the runbook's own guards stop it.
func (c *cluster) run(steps ...Step) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute) // it also runs during cleanup
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-c", strings.Join(Lines(steps), "\n"))
	shell.Dir, shell.Stdin = c.dir, strings.NewReader(c.client.Token()+"\n")
	shell.Env = []string{"PATH=" + c.dir + ":" + os.Getenv("PATH"), "HOME=" + c.dir, "TMPDIR=" + c.dir, "GOGC=400", "PODS=" + c.dir, "VAULT_BINARY=" + c.program}
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	shell.WaitDelay = time.Minute // a process that escaped the group could hold the output open
	out, err := shell.CombinedOutput()
	if err == nil && strings.Contains(string(out), "ERROR:") {
		err = errors.New("a command failed")
	}
	return string(out), err
}

func (c *cluster) mustRun(steps ...Step) {
	c.t.Helper()
	if out, err := c.run(steps...); err != nil {
		c.t.Fatalf("the script failed: %v\n%s", err, out)
	}
}

func (c *cluster) writePolicy(name string) {
	c.t.Helper()
	testutil.Retry(c.t, "Vault accepts a write", func() error { return c.client.Sys().PutPolicy(name, `path "none" { capabilities = ["read"] }`) })
}

func (c *cluster) policies() (names []string) {
	c.t.Helper()
	testutil.Retry(c.t, "Vault accepts the original root token", func() (err error) { names, err = c.client.Sys().ListPolicies(); return err })
	return names
}

var must = testutil.Must
