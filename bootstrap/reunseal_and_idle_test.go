package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// measure is an environment variable. If it is set, the measurements below are
// those to be quoted: 20 restarts, and a minute of idling. Latency and CPU targets are
// enforced only then, because they require an idle machine.
const measure = "MEASURE"

// TestReunseal restarts a standby and measures the time from its first response to unsealed, independently of the
// sidecar.
func TestReunseal(t *testing.T) {
	parallel(t)
	trials := 5
	if os.Getenv(measure) != "" {
		trials = 20
	}
	r := newRig(t, 3)
	for _, p := range r.pods {
		p.startVault()
		p.startSidecar()
	}
	for _, p := range r.pods {
		p.await("serving", settle, ready)
	}
	p := r.pods[(indexOf(r, r.active())+1)%3]
	var took []time.Duration
	for range trials {
		p.Kill()
		p.await("silent", settle, func(s status.Status) bool { return !s.Answers })
		p.startVault()
		took = append(took, p.unsealsWithin(t))
		p.await("serving", settle, ready)
	}
	slices.Sort(took)
	median, p95 := took[len(took)/2], took[(len(took)*95+99)/100-1]
	t.Logf("%d restarts, from the listener's first response to unsealed: median %s, p95 %s, all %s", trials, median, p95, took)
	if os.Getenv(measure) != "" && (median > 250*time.Millisecond || p95 > time.Second) {
		t.Errorf("median %s and p95 %s, want 250 ms and 1 s at most", median, p95)
	}
}

// unsealsWithin measures the time from Vault's first response until it is unsealed, polling every 5 ms.
func (p *pod) unsealsWithin(t *testing.T) time.Duration {
	t.Helper()
	c := p.Client("")
	c.SetMaxRetries(0)
	var answered time.Time
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(settle); time.Now().Before(end); <-tick.C {
		s, err := c.Sys().SealStatus()
		if err == nil && answered.IsZero() {
			answered = time.Now()
		}
		if err == nil && !s.Sealed {
			return time.Since(answered)
		}
	}
	t.Fatal("it was never unsealed")
	return 0
}

// maxMemory is the sidecar's resident memory limit in bytes.
const maxMemory = 30 << 20

// TestIdle measures the sidecar's CPU and memory use with a healthy active or standby Vault.
func TestIdle(t *testing.T) {
	parallel(t)
	testprogram.Vault(t)
	// The same work takes more CPU time next to other tests, so the default limit only detects a loop without a pause.
	span, maxShare := 20*time.Second, 3.0
	if os.Getenv(measure) != "" {
		span, maxShare = time.Minute, 0.5
	}
	binary := testprogram.Build(t, ".")
	ctx, cancel := context.WithCancel(t.Context())
	r := newRig(t, 3)
	var sidecars []*exec.Cmd
	for _, p := range r.pods {
		p.startVault()
		sidecars = append(sidecars, p.process(ctx, binary, "-log-level=info"))
		must(t, sidecars[len(sidecars)-1].Start())
	}
	t.Cleanup(func() {
		cancel()
		for _, c := range sidecars {
			_ = c.Wait() // killed
		}
	})
	for _, p := range r.pods {
		p.await("serving", settle, ready)
	}
	active := r.active()
	active.await("provisioned", settle, serves)
	before := map[string]time.Duration{}
	for i, p := range r.pods {
		before[p.Name] = cpuTime(t, sidecars[i].Process.Pid)
	}
	<-time.After(span) // the measurement itself
	for i, p := range r.pods {
		role := "standby"
		if p == active {
			role = "active"
		}
		pid := sidecars[i].Process.Pid
		share := float64(cpuTime(t, pid)-before[p.Name]) / float64(span) * 100
		memory := resident(t, pid)
		t.Logf("with the %s Vault: %.2f %% of a core over %s, %.1f MiB of memory", role, share, span, float64(memory)/(1<<20))
		if memory > maxMemory {
			t.Errorf("%.1f MiB of memory with an idle %s Vault, want %d at most", float64(memory)/(1<<20), role, maxMemory>>20)
		}
		if share > maxShare {
			t.Errorf("%.2f %% of a core with an idle %s Vault, want %.1f at most", share, role, maxShare)
		}
	}
}

// cpuTime returns a process's CPU time from /proc/PID/stat.
func cpuTime(t *testing.T, pid int) time.Duration {
	t.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(t, err)
	_, rest, _ := strings.Cut(string(raw), ") ") // the name may hold spaces
	fields := strings.Fields(rest)
	var ticks int64
	for _, i := range []int{11, 12} { // utime and stime, counted from the state
		n, err := strconv.ParseInt(fields[i], 10, 64)
		must(t, err)
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond // USER_HZ is 100 on every Linux
}

// resident is the memory of a process in bytes, by /proc/PID/status.
func resident(t *testing.T, pid int) int {
	t.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must(t, err)
	_, rest, _ := strings.Cut(string(raw), "VmRSS:")
	line, _, _ := strings.Cut(rest, "\n")
	kib, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(line, "kB")))
	must(t, err)
	return kib << 10
}
