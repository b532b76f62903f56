package run

import (
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/provision"
)

func TestExternalLoadUsesUniqueKeysForEachRun(t *testing.T) {
	load := &traffic{target: &target.Target{}, access: &provision.Access{}}
	first, second := load.outsideOptions(probe.OutsideOptions{}, "a", 1), load.outsideOptions(probe.OutsideOptions{}, "b", 1)
	if first.Prefix == second.Prefix {
		t.Errorf("two runs write from outside below %s", first.Prefix)
	}
}

// A certificate must not appear to cover load that no check could evaluate.
func TestReportListsUnevaluatedLoad(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01")...)
	s := newTestRun(t)
	s.plan.required, s.plan.selected = []string{"ACT-01"}, []string{"ACT-01"}
	s.checker.keep(report.Check{ID: "ACT-01", Area: "routing", Level: "MUST", Status: report.Passed})
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	outside, err := probe.StartOutside(t.Context(), probe.OutsideOptions{
		Route: routeIngress, Address: "https://vault.test", CA: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		Token: "t", Mount: "m", Prefix: "p", Rate: outsideRate,
		Dial: func(context.Context) (net.Conn, error) { return nil, errors.New("the ingress is gone") },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // simulate the timeout
	load := &traffic{outside: outside, recorder: s.recorder, results: s.results}
	load.finishOutside(ctx, &history.Final{})
	s.results.leaveOut("transit: permission denied")
	if _, err := s.finish(t.Context()); err != nil {
		t.Fatal(err)
	}
	r, err := report.Load(s.recorder.dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Reads and writes from outside the cluster are not evaluated", "not evaluated: transit: permission denied."} {
		if !strings.Contains(strings.Join(r.Reasons, "\n"), want) {
			t.Errorf("the report lacks %q: %q", want, r.Reasons)
		}
	}
}

func TestCleaningUpInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		left := errors.New("the mount is left")
		spec, end := context.WithCancel(t.Context())
		began := time.Now()
		wait := inBackground(spec, time.Hour, func(ctx context.Context) error {
			time.Sleep(time.Minute)
			return cmp.Or(ctx.Err(), left)
		})
		end()
		time.Sleep(40 * time.Second)
		if err := wait(); !errors.Is(err, left) || time.Since(began) != time.Minute {
			t.Errorf("%v after %s, want %v after a minute, although the check that began it is over", err, time.Since(began), left)
		}
		wait = inBackground(t.Context(), time.Hour, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		if err := wait(); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("work that hangs ended with %v, want a timeout", err)
		}
	})
}
