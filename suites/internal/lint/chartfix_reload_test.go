package lint

import (
	"strings"
	"testing"
)

func TestFixForTLSReloadsTheCertificate(t *testing.T) {
	for hook, want := range map[string]string{
		"": "kill -HUP $(grep -lx vault /proc/[0-9]*/comm",
		"          lifecycle: {postStart: {exec: {command: [date]}}}\n": "to your server.postStart",
	} {
		text := edited(t, append(withoutTLS(), firstEnv, hook+firstEnv)...)
		fix := run(t, strings.ReplaceAll(text, "vault.hcl", "extraconfig-from-values.hcl"), Options{}).FixValues
		if !strings.Contains(fix, want) || strings.Contains(fix, "postStart:") != (hook == "") {
			t.Errorf("want %q, and no existing hook replaced, got:\n%s", want, fix)
		}
	}
}
