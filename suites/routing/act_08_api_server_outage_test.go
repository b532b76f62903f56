package routing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// outage is a trial with the API server back 45 s after the fault.
func outage(elected, labeled *float64) trial.Result {
	res := crash()
	res.End = sec(120)
	res.Phases = report.Phases{Elected: elected, Labelled: labeled}
	return res
}

func TestActivated(t *testing.T) {
	restored := sec(45)
	for name, c := range map[string]struct {
		elected *float64
		want    string
	}{
		"in time":           {new(2500.0), ""},
		"never":             {nil, "no pod became active after"},
		"too late":          {new(9000.0), "a pod became active 9s after"},
		"once the API came": {new(46000.0), "for 46s after ACT-05#1 (crash-loop of vault-0), until the API server was reachable again"},
	} {
		err := mismatch(t, outage(c.elected, nil), activateStandby(restored, 5*time.Second))
		testutil.WantError(t, name, err, c.want)
	}
	if err := mismatch(t, outage(new(1.0), nil), activateStandby(restored, 0)); err == nil {
		t.Error("without a budget everything passes")
	}
}

func TestConverged(t *testing.T) {
	restored := sec(45)
	for name, c := range map[string]struct {
		labeled *float64
		want    string
	}{
		"in time":    {new(60000.0), ""},
		"never":      {nil, "was still not on only the new active pod"},
		"too late":   {new(85000.0), "40s after the API server was reachable again"},
		"at the end": {new(80000.0), ""},
	} {
		err := mismatch(t, outage(nil, c.labeled), correctLabels(restored))
		testutil.WantError(t, name, err, c.want)
	}
}

func TestServed(t *testing.T) {
	if err := mismatch(t, crash(), acceptDirectWrite(&apiOutageTrial{})); err != nil {
		t.Error(err)
	}
	err := mismatch(t, crash(leader("vault-1", "active", 2)), acceptDirectWrite(&apiOutageTrial{refused: errors.New("Vault is sealed")}))
	if err == nil || !strings.Contains(err.Error(), "pod vault-1 took over") {
		t.Errorf("a refused write: %v", err)
	}
	err = mismatch(t, trial.Result{}, acceptDirectWrite(&apiOutageTrial{successor: "vault-2", refused: errors.New("Vault is sealed")}))
	if !conformance.IsFailure(err) || !strings.Contains(err.Error(), "pod vault-2 took over") {
		t.Errorf("a refused write in an interrupted trial: %v", err)
	}
	err = mismatch(t, crash(), acceptDirectWrite(&apiOutageTrial{r: &conformance.Case{}, refused: fmt.Errorf("%w: no port-forward", conformance.ErrNotSent)}))
	if err == nil || conformance.IsFailure(err) {
		t.Errorf("a write that never reached the pod: %v, want inconclusive", err)
	}
}

// steps records the calls on an API server partition.
type steps []string

func (s *steps) Witness(context.Context) error { *s = append(*s, "witness"); return nil }
func (s *steps) Undo(context.Context) error    { *s = append(*s, "undo"); return nil }
func (s *steps) Report(context.Context)        { *s = append(*s, "report") }

// A partition must not outlast an attempt that killed no pod, or it would overlap the next attempt's partition.
func TestPartitionIsUndoneIfNoPodWasKilled(t *testing.T) {
	if err := (&apiOutageTrial{}).end(t.Context()); err != nil {
		t.Errorf("without any outage: %v", err)
	}
	var did steps
	o := &apiOutageTrial{partition: &did}
	for range 2 { // the second call does nothing
		if err := o.end(t.Context()); err != nil || !slices.Equal(did, []string{"witness", "undo", "report"}) {
			t.Errorf("got the calls %v (%v)", did, err)
		}
	}
}

func TestAPIServerOutageAppliesOnlyIfPodsAreLabeled(t *testing.T) {
	for name, c := range map[string]struct {
		noRegistration bool
		traits         target.Traits
		applies        bool
	}{
		"service registration":       {false, target.Traits{}, true},
		"a sidecar labels the pods":  {true, target.Traits{ActiveRoute: true}, true},
		"a sidecar corrects a label": {true, target.Traits{Fence: true}, true},
		"nothing labels the pods":    {true, target.Traits{}, false},
	} {
		err := usesAPIServer(&conformance.Case{Target: &target.Target{NoRegistration: c.noRegistration}, Traits: c.traits})
		if (err == nil) != c.applies || conformance.IsFailure(err) {
			t.Errorf("%s: got %v, want applies=%t and no failure", name, err, c.applies)
		}
	}
}
