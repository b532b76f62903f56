package conformance

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/fault"
)

func TestGatesOfALibraryTest(t *testing.T) {
	defect := errors.New("Secret vault-tls does not exist")
	denied := apierrors.NewForbidden(corev1.Resource("secrets"), "vault-tls", errors.New("RBAC"))
	for name, c := range map[string]struct {
		gate    Gate
		result  error
		refused bool
	}{
		"passed":               {GateAlways, nil, false},
		"failed":               {GateAlways, defect, true},
		"no standby can lead":  {GateFaults, defect, true},
		"timed out":            {GateAlways, inconclusive{context.DeadlineExceeded}, true},
		"a missing permission": {GateAlways, inconclusive{denied}, false},
		"harmless to a fault":  {GateVolumeReplacement, defect, false},
	} {
		t.Run(name, func(t *testing.T) {
			withCatalogue(t)
			var result error
			check := Check{ID: "OWN-01", Concurrency: ReadOnly, Gate: c.gate}
			catalogue = append(catalogue, registered{check: check, kind: Conformance, body: func(ctx ginkgo.SpecContext, r *Case) error {
				_, err := Share(ctx, r, "next restart", func(context.Context) (bool, error) { return true, result })
				return err
			}})
			s := newTestSession(t)
			s.outsideRun, s.libraryGates = true, libraryGates(nil)
			if err := s.gatesOfFault(t.Context(), fault.GateScope{}); err != nil {
				t.Fatalf("before the change: %v", err)
			}
			result = c.result
			if err := s.gatesOfFault(t.Context(), fault.GateScope{}); (err != nil) != c.refused {
				t.Errorf("got %v, want a refusal: %t", err, c.refused)
			}
		})
	}
}

func TestRegisteredGateIsEvaluatedOnce(t *testing.T) {
	withCatalogue(t)
	catalogue = append(catalogue, registered{check: Check{ID: "OPS-18", Gate: GateAlways}, kind: Conformance})
	var got []string
	for _, c := range libraryGates([]LibraryGate{{ID: "OPS-18", Gate: GateAlways}, {ID: "OPS-23", Gate: GateAlways}}) {
		got = append(got, c.check.ID)
	}
	if want := []string{"OPS-18", "OPS-23"}; !slices.Equal(got, want) {
		t.Errorf("got the gates %v, want %v", got, want)
	}
}

func TestOnlyAProvenDefectOfTheUnsealerBlocksALibraryTest(t *testing.T) {
	withGates(t, func(ginkgo.SpecContext, *Case) error { return errors.New("manual unseal") }, unsealCheck)
	for name, c := range map[string]struct {
		result  error
		refused bool
	}{
		"no defect": {nil, false},
		"suspended": {errors.New("the CronJob is suspended"), true},
		"timed out": {inconclusive{context.DeadlineExceeded}, false},
	} {
		gates := libraryGates([]LibraryGate{{ID: unsealCheck, Gate: GateUnsealer}})
		if len(gates) != 1 {
			t.Fatalf("got %d gates, want only the built-in one", len(gates))
		}
		gates[0].body = func(ginkgo.SpecContext, *Case) error { return c.result }
		s := newTestSession(t)
		s.outsideRun, s.libraryGates = true, gates
		if err := s.gatesOfFault(t.Context(), fault.GateScope{}); (err != nil) != c.refused {
			t.Errorf("%s: got %v, want a refusal: %t", name, err, c.refused)
		}
	}
}
