package stack

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const (
	// fullAudit is the size in bytes at which the container rotates the audit file on a large volume.
	fullAudit = 64 << 20
	// keptAudits is the number of rotated files that it keeps.
	keptAudits = 4
)

// The test runs the container from the manifests with a real Vault and sends numbered requests.
func TestTheAuditFileIsRotatedWithoutLosingARecord(t *testing.T) {
	t.Parallel()
	p := startPodVault(t)
	if !p.awaitServedAny(time.Minute) {
		t.Fatal("Vault does not respond")
	}
	token := p.open()
	ctx, stop := context.WithCancel(t.Context())
	sent := make(chan int)
	go func() { sent <- p.number(ctx, token) }()
	for range keptAudits + 2 {
		if err := os.Truncate(p.audit(), fullAudit); err != nil { // this extends the file
			t.Fatal(err)
		}
		if !awaitRotated(t.Context(), p.audit()) {
			t.Fatalf("a full audit file was not replaced within %s", reloadWithin)
		}
	}
	stop()
	last := <-sent
	recorded, first := map[int]bool{}, last
	files := []string{p.audit()}
	for n := range keptAudits {
		files = append(files, fmt.Sprintf("%s.%d", p.audit(), n+1))
	}
	for _, file := range files {
		for _, n := range numbers(t, file) {
			recorded[n], first = true, min(first, n)
		}
	}
	for n := first; n < last; n++ {
		if !recorded[n] {
			t.Errorf("request %d is in none of %v", n, files)
		}
	}
	t.Logf("%d requests, recorded from %d on", last, first)
	if first == 0 || len(recorded) < 2 {
		t.Errorf("%d requests are recorded from %d on, want the first ones gone with the oldest file", len(recorded), first)
	}
	if _, err := os.Stat(fmt.Sprintf("%s.%d", p.audit(), keptAudits+1)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("more than %d old files are kept (%v)", keptAudits, err)
	}
}

// number sends numbered requests one after the other until ctx ends, and returns the
// number of the first that was not sent.
func (p *podVault) number(ctx context.Context, token string) int {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: p.trust()}}
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return n
		case <-time.After(5 * time.Millisecond):
		}
		if err := put(client, p.address, token, fmt.Sprintf("cubbyhole/numbered/%d", n)); err != nil {
			p.t.Errorf("request %d: %v", n, err)
		}
	}
}

// awaitRotated waits until the file is small and not empty.
func awaitRotated(ctx context.Context, file string) bool {
	ctx, cancel := context.WithTimeout(ctx, reloadWithin)
	defer cancel()
	for {
		info, err := os.Stat(file)
		if err == nil && info.Size() > 0 && info.Size() < fullAudit {
			return true
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return false
		}
	}
}

var numbered = regexp.MustCompile(`"path":"cubbyhole/numbered/([0-9]+)"`)

// numbers returns the numbers of the requests in an audit file.
func numbers(t *testing.T, file string) (all []int) {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range numbered.FindAllSubmatch(content, -1) {
		n, err := strconv.Atoi(string(match[1]))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, n)
	}
	return all
}

// Vault is PID 1 of its container, and the background file watcher must not delay the shutdown. The test
// freezes the watcher, so a shutdown that waits for it never ends.
func TestContainerStopsPromptly(t *testing.T) {
	p := startPodVault(t, asPID1)
	if !p.awaitServedAny(time.Minute) {
		t.Fatal("Vault does not respond")
	}
	if !p.awaitServed(p.rotate(), reloadWithin) {
		t.Fatal("Vault does not reload the certificate as PID 1")
	}
	command, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", p.process.Pid))
	testutil.Must(t, err)
	if !strings.HasPrefix(string(command), p.Path("/bin/vault")+"\x00server\x00") {
		t.Fatalf("PID 1 is %.80q, so Vault does not receive SIGTERM", command)
	}
	testutil.Must(t, syscall.Kill(-p.process.Pid, syscall.SIGSTOP))
	testutil.Must(t, p.process.Signal(syscall.SIGCONT))
	start := time.Now()
	if err := p.process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	select {
	case <-p.process.Done():
	case <-time.After(testutil.TimeLeft(t)):
		t.Fatal("Vault still runs after SIGTERM")
	}
	if state := p.process.State(); !state.Success() {
		t.Errorf("Vault did not shut down cleanly: %s", state)
	}
	t.Logf("stopped after %s", time.Since(start).Round(time.Millisecond))
	if err := syscall.Kill(-p.process.Pid, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("a process of the container remains after Vault exited (%v)", err)
	}
}

func TestTheAuditFileIsOnTheDataVolume(t *testing.T) {
	pod := typed(t, rendered(t), "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec
	mount, _ := podspec.MountOf(pod.Containers[0], "/vault/audit/audit.log")
	if mount == nil || mount.Name != "data" || mount.SubPath != "audit" {
		t.Errorf("the audit file is in %+v, want a directory of the data volume", mount)
	}
	sidecar := pod.Containers[slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == "bootstrap" })]
	at := slices.IndexFunc(sidecar.Env, func(e corev1.EnvVar) bool { return e.Name == "AUDIT_FILES" })
	if at < 0 || len(strings.Split(sidecar.Env[at].Value, ",")) < 2 || !strings.HasPrefix(sidecar.Env[at].Value, "/vault/audit/audit.log,") {
		t.Error("the sidecar is not configured with two audit devices, starting with the rotated file")
	}
}
