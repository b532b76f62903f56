package bootstrap

import (
	"errors"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var (
	obsSealed        = target.SealObservation{Status: &api.SealStatusResponse{Initialized: true, Sealed: true}}
	obsUnsealed      = target.SealObservation{Status: &api.SealStatusResponse{Initialized: true}}
	obsUninitialized = target.SealObservation{Status: &api.SealStatusResponse{Sealed: true}}
	obsNoResponse    = target.SealObservation{Err: errors.New("connection refused")}
)

func TestStaySealed(t *testing.T) {
	for name, c := range map[string]struct {
		observations []target.SealObservation
		want         string
	}{
		"always sealed":   {[]target.SealObservation{obsSealed, obsSealed}, ""},
		"a gap":           {[]target.SealObservation{obsSealed, obsNoResponse, obsSealed}, ""},
		"unsealed once":   {[]target.SealObservation{obsSealed, obsUnsealed, obsSealed}, "was unsealed"},
		"its data gone":   {[]target.SealObservation{obsSealed, obsUninitialized}, "lost its data"},
		"mostly silent":   {[]target.SealObservation{obsSealed, obsNoResponse, obsNoResponse}, "1 of 3"},
		"never answered":  {[]target.SealObservation{obsNoResponse}, "0 of 1"},
		"no observations": {nil, "0 of 0"},
	} {
		err := matchResult(c.observations, staySealed("vault-1"))
		testutil.WantError(t, name, err, c.want)
	}
}

func TestHasLineWith(t *testing.T) {
	const log = "a first line about Custody\nsecret vault-x: denied by custody\n"
	if !hasLineWith(log, "custody", "vault-x") {
		t.Error("words on one line are not found")
	}
	if hasLineWith(log, "first", "vault-x") || hasLineWith("", "custody") {
		t.Error("words on different lines, or in an empty log, are found")
	}
}
