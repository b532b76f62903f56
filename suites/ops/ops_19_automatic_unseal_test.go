package ops

import (
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

func TestCheckUnsealKeys(t *testing.T) {
	open, empty := &api.SealStatusResponse{Initialized: true, T: 3, N: 5}, &api.SealStatusResponse{}
	for name, c := range map[string]struct {
		seal     *api.SealStatusResponse
		readable int
		unread   error
		want     string
	}{
		"all":                              {open, 5, nil, ""},
		"enough":                           {open, 3, custody.ErrNotFound, ""},
		"not yet initialized":              {empty, 0, nil, ""},
		"reinstalled with old keys":        {empty, 5, nil, "the volumes are new and the keys are old"},
		"versions disabled":                {open, 2, custody.ErrNotFound, "only 2 unseal keys can be read from the key store, but the unseal threshold is 3"},
		"the Secret with the keys is gone": {open, 0, nil, "holds 0 unseal keys, but the unseal threshold is 3"},
	} {
		err := match(t, c.readable, meetUnsealThreshold(c.seal, c.unread))
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// The token of a transit seal expired while Vault was running.
func TestUnreachableSealKey(t *testing.T) {
	const path = "sys/seal-backend-status"
	for name, c := range map[string]struct{ response, want string }{
		"healthy": {`{"healthy": true, "backends": [{"name": "transit", "healthy": true}]}`, ""},
		"refused": {`{"healthy": false, "unhealthy_since": "2026-01-02T03:04:05Z", "backends": [{"name": "transit", "healthy": false, "unhealthy_since": "2026-01-02T03:04:05Z"}]}`, `seal "transit" since 2026-01-02`},
		"unnamed": {`{"healthy": false, "unhealthy_since": "2026-01-02T03:04:05Z"}`, "auto-unseal key since 2026-01-02"},
	} {
		state, err := readBackends(t.Context(), fakeVault(t, map[string]string{path: c.response}))
		if err != nil || state == nil {
			t.Errorf("%s: %v, %v", name, state, err)
			continue
		}
		if err := match(t, state, reachAutoUnsealKey()); c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	if state, err := readBackends(t.Context(), fakeVault(t, nil)); err != nil || state != nil {
		t.Errorf("a version without that path: %v, %v", state, err)
	}
}

// A run without a restart must not pass what only a restart can verify.
func TestDeferToRestart(t *testing.T) {
	r := &conformance.Case{Log: timeline.New(nil)}
	if err := deferToRestart(r, true, "this version does not report it"); err != nil {
		t.Errorf("with a restart: %v", err)
	}
	err := deferToRestart(r, false, "this version does not report it")
	if err == nil || conformance.IsFailure(err) || !strings.Contains(err.Error(), "this version does not report it") || !strings.Contains(err.Error(), "-run-checks REH-01") {
		t.Errorf("without one: %v, want not applicable, with the flag to use", err)
	}
}
