package upgrade

import (
	"strings"
	"testing"
)

// A pod with an unknown configuration might open the original's storage, and Enterprise requires a license.
func TestTestPodPreconditions(t *testing.T) {
	for name, c := range map[string]struct {
		facts facts
		image string
		want  string
	}{
		"configuration that is not known": {facts{unread: map[part]string{partConfig: "it is forbidden"}}, "vault:2.0.4", "it is forbidden"},
		"policies that are not known":     {facts{unread: map[part]string{partPolicies: "it is forbidden"}}, "vault:2.0.4", ""},
		"Enterprise":                      {facts{version: "1.21.1+ent.hsm"}, "own/vault:2.0.4", "-test-pod=false"},
		"to Enterprise":                   {facts{version: "1.21.1"}, "hashicorp/vault-enterprise:2.0.4-ent", "-test-pod=false"},
		"community":                       {facts{version: "1.21.1"}, "hashicorp/vault:2.0.4-ubi", ""},
	} {
		if why := c.facts.unstartable(c.image); (why == "") != (c.want == "") || !strings.Contains(why, c.want) {
			t.Errorf("%s: %q, want %q", name, why, c.want)
		}
	}
}

func TestRejectedConfig(t *testing.T) {
	for log, want := range map[string]bool{
		`error loading configuration from v.hcl: error parsing 'listener': listeners.0: unsupported listener type "tpc"`:        true,
		`Error initializing listener of type tcp: 'tls_min_version' value "tls99" not supported, please specify one of [tls12]`: true,
		`error loading configuration from /vault/secrets/seal.hcl: stat /vault/secrets/seal.hcl: no such file or directory`:     false,
		`Error initializing listener of type tcp: listen tcp 10.0.0.1:8200: bind: cannot assign requested address`:              false,
	} {
		for _, same := range []bool{true, false} {
			if got := (&TestPodResult{sameConfig: same, Refused: []Hit{{What: log}}}).rejectedConfig(); got != (want && same) {
				t.Errorf("got %t with sameConfig %t for: %s", got, same, log)
			}
		}
	}
}

func TestASetcapFailureCountsOnlyIfTheTemplateCausesIt(t *testing.T) {
	failed := &TestPodResult{Refused: []Hit{{What: "unable to set CAP_SETFCAP effective capability: Operation not permitted"}}}
	for name, c := range map[string]struct {
		facts *facts
		want  bool
	}{
		"no SKIP_SETCAP":             {chartVault(environment()), true},
		"SKIP_SETCAP":                {chartVault(), false},
		"root, unless OpenShift":     {chartVault(environment(), asRoot), false},
		"the user of the image":      {chartVault(environment(), func(f *facts) { f.pod.SecurityContext = nil }), false},
		"it may be set with envFrom": {chartVault(environment(), unreadableEnvFrom), false},
	} {
		if got := failed.failedSetcap(c.facts); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
	if (&TestPodResult{Refused: []Hit{{What: "no such file"}}}).failedSetcap(chartVault(environment())) {
		t.Error("another failure was attributed to setcap")
	}
}
