package provision

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
)

func TestSameRole(t *testing.T) {
	p := &Provisioner{Period: time.Hour}
	good := func() map[string]any {
		return map[string]any{"allowed_policies": []any{"handover"}, "orphan": true, "renewable": true, "token_period": json.Number("3600"),
			"token_no_default_policy": true, "token_explicit_max_ttl": json.Number("0"), "allowed_policies_glob": []any{}, "path_suffix": ""}
	}
	if !p.sameRole(stepDown, &api.Secret{Data: good()}) {
		t.Error("a good role differs")
	}
	if p.sameRole(stepDown, nil) || p.sameRole(provisioner, &api.Secret{Data: good()}) {
		t.Error("an absent role, or another's, is the same")
	}
	for field, bad := range map[string]any{
		"allowed_policies": []any{"handover", "admin"}, "orphan": false, "renewable": nil, "token_period": json.Number("60"),
		"token_no_default_policy": false, "token_explicit_max_ttl": json.Number("9"), "token_num_uses": json.Number("1"),
		"allowed_policies_glob": []any{"*"}, "path_suffix": "x",
	} {
		data := good()
		data[field] = bad
		if p.sameRole(stepDown, &api.Secret{Data: data}) {
			t.Errorf("a role with %s = %v is the same", field, bad)
		}
	}
}

// Break-glass needs the handover token after an outage that outlasts the other tokens.
func TestHandoverOutlivesTheOthers(t *testing.T) {
	p := &Provisioner{Period: 24 * time.Hour, HandoverPeriod: 720 * time.Hour}
	for k, want := range map[string]int64{"provisioner": 86400, "handover": 30 * 86400, "snapshot": 86400} {
		i := slices.IndexFunc(kinds, func(one kind) bool { return one.policy == k })
		if got := p.wantRole(kinds[i])["token_period"]; got != want {
			t.Errorf("the role of %s tokens has a period of %v s, want %d", k, got, want)
		}
	}
	p.HandoverPeriod = time.Hour
	if got := p.period(stepDown); got != p.Period {
		t.Errorf("the handover token has a period of %s, want no less than the others", got)
	}
}

func TestCommand(t *testing.T) {
	for want, c := range map[string][2]string{
		"kubectl --context CONTEXT exec -n safe vault-1 -c bootstrap -- /usr/local/bin/bootstrap break-glass":           {"safe", "vault-1"},
		"kubectl --context CONTEXT exec <pod of the active Vault> -c bootstrap -- /usr/local/bin/bootstrap break-glass": {"", ""},
	} {
		if got := Command(c[0], c[1]); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
