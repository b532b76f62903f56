package bootstrap

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestHavePreflightBeforeKeys(t *testing.T) {
	call := func(method, secret, code string) fault.CustodyCall {
		return fault.CustodyCall{Method: method, Secret: secret, Code: code}
	}
	const p = "vault-twin-r1"
	prove := []fault.CustodyCall{
		call("CreateSecret", p+"-custody-proof", "OK"), call(addCall, p+"-custody-proof", "OK"), call(accessCall, p+"-custody-proof", "OK"),
	}
	share := call(addCall, p+"-unseal-share-0", "OK")
	for name, c := range map[string]struct {
		calls []fault.CustodyCall
		want  string
	}{
		"proved":              {append(prove[:3:3], share), ""},
		"proved at last":      {append([]fault.CustodyCall{call(addCall, p+"-custody-proof", "PermissionDenied")}, append(prove[:3:3], share)...), ""},
		"not proved":          {[]fault.CustodyCall{share}, "not tested before"},
		"written only":        {append(prove[:2:2], share), "not tested before"},
		"not read back":       {append(prove[:2:2], call(accessCall, p+"-custody-proof", "NotFound"), share), "not tested before"},
		"read before written": {[]fault.CustodyCall{prove[2], prove[1], share}, "not tested before"},
		"proved too late":     {append([]fault.CustodyCall{share}, prove...), "not tested before"},
		"by another Vault":    {[]fault.CustodyCall{call(addCall, "vault-custody-proof", "OK"), call(accessCall, "vault-custody-proof", "OK"), share}, "not tested before"},
		"the root token":      {[]fault.CustodyCall{call(addCall, p+"-root-token", "OK")}, "not tested before"},
		"a share that failed": {[]fault.CustodyCall{call(addCall, p+"-unseal-share-0", "Unavailable"), prove[0], prove[1], prove[2], share}, ""},
		"no key at all":       {prove, "no unseal key"},
		"nothing":             {nil, "no unseal key"},
	} {
		err := matchResult(c.calls, havePreflightBeforeKeys(p))
		testutil.WantError(t, name, err, c.want)
	}
}

func TestStaysUninitialized(t *testing.T) {
	n := 0
	for name, c := range map[string]struct {
		query func(context.Context) (bool, error)
		want  string
	}{
		"stays empty":        {func(context.Context) (bool, error) { return false, nil }, ""},
		"initialised":        {func(context.Context) (bool, error) { return true, nil }, "is initialized although"},
		"initialised at end": {func(context.Context) (bool, error) { n++; return n > 30, nil }, "is initialized although"},
		"silent":             {func(context.Context) (bool, error) { return false, errors.New("refused") }, "responded to sys/init only 0 times"},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := assertionResult(func(g Gomega) { expectStaysUninitialized(t.Context(), g, &conformance.Case{}, "twin-0", c.query) })
			testutil.WantError(t, name, err, c.want)
		})
	}
}

func TestKeyStoreErrorIsFoundInOldAndNewSidecarLogs(t *testing.T) {
	for log, want := range map[string]bool{
		"verifying that the key store can write a secret: vault-twin-1-probe: denied": true,
		"proving custody: vault-twin-1-probe: denied":                                 true,
		"verifying that the key store can write a secret":                             false,
		"the key store works\nvault-twin-1-probe: denied":                             false,
	} {
		if got := reportsKeyStoreError(log, "vault-twin-1"); got != want {
			t.Errorf("reportsKeyStoreError(%q) = %t, want %t", log, got, want)
		}
	}
}
