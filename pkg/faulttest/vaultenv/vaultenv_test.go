package vaultenv

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/e2e-framework/pkg/env"
	"sigs.k8s.io/e2e-framework/pkg/envconf"

	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/probe"
)

func TestErrorsNameTheMissingSetupStep(t *testing.T) {
	for want, f := range map[string]env.Func{
		`start load func: the context has no Vault for namespace "vault": add FindVault("vault") to`: StartLoad("vault"),
		`stop load func: the context has no load for namespace "vault": add StartLoad("vault") to`:   StopLoad("vault"),
		`remove stack func: DeployStack deployed nothing in namespace "vault"`:                       RemoveStack("vault"),
	} {
		if _, err := f(t.Context(), envconf.New()); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	if _, err := inject(t.Context(), t, "vault", faulttest.DeleteActive); err == nil || !strings.Contains(err.Error(), `FindVault("vault")`) {
		t.Errorf("a fault without a Vault: %v, want what is missing", err)
	}
	if _, err := Undo("vault")(t.Context(), envconf.New()); err != nil {
		t.Errorf("where nothing was started: %v", err)
	}
}

func TestPreexistingStackIsNotRemoved(t *testing.T) {
	ctx := context.WithValue(t.Context(), StackContextKey("vault"), false)
	if _, err := RemoveStack("vault")(ctx, envconf.New()); err == nil || !strings.Contains(err.Error(), "existed before") {
		t.Errorf("%v, want it left", err)
	}
}

func TestUndoRunsCleanupsInReverseOrder(t *testing.T) {
	var did []string
	load := &running{}
	load.Cleanup(func() { did = append(did, "first") })
	load.Cleanup(func() { did = append(did, "second"); load.Errorf("the pod is still there: %w", errors.ErrUnsupported) })
	ctx := context.WithValue(t.Context(), LoadContextKey("vault"), load)
	if _, err := Undo("vault")(ctx, envconf.New()); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("%v, want what went wrong", err)
	}
	if !slices.Equal(did, []string{"second", "first"}) {
		t.Errorf("undone were %v, want the latest first", did)
	}
}

func TestOutageWithin(t *testing.T) {
	start := time.Unix(0, 0)
	for name, c := range map[string]struct {
		outage probe.Window
		fits   bool
	}{
		"none":        {probe.Window{}, true},
		"short":       {probe.Window{Start: start, End: start.Add(time.Second)}, true},
		"too long":    {probe.Window{Start: start, End: start.Add(3 * time.Second)}, false},
		"not over":    {probe.Window{Start: start, End: start.Add(time.Second), Open: true}, false},
		"as promised": {probe.Window{Start: start, End: start.Add(2 * time.Second)}, true},
	} {
		if err := OutageWithin(2 * time.Second)(faulttest.Injection{Outage: c.outage}); (err == nil) != c.fits {
			t.Errorf("%s: %v, want it to fit: %t", name, err, c.fits)
		}
	}
}
