package run

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestVerdictAfterAStop(t *testing.T) {
	halt := func(client *fake.Clientset, _ *conformance.Case) error {
		return client.Tracker().Add(&corev1.ConfigMap{Namespace: "vault", Name: "vaultproof-halt"})
	}
	for name, c := range map[string]struct {
		event         func(*fake.Clientset, *conformance.Case) error
		verdict       report.Verdict
		reason, steps string
	}{
		"halt": {halt, report.VerdictInconclusive, "an operator halted it", "fault"},
		"halt after a proven failure": {func(client *fake.Clientset, r *conformance.Case) error {
			_ = r.Proven(errors.New("the outage was too long"))
			return halt(client, r)
		}, report.NotCertified, "the outage was too long", "fault"},
		"another pod seals": {func(_ *fake.Clientset, r *conformance.Case) error {
			r.Log.Append(timeline.Event{Kind: timeline.Seal, Subject: "vault-1", Value: "sealed"})
			return nil
		}, report.NotCertified, "vault-1 sealed during pod-delete of vault-0", "fault"},
		// This run has no target, so the violation does not become a finding.
		"late unseal": {func(_ *fake.Clientset, r *conformance.Case) error {
			since := time.Now().Add(-time.Minute)
			r.Log.Append(timeline.Event{At: since, Kind: timeline.Bound, Subject: timeline.BoundSealed, Value: "20s"})
			r.Log.Append(timeline.Event{At: since, Kind: timeline.Seal, Subject: "vault-0", Value: "sealed"})
			return nil
		}, report.VerdictInconclusive, "vault-0 stayed sealed", "fault evaluation"},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			withCatalogue(t)
			pod := &corev1.Pod{Namespace: "vault", Name: "vault-1"}
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{
				{ContainerID: "first", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
			}
			pod.Spec.NodeName = "node"
			node := &corev1.Node{Name: "node"}
			node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
			client := fake.NewClientset(pod, node)

			var steps []string
			checks := checksNamed("RES-01", "RES-02", "RES-10")
			for _, check := range checks[:2] {
				check.Restarts = "deletes a pod"
				customIt(check, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
					steps = append(steps, "fault")
					end, err := r.Guard.Begin(ctx, &fault.PodDelete{Pod: "vault-0"})
					defer end()
					err = errors.Join(err, c.event(client, r))
					if err != nil {
						return err
					}
					_ = r.Guard.Check(ctx) // saves the wait for the next poll
					<-ctx.Done()
					return errors.New("no pod took over")
				})
			}
			checks[2].Last = true
			customIt(checks[2], conformance.Conformance, func(ctx ginkgo.SpecContext, _ *conformance.Case) error {
				steps = append(steps, "evaluation")
				return ctx.Err()
			})
			opts := conformance.DefaultOptions()
			opts.Profile = DefaultProfile
			opts.Artifacts, opts.Out, opts.Yes = t.TempDir(), io.Discard, true
			u := &suite{limit: t.Context(), setUp: func(s *runner, ctx context.Context) error {
				s.bundleOnce.Do(func() {})
				s.recorder.note(timeline.Seal, "vault-1", "unsealed")
				s.vault.Guard = inject.StartGuard(ctx, inject.GuardOptions{
					Vault: &target.Target{Client: client, Namespace: "vault", Selector: labels.Everything()},
					Env:   &fault.Env{}, Log: s.recorder.log, OnStop: s.recorder.onStop, Promises: &inject.Promises{History: s.recorder.operations},
				})
				return nil
			}}

			r, err := u.evaluate(t.Context(), opts)
			g.Expect(err).NotTo(gomega.HaveOccurred())
			g.Expect(r.Reasons).To(gomega.ContainElement(gomega.ContainSubstring(c.reason)))
			g.Expect(r.Verdict).To(gomega.Equal(c.verdict))
			g.Expect(strings.Join(steps, " ")).To(gomega.Equal(c.steps))
		})
	}
}
