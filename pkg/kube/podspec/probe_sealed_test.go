package podspec

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func httpProbe(path string) *corev1.Probe {
	return &corev1.Probe{HTTPGet: &corev1.HTTPGetAction{Path: path}}
}

func execProbe(command ...string) *corev1.Probe {
	return &corev1.Probe{Exec: &corev1.ExecAction{Command: command}}
}

func TestReadyWhileSealed(t *testing.T) {
	connect := &corev1.Probe{TCPSocket: &corev1.TCPSocketAction{}}
	for name, c := range map[string]struct {
		vault, unsealer, other *corev1.Probe
		want                   string // substring of the reason; "" if not ready, "?" if unclear
	}{
		"sys/health":                          {vault: httpProbe("/v1/sys/health?standbyok=true&perfstandbyok=true&haunhealthycode=200")},
		"sys/health without a query":          {vault: httpProbe("/v1/sys/health")},
		"the official chart":                  {vault: execProbe("/bin/sh", "-ec", "vault status -tls-skip-verify")},
		"a code that is a failure":            {vault: httpProbe("/v1/sys/health?sealedcode=503&uninitcode=501")},
		"OpenBao's chart":                     {vault: execProbe("/bin/sh", "-ec", "bao status -tls-skip-verify")},
		"an unknown command":                  {vault: execProbe("/probe.sh"), want: "?"},
		"an unknown path":                     {vault: httpProbe("/healthz"), want: "?"},
		"an unknown command with a sidecar":   {vault: execProbe("/probe.sh"), unsealer: httpProbe("/readyz")},
		"a command that accepts sealed":       {vault: execProbe("sh", "-c", "vault status || [ $? = 2 ]"), want: "succeeds even when Vault is sealed"},
		"manual unseal":                       {vault: httpProbe("/v1/sys/health?standbyok=true&sealedcode=204&uninitcode=204"), want: "sealedcode=204"},
		"manual initialization":               {vault: httpProbe("/v1/sys/health?uninitcode=200"), want: "uninitcode=200"},
		"the same by a command":               {vault: execProbe("sh", "-c", "curl -f 'https://127.0.0.1:8200/v1/sys/health?sealedcode=200'"), want: "sealedcode=200"},
		"TCP only":                            {vault: connect, want: "only opens a TCP connection"},
		"a path that always succeeds":         {vault: httpProbe("/v1/sys/seal-status"), want: "/v1/sys/seal-status"},
		"no probe":                            {want: "no readiness probe"},
		"a sidecar's probe":                   {unsealer: httpProbe("/readyz")},
		"a container that queries Vault":      {vault: connect, other: execProbe("vault", "status")},
		"a container that accepts sealed":     {vault: connect, other: httpProbe("/v1/sys/health?sealedcode=200"), want: "only opens a TCP connection"},
		"a container with an unrelated probe": {vault: connect, other: httpProbe("/metrics"), want: "only opens a TCP connection"},
	} {
		spec := corev1.PodSpec{Containers: []corev1.Container{
			{Name: "exporter", ReadinessProbe: c.other}, {Name: "vault", ReadinessProbe: c.vault}, {Name: "bootstrap", ReadinessProbe: c.unsealer},
		}}
		got, err := ReadyWhileSealed(spec, "vault", "bootstrap")
		if errors.Is(err, ErrUnclearProbe) {
			got = "?"
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q (%v), want %q", name, got, err, c.want)
		}
	}
}

func TestPossibleOutcomes(t *testing.T) {
	const ready, not, unclear = "succeeds", "fails", "either"
	for script, want := range map[string]string{
		"vault status -tls-skip-verify":                                    not,
		"vault status > /dev/null 2>&1":                                    not,
		"timeout 5 vault status":                                           not,
		"exec vault status":                                                not,
		"export VAULT_SKIP_VERIFY=true; vault status":                      not,
		"VAULT_ADDR=https://127.0.0.1:8200 vault status":                   not,
		"test -f /tmp/ready || exit 1; vault status":                       not,
		"pgrep vault && vault status":                                      not,
		"vault status; exit $?":                                            not,
		"vault status | grep -q 'Sealed *false'":                           not,
		"vault status -format=json | grep '\"sealed\": false'":             not,
		"vault status | grep Sealed | grep -q false":                       not,
		"if vault status; then exit 0; else exit 1; fi":                    not,
		"set -e; vault status; true":                                       not,
		"curl -sfk https://127.0.0.1:8200/v1/sys/health?standbyok=true":    not,
		"wget -q --spider $VAULT_ADDR/v1/sys/health":                       not,
		"curl -s $VAULT_ADDR/v1/sys/health | grep '\"sealed\":false'":      not,
		"vault status || [ $? = 2 ]":                                       ready,
		"vault status || test $? -eq 2":                                    ready,
		"vault status; [ $? -ne 1 ]":                                       ready,
		"vault status || true":                                             ready,
		"! vault status":                                                   ready,
		"vault status; true":                                               ready,
		"vault status | cat":                                               ready,
		"vault status | grep -q Initialized":                               ready,
		"if vault status; then exit 0; elif [ $? -eq 2 ]; then exit 0; fi": ready,
		"curl -sk https://127.0.0.1:8200/v1/sys/health":                    ready,
		"curl -fk https://127.0.0.1:8200/v1/sys/seal-status":               ready,
		"vault status | awk '/Sealed/ {exit $2 == \"true\"}'":              unclear,
		"pgrep vault":                              unclear,
		"while ! vault status; do sleep 1; done":   unclear,
		"[ \"$(vault status -format=json)\" = x ]": unclear,
		"vault status (":                           unclear,
	} {
		got := unclear
		switch succeeds, fails := sealedVault.outcomes([]string{"/bin/sh", "-c", script}); {
		case !fails:
			got = ready
		case !succeeds:
			got = not
		}
		if got != want {
			t.Errorf("%s: got %s while Vault is sealed, want %s", script, got, want)
		}
	}
	if succeeds, _ := sealedVault.outcomes([]string{"sh", "-ec", "vault status; true"}); succeeds {
		t.Error("a strict shell continues after a failure")
	}
	if succeeds, _ := sealedVault.outcomes([]string{"bash", "-eo", "pipefail", "-c", "vault status | grep -q Initialized"}); succeeds {
		t.Error("a pipe succeeds although its first command fails, and pipefail is set")
	}
}

func FuzzEndings(f *testing.F) {
	f.Add("vault status || [ $? = 2 ]")
	f.Add("a | b && { c; (d); } || if e; then exit x; fi")
	f.Fuzz(func(t *testing.T, script string) {
		if succeeds, fails := sealedVault.outcomes([]string{"sh", "-c", script}); !succeeds && !fails {
			t.Errorf("%q neither succeeds nor fails", script)
		}
	})
}
