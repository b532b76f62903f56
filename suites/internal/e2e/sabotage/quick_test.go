//go:build e2e

package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestQuickRejectsSlowedStack(t *testing.T) {
	s := newScene(t)
	s.delayStarts(t, 40*time.Second)
	s.expectQuickFailure(t, "RES-03", "a restart of all pods would exceed the budget")
}

func TestQuickRejectsServiceThatSelectsStandbys(t *testing.T) {
	s := newScene(t)
	setSelector := func(value string) {
		patch := []byte(`{"spec":{"selector":{"vault-active":` + value + `}}}`)
		_, err := s.client.CoreV1().Services(s.vault.Namespace).Patch(context.WithoutCancel(t.Context()), s.vault.ActiveService, types.MergePatchType, patch, metav1.PatchOptions{})
		harness.Must(t, err)
	}
	setSelector("null")
	t.Cleanup(func() { setSelector(`"true"`) })
	s.expectQuickFailure(t, "ACT-02", s.vault.ActiveService)
}

func (s *scene) expectQuickFailure(t *testing.T, id, reason string) {
	t.Helper()
	r := s.command(t, "--profile", "quick").Run().Report(s.artifacts)
	if c := resultOf(t, r, id); r.Verdict != report.NotCertified || c.Status != report.Failed || !strings.Contains(c.Reason, reason) {
		t.Errorf("the verdict is %s and %s is %s, want %s and a failure that mentions %q", r.Verdict, id, c.Status, report.NotCertified, reason)
	}
}
