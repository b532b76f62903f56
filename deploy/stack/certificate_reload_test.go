package stack

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const (
	// loadRate is the number of requests per second. Every other request uses a new connection.
	loadRate = 100
	// reloadWithin is how long a new certificate may take to be served. The container polls every two seconds, and
	// the machine may be busy.
	reloadWithin = time.Minute
)

// load sends requests on a schedule, regardless of their results.
type load struct {
	done, failed atomic.Int64
	mu           sync.Mutex
	first        string // the first error
}

func (l *load) run(ctx context.Context, p *podVault, token string) {
	kept := &http.Client{Timeout: reloadWithin, Transport: &http.Transport{TLSClientConfig: p.trust(), MaxIdleConnsPerHost: 8}}
	fresh := &http.Client{Timeout: reloadWithin, Transport: &http.Transport{TLSClientConfig: p.trust(), DisableKeepAlives: true}}
	tick := time.NewTicker(time.Second / loadRate)
	defer tick.Stop()
	var wait sync.WaitGroup
	defer wait.Wait()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		client := kept
		if n%2 == 0 {
			client = fresh
		}
		wait.Go(func() {
			err := put(client, p.address, token, fmt.Sprintf("cubbyhole/%d", n%10))
			l.done.Add(1)
			if err != nil {
				l.failed.Add(1)
				l.mu.Lock()
				defer l.mu.Unlock()
				if l.first == "" {
					l.first = err.Error()
				}
			}
		})
	}
}

func put(client *http.Client, address, token, path string) error {
	request, err := http.NewRequest(http.MethodPut, "https://"+address+"/v1/"+path, strings.NewReader(`{"a":"b"}`))
	if err != nil {
		return err
	}
	request.Header.Set("X-Vault-Token", token)
	answer, err := client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	_, _ = io.Copy(io.Discard, answer.Body)
	if answer.StatusCode >= 300 {
		return fmt.Errorf("status %s", answer.Status)
	}
	return nil
}

// TestCertificateReloadFailsNoRequest runs the container from the manifests with a real Vault, under load.
func TestCertificateReloadFailsNoRequest(t *testing.T) {
	t.Parallel()
	p := startPodVault(t)
	if !p.awaitServed(p.rotate(), time.Minute) {
		t.Fatal("Vault does not serve the certificate that was written during its startup")
	}
	token := p.open()
	ctx, stop := context.WithCancel(t.Context())
	var sent load
	flowing := make(chan struct{})
	go func() {
		defer close(flowing)
		sent.run(ctx, p, token)
	}()
	for range 5 {
		start := time.Now()
		if !p.awaitServed(p.rotate(), reloadWithin) {
			t.Fatalf("a new certificate is not served %s after it was written", reloadWithin)
		}
		t.Logf("served after %s", time.Since(start).Round(time.Millisecond))
	}
	stop()
	<-flowing
	t.Logf("%d requests, %d failed", sent.done.Load(), sent.failed.Load())
	if sent.done.Load() < loadRate || sent.failed.Load() > 0 {
		t.Errorf("%d of %d requests failed, the first with: %s", sent.failed.Load(), sent.done.Load(), sent.first)
	}
}

// TestEarlySIGHUPDoesNotKillTheContainer sends the container's reload signal from the start, before Vault can handle it.
func TestEarlySIGHUPDoesNotKillTheContainer(t *testing.T) {
	p := startPodVault(t)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	// The shell needs a moment to set its trap.
	for deadline := time.Now().Add(testutil.TimeLeft(t)); ignored(p.process.Pid) == 0 && !p.process.Exited(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatal("the container never ignores SIGHUP")
		}
	}
	answered := make(chan bool, 1)
	go func() { answered <- p.awaitServedAny(time.Minute) }()
	for {
		select {
		case ok := <-answered:
			if !ok {
				t.Fatal("Vault does not respond")
			}
			return
		case <-p.process.Done():
			t.Fatal("the container exited")
		case <-tick.C:
			_ = p.process.Signal(syscall.SIGHUP)
		}
	}
}

// ignored returns 1 if the process ignores SIGHUP, and 0 otherwise.
func ignored(pid int) uint64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(status), "SigIgn:")
	var mask uint64
	_, _ = fmt.Sscanf(rest, "%x", &mask)
	return mask & 1
}
