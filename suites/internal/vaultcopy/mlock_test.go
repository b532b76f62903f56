package vaultcopy

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/standalone"
)

func TestDisablingMlockHidesNothing(t *testing.T) {
	const limited, unlimited = "Max locked memory         8388608    8388608    bytes\n", "Max locked memory         unlimited  unlimited  bytes\n"
	const on, off = "disable_mlock = false", "disable_mlock = true"
	for name, c := range map[string]struct {
		config, variable, from, to, limits string
		root                               bool
		answer                             report.Answer
		want                               string
	}{
		"disabled":               {config: off, from: "1.21.1", to: "2.0.4", limits: limited, answer: report.Go},
		"disabled by a variable": {config: on, variable: "true", from: "1.21.1", to: "2.0.4", limits: limited, answer: report.Go},
		"enabled by a variable":  {config: off, variable: "false", from: "1.21.1", to: "2.0.4", limits: limited, answer: report.No, want: "Failed to lock memory"},
		"no file capability":     {config: on, from: "1.21.1", to: "2.0.4", limits: limited, answer: report.No, want: "Failed to lock memory"},
		"in a patch release":     {config: on, from: "1.21.1", to: "1.21.7", limits: limited, answer: report.No, want: "Failed to lock memory"},
		"as root":                {config: on, from: "1.21.1", to: "2.0.4", limits: limited, root: true, answer: report.CannotTell, want: "stays root"},
		"unlimited":              {config: on, from: "1.21.1", to: "2.0.4", limits: unlimited, answer: report.Go, want: "the copies ran with VAULT_DISABLE_MLOCK=true"},
		"before the change":      {config: on, from: "1.19.0", to: "1.21.4", limits: limited, answer: report.Go, want: "the copies ran with VAULT_DISABLE_MLOCK=true"},
		"not set":                {from: "1.19.0", to: "1.21.4", limits: unlimited, answer: report.No, want: "unless disable_mlock is set"},
	} {
		vault := corev1.Container{
			Env:             []corev1.EnvVar{{Name: mlockVariable, Value: c.variable}},
			SecurityContext: &corev1.SecurityContext{Capabilities: &corev1.Capabilities{Add: []corev1.Capability{ipcLock}}},
		}
		if c.root {
			vault.SecurityContext.RunAsUser = new(int64)
		}
		pod := &standalone.Pod{Files: map[string]string{"file-0": c.config}, Spec: corev1.PodSpec{Containers: []corev1.Container{vault}}}
		var r Result
		r.New.Refused, r.Unread = mlockOf(pod).evaluate(c.from, c.to, c.limits)
		text := fmt.Sprint(r.New.Refused, r.Unread)
		if r.Report().Answer() != c.answer || !strings.Contains(text, c.want) || c.want == "" && len(r.Unread) > 0 {
			t.Errorf("%s: got %s with %s, want %s with %q", name, r.Report().Answer(), text, c.answer, c.want)
		}
	}
}
