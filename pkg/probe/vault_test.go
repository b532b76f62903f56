package probe

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// A real Vault on raft is killed with SIGKILL under load, and comes back.
func TestRealVaultIsKilled(t *testing.T) {
	v := startRealVault(t)
	v.mountKV("load")

	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	log := timeline.New(nil)
	p, _ := local(t, Options{
		Address: v.Address, CA: v.ca, ServerName: "localhost", Token: v.Keys.RootToken, Mount: "load", Rate: 50, Log: log,
		Pods: map[string]string{host: "127.0.0.1"},
		// On a slow machine operations must wait, not fail.
		Timeout: time.Minute, DialTimeout: time.Minute, Keys: 250,
	}, v.port)
	// sampled reports whether the prober has seen the pod enter a state since the given time.
	sampled := func(kind timeline.Kind, value string, since time.Time) bool {
		return slices.ContainsFunc(log.Events(), func(e timeline.Event) bool {
			return e.Kind == kind && e.Value == value && !e.At.Before(since)
		})
	}
	var always time.Time
	testutil.Eventually(t, "a healthy period", func() bool {
		return Measure(log.Events(), always, time.Now()).OK > 100 && sampled(timeline.Leader, "active", always)
	})

	// Each action lies between two timestamps, widened by the error of the prober's clock.
	clockSlack := max(p.ClockError(), acceptableUncertainty)
	killing := time.Now().Add(-clockSlack)
	v.Kill()
	dead := time.Now().Add(clockSlack)
	testutil.Eventually(t, "a second of failures", func() bool { m := Measure(log.Events(), dead, time.Now()); return m.Total-m.OK >= 50 })
	v.Start()
	testutil.Eventually(t, "a sealed pod", func() bool {
		return sampled(timeline.Leader, "sealed", killing) && sampled(timeline.Seal, "sealed", killing)
	})
	unsealing := time.Now().Add(-clockSlack)
	v.Unseal()

	// A stall of the machine is an outage too, so pick the one that contains the kill.
	var w Window
	testutil.Eventually(t, "the end of the outage", func() bool {
		events, now := log.Events(), time.Now()
		outages := Outages(events, always, now)
		i := slices.IndexFunc(outages, func(w Window) bool { return w.End.After(dead) })
		if i < 0 {
			return false
		}
		w = outages[i]
		return !w.Open && Measure(events, unsealing, now).OK > 150
	})
	var phases report.Phases
	testutil.Eventually(t, "every phase of the recovery", func() bool {
		phases = Phases(log.Events(), Hit{At: killing, Active: host})
		return phases.Detected != nil && phases.Elected != nil && phases.FirstWrite != nil && phases.Unsealed != nil
	})
	t.Logf("outage %.0f ms, first error %q; detected %.0f, unsealed %.0f, elected %.0f, first write %.0f ms",
		w.MS(), w.FirstError, *phases.Detected, *phases.Unsealed, *phases.Elected, *phases.FirstWrite)

	final, err := p.Final(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	// An operation that was due before the kill may still have been in flight, so select by when it ended.
	var completed []timeline.Event
	earliest := dead // when the first operation that was interrupted or slow was due
	for _, op := range operationsIn(log.Events(), always, dead) {
		interrupted := !op.end.Before(killing)
		if !interrupted {
			completed = append(completed, op.event)
		}
		if (interrupted || op.latency() >= Patience) && op.due.Before(earliest) {
			earliest = op.due
		}
	}
	if m := Measure(completed, always, dead); m.OK == 0 || m.OK != m.Total || m.Answers[host] != m.OK {
		t.Errorf("before the kill: %+v", m)
	}
	// The schedule does not depend on the machine: an operation is due every 20 ms.
	if latest := dead.Add(100 * time.Millisecond); w.Start.Before(earliest) || w.Start.After(latest) {
		t.Errorf("the outage starts at %s, want between %s and %s", w.Start, earliest, latest)
	}
	if w.End.Before(unsealing.Add(-maxServiceTime)) {
		t.Errorf("the outage ends at %s, before Vault was unsealed at %s", w.End, unsealing)
	}
	if losses := history.Lost(p.Ops(), final); len(losses) > 0 {
		t.Errorf("lost %v", losses)
	}
	result, err := history.Linearizable(t.Context(), p.Ops())
	if err != nil || !result.OK {
		t.Errorf("the history is %s: %s (%v)", result.Verdict, result.Info, err)
	}
	t.Log(result.Info)
}

// realVault is a Vault with Raft storage that can be killed and restarted.
type realVault struct {
	*testvault.Vault
	t    *testing.T
	ca   []byte
	port int
	env  []string // additional variables
}

func startRealVault(t *testing.T, env ...string) *realVault {
	t.Helper()
	host := testvault.NewHost(t)
	server := host.Server("only")
	server.Configure("enable_response_header_hostname = true")
	server.Start(env...)
	return &realVault{Vault: server.Initialize(), t: t, ca: host.CA, port: portOf(t, server.URL()), env: env}
}

// mountKV also waits for the upgrade to version 2, during which Vault rejects requests to the mount.
func (v *realVault) mountKV(path string) {
	v.t.Helper()
	v.write("sys/mounts/"+path, map[string]any{"type": "kv", "options": map[string]string{"version": "2"}})
	root := v.Root()
	testutil.Retry(v.t, "the KV mount", func() error { _, err := root.Logical().Read(path + "/config"); return err })
}

func (v *realVault) write(path string, data map[string]any) {
	v.t.Helper()
	_, err := v.Root().Logical().Write(path, data)
	testutil.Must(v.t, err)
}
