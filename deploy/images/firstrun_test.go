//go:build e2e && linux

package images

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	firstCommand = "make certify PROFILE=quick"
	controlPlane = cluster.DefaultName + "-control-plane"
)

// TestFirstRun runs the README's first command as most users do: without root or a conda client, with pulled images in
// Docker's containerd image store, and without a route to containers.
func TestFirstRun(t *testing.T) {
	var major int
	if _, err := fmt.Sscanf(asRoot(t, "dockerd", "--version"), "Docker version %d", &major); err != nil || major < 26 || os.Geteuid() != 0 {
		t.Fatal("this test starts its own Docker daemon: run it as root, with dockerd 26 or later on the PATH")
	}
	source, err := findSource()
	harness.Must(t, err)
	wantContent(t, filepath.Join(source, "README.md"), "\n"+firstCommand)
	harness.Must(t, chaosmesh.WriteChart(t.Context(), t.TempDir())) // the user cannot download its module
	registry := newSubstitutes(t)
	// Unlike t.TempDir, this is on a disk, open to the user and short enough for sockets.
	dir, err := os.MkdirTemp("/var/tmp", "vp-pull-")
	harness.Must(t, err)
	t.Cleanup(func() { harness.Must(t, os.RemoveAll(dir)) })
	harness.Must(t, os.Chmod(dir, 0o755))
	// An interrupted test also cleans up.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()

	t.Run("isolated", func(t *testing.T) {
		isolate(t)
		server := httptest.NewServer(registry)
		defer server.Close()
		address := server.Listener.Addr().String()
		startDocker(t, dir, source)
		user := newAccount(t, dir, source)
		run := func(line string) {
			t.Helper()
			output, err := user.run(ctx, line)
			harness.Must(t, err)
			for _, unwanted := range []string{"sudo", "requires root", "partition the network may"} {
				if strings.Contains(output, unwanted) {
					t.Errorf("%s printed %q", line, unwanted)
				}
			}
		}
		run(fmt.Sprintf("sed -i 's|%s|%s|' deploy/images/kubernetes.go && make tool", defaultNode, registry.node))

		began := time.Now()
		run(firstCommand + " ARGS=--registry=" + address)
		t.Logf("after compilation, the run took %s; the target on two idle cores is 7m0s", time.Since(began).Round(time.Second))
		raw, err := os.ReadFile(filepath.Join(user.checkout, "artifacts/latest/report.json"))
		harness.Must(t, err)
		var report struct{ Verdict string }
		if harness.Must(t, json.Unmarshal(raw, &report)); report.Verdict != "certified" {
			t.Errorf("the verdict is %q", report.Verdict)
		}
		run("bin/vaultproof describe >/dev/null")
		registry.verifyDownloads(t)
		if foreign := asRoot(t, "find", user.home, "!", "-uid", strconv.Itoa(ordinaryUser)); foreign != "" {
			t.Errorf("the user does not own:\n%s", foreign)
		}
		resources := asRoot(t, kubectl("-n", "kube-system", "get", "daemonset", "kindnet", "-o", "jsonpath={..containers[*].resources}")...)
		if strings.Contains(resources, "limits") || !strings.Contains(resources, "requests") {
			t.Errorf("kindnetd has the resources %s, want only requests", resources)
		}
		verifyNoContainerWasDialed(ctx, t, user)
		verifySandboxSupport(ctx, t, user, kube.InRegistry(address, sidecarRef))

		run("make clean")
		if left := asRoot(t, "docker", "ps", "--all", "--quiet") + asRoot(t, "docker", "volume", "ls", "--quiet"); left != "" {
			t.Errorf("containers or volumes remain:\n%s", left)
		}
	})
}

func kubectl(args ...string) []string {
	return slices.Concat([]string{"docker", "exec", controlPlane, "kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf"}, args)
}

func verifyNoContainerWasDialed(ctx context.Context, t *testing.T, user account) {
	before := rejectedPackets(t)
	if before != "0" {
		t.Errorf("the run sent %s packets to the addresses of containers", before)
	}
	connect := "</dev/tcp/" + asRoot(t, "docker", "inspect", "--format", "{{.NetworkSettings.Networks.kind.IPAddress}}", controlPlane) + "/6443"
	asRoot(t, "bash", "-c", connect)
	if _, err := user.run(ctx, "2>/dev/null "+connect); err == nil || rejectedPackets(t) == before {
		t.Error("the firewall rule does not keep the user from reaching a container")
	}
}

// verifySandboxSupport tests the two steps of --manifests that depend on Docker's setup: copying a multi-platform
// image from Docker, and proving that egress is closed.
func verifySandboxSupport(ctx context.Context, t *testing.T, user account, image string) {
	t.Setenv("XDG_CACHE_HOME", filepath.Join(user.home, ".cache"))
	kind, err := cluster.NewKind(cluster.Config{NodeImage: NodeRef})
	harness.Must(t, err)
	asRoot(t, "docker", "pull", image)
	harness.Must(t, kind.LoadImage(ctx, image))
	asRoot(t, kubectl("run", "sidecar", "--image", image, "--image-pull-policy", "Never",
		"--overrides", `{"spec": {"dnsPolicy": "Default"}}`, "--command", "--", "sleep", "600")...)
	asRoot(t, kubectl("wait", "--for", "condition=Ready", "--timeout", "2m", "pod/sidecar")...)
	// A container has no route to this machine's listeners either.
	asRoot(t, "iptables", "-A", "INPUT", "!", "-i", "lo", "-p", "tcp", "--syn", "-j", "REJECT")
	harness.Must(t, kind.CloseEgress(ctx, func(ctx context.Context, script string) (string, error) {
		return command{args: kubectl("exec", "sidecar", "--", "sh", "-c", script)}.run(ctx)
	}))
}
