package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/quorum"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// newPeers returns pods that know each other, and have the variables of Vault's container. They have not started.
func newPeers(t *testing.T, n int, autoUnseal bool) *rig {
	r := newRig(t, n)
	var urls []string
	for _, p := range r.pods {
		urls = append(urls, p.URL())
	}
	config := "enable_response_header_raft_node_id = true\n"
	var env, flags []string
	if autoUnseal {
		r.GrantSeal("vault", "vault")
		config += secretmanagertest.SealStanza
		env = append(r.SealEnv("vault", "vault"), "VAULTPROOF_AUTO_UNSEAL=true")
		flags = []string{"-kms-key", secretmanagertest.SealKey}
	}
	for _, p := range r.pods {
		original, err := os.ReadFile(p.Config())
		must(t, err)
		testutil.WriteFile(t, p.Config(), string(original)+config)
		p.env = append(slices.Clone(env), "VAULT_RAFT_NODE_ID="+p.Name, "VAULT_CLUSTER_ADDR=https://"+p.ClusterAddr,
			"VAULT_ADDR="+p.URL(), "VAULT_CACERT="+r.Path("ca.crt"))
		p.extra = append([]string{"-peers", strings.Join(slices.DeleteFunc(slices.Clone(urls),
			func(url string) bool { return url == p.URL() }), ",")}, flags...)
	}
	return r
}

func startThreeVoters(t *testing.T, autoUnseal bool) *rig {
	r := newPeers(t, 3, autoUnseal)
	for _, p := range r.pods {
		p.startVault()
		p.startSidecar()
		p.await("ready", settle, ready)
	}
	r.active().await("provisioned", settle, provisioned)
	oneCluster(t, r)
	must(t, r.active().admin().Sys().Mount("kv", &api.MountInput{Type: "kv"}))
	return r
}

func (p *pod) admin() *api.Client { return p.Client(p.rig.secret(p.rig.Ring.Root())) }

func (p *pod) others() []*pod {
	return slices.DeleteFunc(slices.Clone(p.rig.pods), func(other *pod) bool { return other == p })
}

// restartOnce does what the kubelet does when Vault exits. The result waits for that.
func (p *pod) restartOnce() (wait func()) {
	var restart sync.WaitGroup
	ctx, cancel := context.WithTimeout(p.rig.T.Context(), settle)
	exited := p.Process().Done()
	restart.Go(func() {
		defer cancel()
		select {
		case <-exited:
			p.restartVault()
		case <-ctx.Done():
			p.rig.T.Errorf("Vault of %s did not exit", p.Name)
		}
	})
	p.rig.T.Cleanup(restart.Wait)
	return restart.Wait
}

// replaceVolume starts the pod again without its data.
func (p *pod) replaceVolume() {
	t := p.rig.T
	p.Kill()
	must(t, p.stop())
	must(t, os.RemoveAll(p.Data()))
	must(t, os.MkdirAll(p.markers(), 0o700))
	p.startVault()
	p.startSidecar()
}

// recoverArgs gives consent. Peers with IP addresses are named by their address.
func (p *pod) recoverArgs() []string {
	r, others := p.rig, p.others()
	return []string{"-vault-addr", p.URL(), "-vault-ca", r.Path("ca.crt"), "-pod-name", p.Name, "-storage-dir", p.markers(),
		"-control-dir", string(p.container.Control()), "-peers", others[0].URL() + "," + others[1].URL(),
		"-lost-pods", others[0].Listen + "," + others[1].Listen, "-timeout", "2m"}
}

func (p *pod) recoverQuorum(more ...string) error {
	noEnv := func(string) (string, bool) { return "", false }
	return quorum.Main(p.rig.T.Context(), append(p.recoverArgs(), more...), noEnv, slog.New(slog.NewTextHandler(&p.log, nil)))
}

func (p *pod) copies() []string {
	found, err := filepath.Glob(filepath.Join(p.Data(), "before-recovery-*", "raft", "raft.db"))
	must(p.rig.T, err)
	return found
}

// beforeCopy runs a shell command before each later copy of the data. The copy of the configuration has no -R.
func (p *pod) beforeCopy(command string) {
	r := p.rig
	script := "#!/bin/sh\n[ $1 != -R ] || " + command + "\nexec /bin/cp \"$@\"\n"
	must(r.T, os.Chmod(testutil.WriteFile(r.T, r.Path("bin/cp"), script), 0o700))
	p.env = append(p.env, "PATH="+r.Path("bin")+":"+os.Getenv("PATH"))
}

// printsIndex runs what the runbook runs in each pod to identify the survivor.
func (p *pod) printsIndex() bool {
	page, err := os.ReadFile("README.md")
	must(p.rig.T, err)
	script := regexp.MustCompile(`'([^'\n]*raft_applied_index[^'\n]*)'`).FindStringSubmatch(string(page))[1]
	command := exec.Command("sh", "-c", strings.NewReplacer("/vault/data", p.Data(), "vault ", p.Binary+" ").Replace(script))
	command.Env = append(slices.Clone(p.env), "HOME="+p.rig.Dir)
	output, _ := command.Output() // only the survivor succeeds
	return regexp.MustCompile(`^[1-9]\d*$`).Match(output)
}

// requireRefusal also requires that Vault keeps running, and that no request is left.
func (p *pod) requireRefusal(want error, more ...string) {
	t := p.rig.T
	t.Helper()
	err := p.recoverQuorum(append(more, "-peer-wait", "1s")...)
	if !errors.Is(err, want) {
		t.Fatalf("%s: got %v, want %v", p.Name, err, want)
	}
	t.Log(err)
	if p.container.Control().RecoveryRequested() || p.Process().Exited() || len(p.copies()) > 0 {
		t.Fatalf("%s was changed despite the refusal", p.Name)
	}
}

// killOthersUnderLoad kills the other Vaults during writes, and returns the paths of those that were acknowledged.
func (p *pod) killOthersUnderLoad() (acknowledged []string) {
	client, prefix := p.rig.active().admin(), time.Now().UnixNano()
	var count atomic.Int32
	var writer sync.WaitGroup
	writer.Go(func() {
		for {
			path := fmt.Sprintf("kv/%d-%d", prefix, count.Load())
			_, err := client.Logical().Write(path, map[string]any{"value": path})
			if err != nil {
				return
			}
			acknowledged = append(acknowledged, path)
			count.Add(1)
		}
	})
	testutil.Eventually(p.rig.T, "100 writes", func() bool { return count.Load() >= 100 })
	for _, other := range p.others() {
		other.Kill()
	}
	writer.Wait()
	return acknowledged
}

func (p *pod) replaceOtherVolumes() {
	for _, other := range p.others() {
		other.replaceVolume()
	}
	p.awaitDiagnosis()
}

func (p *pod) awaitDiagnosis() {
	p.rig.T.Helper()
	p.await("naming the command", settle, explains("blocked", "recover-quorum --lost-pods"))
}

// requireRecovered requires one copy, which it deletes, and three voters that have the writes, by reading them without
// the survivor.
func (p *pod) requireRecovered(acknowledged []string) {
	r, t := p.rig, p.rig.T
	t.Helper()
	if len(p.copies()) != 1 {
		t.Fatalf("the copies are %v, want one", p.copies())
	}
	must(t, os.Remove(p.copies()[0]))
	for _, each := range r.pods {
		each.await("ready", settle, ready)
	}
	oneCluster(t, r)
	testutil.Eventually(t, "the sidecar ends the recovery", func() bool { return !p.container.Control().State().Recovering })
	p.Kill()
	client := r.active().admin()
	for _, path := range acknowledged {
		secret, err := client.Logical().Read(path)
		must(t, err)
		if secret == nil || secret.Data["value"] != path {
			t.Fatalf("the acknowledged write of %s is lost", path)
		}
	}
	t.Logf("all %d acknowledged writes are readable", len(acknowledged))
	p.startVault()
	testutil.Eventually(t, "the survivor returns", func() bool {
		leader, err := p.Client("").Sys().Leader()
		return err == nil && leader.LeaderAddress != ""
	})
	p.await("ready", settle, ready)
}

func TestLostQuorum(t *testing.T) {
	parallel(t)
	r := startThreeVoters(t, false)
	for _, p := range r.pods {
		p.requireRefusal(quorum.ErrNotLost)
	}
	survivor := r.active()
	first, second := survivor.others()[0], survivor.others()[1]
	must(t, os.Remove(filepath.Join(first.Data(), "vault.db")))
	if first.printsIndex() {
		t.Error("the runbook mistakes a running Vault without its data for the survivor")
	}
	acknowledged := survivor.killOthersUnderLoad()
	testutil.Eventually(t, "the leader steps down", func() bool { return !survivor.Active() })
	survivor.requireRefusal(quorum.ErrUnproven)
	first.replaceVolume()
	first.await("waiting", settle, explains("waiting"))
	survivor.requireRefusal(quorum.ErrUnproven)
	second.replaceVolume()
	survivor.awaitDiagnosis()
	first.requireRefusal(quorum.ErrEmpty)
	if !survivor.printsIndex() || first.printsIndex() {
		t.Error("the runbook does not distinguish the survivor from an empty pod")
	}
	survivor.requireRefusal(quorum.ErrNoConsent, "-lost-pods", first.Listen)

	survivor.beforeCopy("exit 1")
	restarted := survivor.restartOnce()
	testutil.WantError(t, "a recovery on a full disk", survivor.recoverQuorum(), "the copy failed")
	restarted()
	survivor.awaitDiagnosis()
	must(t, os.Remove(r.Path("bin/cp")))

	survivor.restartOnce()
	start := time.Now()
	must(t, survivor.recoverQuorum())
	t.Logf("active after %s", time.Since(start).Round(time.Millisecond))
	survivor.requireRecovered(acknowledged)
}

func TestLostQuorumWithAutoUnseal(t *testing.T) {
	testnet.Isolated(t, func(t *testing.T) {
		survivor := startThreeVoters(t, true).active()
		acknowledged := survivor.killOthersUnderLoad()
		survivor.replaceOtherVolumes()
		survivor.restartOnce()
		results := make(chan error, 2)
		for range 2 {
			go func() { results <- survivor.recoverQuorum() }()
		}
		err := <-results
		if !errors.Is(err, storage.ErrLocked) { // a run that comes late only waits
			must(t, err)
		}
		must(t, <-results)
		survivor.requireRecovered(acknowledged)
	})
}

func TestInterruptedQuorumRecovery(t *testing.T) {
	parallel(t)
	testprogram.Vault(t)
	binary := testprogram.Build(t, ".", "failpoints")
	r := startThreeVoters(t, false)
	killAt := func(p *pod, moment string) {
		command := exec.CommandContext(t.Context(), binary, slices.Concat([]string{"recover-quorum"}, p.recoverArgs(),
			[]string{"-failpoints", moment})...)
		command.Env = []string{}
		output, err := command.CombinedOutput()
		if command.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			t.Fatalf("the command did not reach %s: %v: %s", moment, err, output)
		}
	}

	// An abandoned request has no effect on a later restart.
	survivor := r.active()
	acknowledged := survivor.killOthersUnderLoad()
	survivor.replaceOtherVolumes()
	killAt(survivor, "quorum-requested")
	state := survivor.container.Control()
	must(t, state.Update(func(s *control.State) { s.Recovery.Renewed = time.Now().Add(-61 * time.Second) }))
	survivor.Kill()
	survivor.await("silent", settle, explains("connecting"))
	survivor.startVault()
	survivor.awaitDiagnosis()
	if len(survivor.copies()) > 0 {
		t.Fatal("the supervisor accepted an expired request")
	}
	// A second run keeps the request valid during a slow copy.
	copying := r.Path("copying")
	survivor.beforeCopy(fmt.Sprintf("{ touch %[1]s; while [ -e %[1]s ]; do sleep 0.1; done; }", copying))
	restarted := survivor.restartOnce()
	killAt(survivor, "quorum-restarting")
	restarted()
	testutil.Eventually(t, "the copy begins", func() bool { _, err := os.Stat(copying); return err == nil })
	must(t, os.Remove(r.Path("bin/cp")))
	killed, second := time.Now(), make(chan error, 1)
	go func() { second <- survivor.recoverQuorum() }()
	testutil.Eventually(t, "a renewal", func() bool { return state.State().Recovery.Renewed.After(killed.Add(time.Second)) })
	must(t, os.Remove(copying))
	must(t, <-second)
	err := survivor.recoverQuorum()
	if !errors.Is(err, quorum.ErrNotLost) {
		t.Errorf("a run after the recovery returned %v, want %v", err, quorum.ErrNotLost)
	}
	survivor.requireRecovered(acknowledged)

	// The survivor is a standby. Its pod is replaced after the copy, and a second run only waits.
	survivor = r.active().others()[0]
	for _, other := range survivor.others() {
		other.Kill()
	}
	survivor.replaceOtherVolumes()
	must(t, survivor.stop()) // so that Vault stays sealed
	state = survivor.container.Control()
	restarted = survivor.restartOnce()
	killAt(survivor, "quorum-accepted")
	restarted()
	testutil.Eventually(t, "peers.json", func() bool { return state.State().Recovering })
	survivor.Kill()
	must(t, state.Update(func(s *control.State) { *s = control.State{} }))
	survivor.startVault()
	testutil.Eventually(t, "the supervisor finds peers.json", func() bool { return state.State().Recovering })
	testutil.WantError(t, "a second run", survivor.recoverQuorum("-timeout", "1s"), "recovers as soon as it is unsealed")
	survivor.startSidecar()
	survivor.requireRecovered(acknowledged)
}
