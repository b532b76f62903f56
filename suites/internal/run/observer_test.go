package run

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
)

func TestGatesOfALibraryTest(t *testing.T) {
	defect := errors.New("Secret vault-tls does not exist")
	denied := apierrors.NewForbidden(corev1.Resource("secrets"), "vault-tls", errors.New("RBAC"))
	for name, c := range map[string]struct {
		gate    conformance.Gate
		result  error
		refused bool
	}{
		"passed":               {conformance.GateAlways, nil, false},
		"failed":               {conformance.GateAlways, defect, true},
		"no standby can lead":  {conformance.GateFaults, defect, true},
		"timed out":            {conformance.GateAlways, outcome.Inconclusive{Cause: context.DeadlineExceeded}, true},
		"a missing permission": {conformance.GateAlways, outcome.Inconclusive{Cause: denied}, true},
		"harmless to a fault":  {conformance.GateVolumeReplacement, defect, false},
	} {
		t.Run(name, func(t *testing.T) {
			withCatalogue(t)
			var result error
			check := conformance.Check{ID: "OWN-01", Concurrency: conformance.ReadOnly, Gate: c.gate}
			registry.Checks = append(registry.Checks, registered{Check: check, Kind: conformance.Conformance, Body: func(ctx ginkgo.SpecContext, r *conformance.Case) error {
				_, err := conformance.Share(ctx, r, "next restart", func(context.Context) (bool, error) { return true, result })
				return err
			}})
			s := newTestRun(t)
			s.gates.outsideRun, s.gates.library = true, libraryGates(nil)
			if err := s.gates.gatesOfFault(t.Context(), fault.GateScope{}); err != nil {
				t.Fatalf("before the change: %v", err)
			}
			result = c.result
			if err := s.gates.gatesOfFault(t.Context(), fault.GateScope{}); (err != nil) != c.refused {
				t.Errorf("got %v, want a refusal: %t", err, c.refused)
			}
		})
	}
}

func TestRegisteredGateIsEvaluatedOnce(t *testing.T) {
	withCatalogue(t)
	registry.Checks = append(registry.Checks, registered{Check: conformance.Check{ID: "OPS-18", Gate: conformance.GateAlways}, Kind: conformance.Conformance})
	var got []string
	for _, c := range libraryGates([]registered{{Check: conformance.Check{ID: "OPS-18", Gate: conformance.GateAlways}}, {Check: conformance.Check{ID: "OPS-23", Gate: conformance.GateAlways}}}) {
		got = append(got, c.Check.ID)
	}
	if want := []string{"OPS-18", "OPS-23"}; !slices.Equal(got, want) {
		t.Errorf("got the gates %v, want %v", got, want)
	}
}

func TestOnlyAProvenDefectOfTheUnsealerBlocksALibraryTest(t *testing.T) {
	withGates(t, func(ginkgo.SpecContext, *conformance.Case) error { return errors.New("manual unseal") }, unsealCheck)
	for name, c := range map[string]struct {
		result  error
		refused bool
	}{
		"no defect": {nil, false},
		"suspended": {errors.New("the CronJob is suspended"), true},
		"timed out": {outcome.Inconclusive{Cause: context.DeadlineExceeded}, false},
	} {
		gates := libraryGates([]registered{{Check: conformance.Check{ID: unsealCheck, Gate: conformance.GateUnsealer}}})
		if len(gates) != 1 {
			t.Fatalf("got %d gates, want only the built-in one", len(gates))
		}
		gates[0].Body = func(ginkgo.SpecContext, *conformance.Case) error { return c.result }
		s := newTestRun(t)
		s.gates.outsideRun, s.gates.library = true, gates
		if err := s.gates.gatesOfFault(t.Context(), fault.GateScope{}); (err != nil) != c.refused {
			t.Errorf("%s: got %v, want a refusal: %t", name, err, c.refused)
		}
	}
}
