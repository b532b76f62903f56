package run

import (
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// The gate has passed or is accepted, and the template changes afterward.
func TestPendingUpgradeBlocksEveryDisruption(t *testing.T) {
	withGates(t, nil, "OPS-18")
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "vault", Image: "hashicorp/vault:1.21.4"}}}
	set := &appsv1.StatefulSet{Namespace: "vault", Name: "vault"}
	set.Spec.Template.Spec = *spec.DeepCopy()
	client := fake.NewClientset(set, &corev1.Pod{Spec: spec,
		Namespace: "vault", Name: "vault-0",
		OwnerReferences: []metav1.OwnerReference{{Kind: "StatefulSet", Name: "vault", Controller: new(true)}}})
	client.PrependReactor("create", "pods", func(k8stesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New("no dry run")
	})
	s := newTestRun(t)
	s.vault.Faults = &fault.Env{Client: client, Container: "vault"}
	s.vault.target = &target.Target{Client: client, Namespace: "vault", Container: "vault", Selector: labels.Everything()}
	s.results.store(report.Check{ID: "OPS-18", Status: report.Inconclusive, Denied: true})
	s.results.accepted = []report.Acceptance{{Check: "OPS-18", Until: "2999-01-01"}}
	plan := Plan{Disruptions: []Disruption{{Check: "RES-01"}}}
	for _, next := range disruptiveChecks() {
		if err := s.gates.disruptionBlocked(next); err != nil {
			t.Errorf("%s is blocked before the change: %v", next.Check.ID, err)
		}
	}
	if note := s.inspector.refusalNote(t.Context(), plan); note != "" {
		t.Errorf("the plan has a note before the change: %s", note)
	}

	set.Spec.Template.Spec.Containers[0].Image = "hashicorp/vault:2.0.1"
	if _, err := client.AppsV1().StatefulSets("vault").Update(t.Context(), set, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	var blocked []string
	for _, next := range disruptiveChecks() {
		if status, reason := outcome.Of(s.gates.disruptionBlocked(next)); status == report.Skipped && strings.Contains(reason, "2.0.1") {
			blocked = append(blocked, next.Check.ID)
		}
	}
	if got, want := strings.Join(blocked, " "), "ISO-09 REH-01 REH-02 RES-01"; got != want {
		t.Errorf("blocked %q, want %q", got, want)
	}
	if note := s.inspector.refusalNote(t.Context(), plan); !strings.Contains(note, "vaultproof upgrade run") {
		t.Errorf("the plan's note does not name the fix: %q", note)
	}
}
