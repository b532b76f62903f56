package ops

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func httpProbe(path string) corev1.Probe {
	return corev1.Probe{HTTPGet: &corev1.HTTPGetAction{Path: path}}
}

func running(command ...string) corev1.Probe {
	return corev1.Probe{Exec: &corev1.ExecAction{Command: command}}
}

func TestCheckProbe(t *testing.T) {
	shortProbe := httpProbe("/v1/sys/init")
	shortProbe.PeriodSeconds, shortProbe.FailureThreshold = 2, 2
	for name, c := range map[string]struct {
		probe corev1.Probe
		want  string // "" means safe for Vault 1.18
	}{
		"bank-vaults":                         {httpProbe("/v1/sys/init"), ""},
		"all states are good":                 {httpProbe(safeProbePath), ""},
		"all states before 1.19":              {httpProbe("/v1/sys/health?standbyok=true&sealedcode=200&uninitcode=200"), ""},
		"by codes":                            {httpProbe("/v1/sys/health?standbycode=200&sealedcode=204&uninitcode=204"), ""},
		"a port":                              {corev1.Probe{TCPSocket: &corev1.TCPSocketAction{}}, ""},
		"a script that handles the exit code": {running("/bin/sh", "-c", "vault status || [ $? = 2 ]"), ""},
		"the common chart, if on":             {httpProbe("/v1/sys/health?standbyok=true"), "sealed (503), uninitialized (501)"},
		"sys/health without parameters":       {httpProbe("/v1/sys/health"), "a standby (429)"},
		"vault status":                        {running("/bin/sh", "-ec", "vault status -tls-skip-verify"), "exit code 2"},
		"four seconds":                        {shortProbe, "unresponsive for 4s"},
	} {
		err := match(t, &c.probe, tolerateEveryState("liveness", target.Traits{Product: target.ProductVault, Version: "1.18.4"}))
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	if err := match(t, (*corev1.Probe)(nil), tolerateEveryState("liveness", target.Traits{})); err != nil {
		t.Errorf("no probe: %v", err)
	}
}

// The possible states depend on the product, its version and its storage.
func TestStatesThatAProbeMustTolerate(t *testing.T) {
	const once = "/v1/sys/health?standbyok=true&sealedcode=204&uninitcode=204"
	for name, c := range map[string]struct {
		path   string
		traits target.Traits
		want   string // the codes, in the order of healthStates
	}{
		"Vault":                          {once, target.Traits{Version: "1.21.1", Storage: "raft"}, "474 530"},
		"the stack":                      {"/v1/sys/health?standbyok=true&perfstandbyok=true&drsecondarycode=200&sealedcode=200&uninitcode=200&removedcode=200&haunhealthycode=200", target.Traits{Product: target.ProductVault, Version: "1.21.1", Storage: "raft"}, ""},
		"Vault that hides its version":   {once, target.Traits{Storage: "raft"}, "474 530"},
		"Vault before 1.19":              {once, target.Traits{Version: "1.18.4", Storage: "raft"}, ""},
		"Vault with PostgreSQL":          {once, target.Traits{Version: "1.21.1", Storage: "postgresql"}, "474"},
		"standalone":                     {"/v1/sys/health?sealedcode=204&uninitcode=204", target.Traits{Version: "1.21.1", Storage: "file", Standalone: true}, ""},
		"OpenBao":                        {once, target.Traits{Product: target.ProductOpenBao, Version: "2.4.1", Storage: "raft"}, ""},
		"Enterprise":                     {once, target.Traits{Version: "1.18.4+ent", Storage: "raft"}, "473 472"},
		"Enterprise, with perfstandbyok": {once + "&perfstandbyok=true", target.Traits{Version: "1.18.4+ent", Storage: "raft"}, "472"},
		"Enterprise, with all":           {safeProbePath, target.Traits{Version: "1.21.1+ent.hsm", Storage: "raft"}, ""},
	} {
		var codes []string
		failing, _ := failsFor(c.path, c.traits)
		for _, state := range failing {
			codes = append(codes, state[strings.LastIndex(state, "(")+1:len(state)-1])
		}
		if got := strings.Join(codes, " "); got != c.want {
			t.Errorf("%s: the probe fails for %q, want %q", name, got, c.want)
		}
	}
}

func TestRemediationRecommendsTheSafePath(t *testing.T) {
	if example := ops12.Remediation.Example; !strings.Contains(example, `path: "`+safeProbePath+`"`) {
		t.Errorf("the remediation of OPS-12 does not contain the path %s:\n%s", safeProbePath, example)
	}
}
