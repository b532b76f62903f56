package run

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func withClientGuard(t *testing.T, guard conformance.ClientGuard) {
	t.Helper()
	before := registry.ClientGuards
	t.Cleanup(func() { registry.ClientGuards = before })
	registry.ClientGuards = []conformance.ClientGuard{guard}
}

func TestClientsAreVerifiedAfterADisruption(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"major": "1", "minor": "34", "gitVersion": "v1.34.0"}`)
	}))
	defer api.Close()
	stopped := errors.New("logins stopped")
	all := []string{"before", "check", "cleanup", "after"}
	for name, c := range map[string]struct {
		restarts          string
		check, clients    error
		steps             []string
		status            report.Status
		reason            string
		clientRemediation bool
	}{
		"clients recover":    {"deletes a pod", nil, nil, all, report.Passed, "", false},
		"clients stop":       {"deletes a pod", nil, stopped, all, report.Failed, "logins stopped", true},
		"inconclusive check": {"deletes a pod", outcome.Inconclusive{Cause: errors.New("slow")}, stopped, all, report.Failed, "slow; in addition, logins stopped", true},
		"failed check":       {"deletes a pod", errors.New("sealed"), stopped, all, report.Failed, "sealed; in addition, logins stopped", false},
		"skipped check":      {"deletes a pod", outcome.Skipped{Reason: "no volume"}, stopped, all[:3], report.Skipped, "no volume", false},
		"no disruption":      {"", nil, stopped, all[1:3], report.Passed, "", false},
	} {
		var steps []string
		withCatalogue(t)
		withClientGuard(t, func(context.Context, *conformance.Case) func(context.Context, bool) error {
			steps = append(steps, "before")
			return func(context.Context, bool) error {
				steps = append(steps, "after")
				return c.clients
			}
		})
		check := checkOf("ACT-01", conformance.Disturbs, func(_ ginkgo.SpecContext, r *conformance.Case) error {
			steps = append(steps, "check")
			r.DeferCleanup(func(context.Context) error {
				steps = append(steps, "cleanup")
				return nil
			})
			return c.check
		})
		check.Check.Restarts = c.restarts
		s := newTestRun(t)
		s.vault.target = &target.Target{Config: &rest.Config{Host: api.URL}, Client: fake.NewClientset(), Selector: labels.Everything()}
		undo := &cleanUps{ctx: t.Context()}
		results := []report.Check{s.checker.evaluate(parallelSpec{t.Context()}, check, s.prepareCheck, s.checker.newCase(check.Check, undo.add))}
		undo.run()
		check.Check.Remediation = conformance.Remediation{Problem: "the check's own"}
		advise(results, []conformance.Check{check.Check})
		got := results[0]
		if got.Status != c.status || got.Reason != c.reason {
			t.Errorf("%s: got %s (%q), want %s (%q)", name, got.Status, got.Reason, c.status, c.reason)
		}
		if !slices.Equal(steps, c.steps) {
			t.Errorf("%s: got steps %v, want %v", name, steps, c.steps)
		}
		if (got.Advice != nil && got.Advice.Problem == clientsAdvice.Problem) != c.clientRemediation {
			t.Errorf("%s: got the remediation %+v", name, got.Advice)
		}
	}
}

func TestFailureStaysIfTheClusterIsLostWhileClientsAreVerified(t *testing.T) {
	var lost atomic.Bool
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if lost.Load() {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		_, _ = io.WriteString(w, `{"major": "1", "minor": "34", "gitVersion": "v1.34.0"}`)
	}))
	defer api.Close()
	withCatalogue(t)
	withClientGuard(t, func(context.Context, *conformance.Case) func(context.Context, bool) error {
		return func(context.Context, bool) error {
			lost.Store(true)
			return nil
		}
	})
	for lostDuringCheck, want := range map[bool]report.Status{false: report.Failed, true: report.Inconclusive} {
		lost.Store(false)
		check := checkOf("ACT-01", conformance.Disturbs, func(ginkgo.SpecContext, *conformance.Case) error {
			lost.Store(lostDuringCheck)
			return errors.New("sealed")
		})
		check.Check.Restarts = "deletes a pod"
		s := newTestRun(t)
		s.vault.target = &target.Target{Config: &rest.Config{Host: api.URL}, Client: fake.NewClientset(), Selector: labels.Everything()}
		undo := &cleanUps{ctx: t.Context()}
		got := s.checker.evaluate(parallelSpec{t.Context()}, check, s.prepareCheck, s.checker.newCase(check.Check, undo.add))
		undo.run()
		if got.Status != want {
			t.Errorf("the cluster is lost during the check: %t: got %s (%q), want %s", lostDuringCheck, got.Status, got.Reason, want)
		}
	}
}

func TestLoginsRequireConsent(t *testing.T) {
	withClientGuard(t, nil)
	for _, c := range []struct{ onKind, flag bool }{{false, false}, {true, false}, {false, true}} {
		s := given{onKind: c.onKind, opts: conformance.Options{TestLogins: c.flag}}.runner()
		want := c.onKind || c.flag
		if notes := strings.Join(s.plan.clientNotes(), " "); s.plan.mayLogIn() != want || strings.Contains(notes, loginNote) != want {
			t.Errorf("%+v: may log in: %t, plan: %q", c, s.plan.mayLogIn(), notes)
		}
	}
}
