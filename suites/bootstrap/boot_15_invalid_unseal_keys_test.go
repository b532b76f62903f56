package bootstrap

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func (d disturbance) unsealed() (took time.Duration, err error) {
	err = assertionResult(func(g Gomega) {
		g.Expect(d).To(unsealDespiteInvalidKeys(disturbedBudget))
		first, _, unsealed := d.sealTimes()
		took = unsealed.Sub(first)
	})
	return took, err
}

func TestUnsealedDespiteInvalidKeys(t *testing.T) {
	start := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	at := func(l target.SealObservation, ms int) target.SealObservation {
		l.At = start.Add(time.Duration(ms) * time.Millisecond)
		return l
	}
	hit := func(ms int) post { return post{at: start.Add(time.Duration(ms) * time.Millisecond), sealed: true} }
	quick := []target.SealObservation{at(obsUnsealed, 0), at(obsNoResponse, 100), at(obsSealed, 2000), at(obsUnsealed, 2300)}
	for name, c := range map[string]struct {
		observations []target.SealObservation
		posts        []post
		want         string
		took         time.Duration
	}{
		"at once":               {quick, []post{hit(2100)}, "", 300 * time.Millisecond},
		"seen by a share first": {quick, []post{hit(1900)}, "", 400 * time.Millisecond},
		"too late":              {[]target.SealObservation{at(obsSealed, 0), at(obsSealed, 5000), at(obsUnsealed, 5100)}, []post{hit(10)}, "took 5.1s", 0},
		"wedged":                {[]target.SealObservation{at(obsUnsealed, 0), at(obsSealed, 1000), at(obsSealed, 60000)}, []post{hit(1000)}, "was not unsealed", 0},
		"only open before":      {[]target.SealObservation{at(obsUnsealed, 0)}, []post{hit(500)}, "was not unsealed", 0},
		"no share in time":      {quick, []post{{at: start}}, "none of 1 invalid unseal keys reached", 0},
	} {
		took, err := disturbance{pod: "vault-1", observations: c.observations, posts: c.posts}.unsealed()
		if (c.want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.want) || err == nil && took != c.took {
			t.Errorf("%s: %s, %v; want %s, %q", name, took, err, c.took, c.want)
		}
	}
	// The pod is sealed for three seconds, but only the time after the hold is removed counts.
	held := disturbance{pod: "vault-1", from: start.Add(2 * time.Second), posts: []post{hit(500), hit(2050)}}
	held.observations = []target.SealObservation{at(obsSealed, 0), at(obsSealed, 1000), at(obsUnsealed, 2900)}
	if took, err := held.unsealed(); err != nil || took != 900*time.Millisecond {
		t.Errorf("held before: %s, %v; want 900ms", took, err)
	}
	if _, err := (disturbance{}).unsealed(); !errors.Is(err, errNoEvidence) {
		t.Errorf("no key reached the pod: %v, want errNoEvidence", err)
	}
}

func TestHeldAttemptIsRepeatedOnlyIfVaultWasStopped(t *testing.T) {
	unhealthy := errors.New("Vault is not healthy")
	unobserved := new(conformance.Case).Inconclusive("the pod is unreachable")
	for name, c := range map[string]struct {
		results []error // of each attempt that must run
		want    error
		failure bool
	}{
		"Vault seals":                     {results: []error{nil}},
		"Vault hangs once":                {results: []error{errVaultStopped, nil}},
		"Vault hangs twice":               {results: []error{errVaultStopped, errVaultStopped, nil}},
		"Vault always hangs":              {results: slices.Repeat([]error{errVaultStopped}, heldAttempts), want: errVaultStopped},
		"the first attempt fails":         {results: []error{unhealthy}, want: unhealthy, failure: true},
		"the attempt after a hang fails":  {results: []error{errVaultStopped, unhealthy}, want: unhealthy, failure: true},
		"an attempt has no usable result": {results: []error{unobserved}, want: unobserved},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			r := &conformance.Case{Log: timeline.New(nil)}
			const first = 3
			attempts := 0
			d, err := repeatIfStopped(r, first, func(n int) (disturbance, error) {
				g.Expect(n).To(Equal(first+attempts), "each attempt needs its own fault ID")
				g.Expect(attempts).To(BeNumerically("<", len(c.results)), "too many attempts")
				attempts++
				return disturbance{posts: make([]post, attempts)}, c.results[attempts-1]
			})
			g.Expect(attempts).To(Equal(len(c.results)))
			g.Expect(d.posts).To(HaveLen(attempts), "the last attempt must be the one that is evaluated")
			g.Expect(errors.Is(err, c.want)).To(BeTrue(), "got %v, want %v", err, c.want)
			g.Expect(conformance.IsFailure(err)).To(Equal(c.failure))
		})
	}
}

// The case has no target, so a request to the pod would panic.
func TestShamirVaultIsNeverConsideredStopped(t *testing.T) {
	r := &conformance.Case{Traits: target.Traits{Seal: "shamir"}}
	NewWithT(t).Expect(stoppedWhileHeld(t.Context(), r, "vault-0")).To(BeFalse())
}

func TestAnswerTo(t *testing.T) {
	for name, c := range map[string]struct {
		status           *api.SealStatusResponse
		err              error
		answered, sealed bool
	}{
		"taken":            {&api.SealStatusResponse{Sealed: true, Progress: 1}, nil, true, true},
		"completed a set":  {nil, &api.ResponseError{StatusCode: http.StatusBadRequest}, true, true},
		"already unsealed": {&api.SealStatusResponse{}, nil, true, false},
		"internal error":   {nil, &api.ResponseError{StatusCode: http.StatusInternalServerError}, true, false},
		"not listening":    {nil, errors.New("connection refused"), false, false},
		"gave up":          {nil, context.Canceled, false, false},
		"empty response":   {nil, nil, false, false},
	} {
		p, answered := answerTo(c.status, c.err)
		if answered != c.answered || p.sealed != c.sealed {
			t.Errorf("%s: answered %t, sealed %t; want %t, %t", name, answered, p.sealed, c.answered, c.sealed)
		}
	}
}
