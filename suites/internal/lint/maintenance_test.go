package lint

import (
	"strings"
	"testing"
)

func TestUnmaintainedReleaseOnlyWarns(t *testing.T) {
	text := edited(t, "vault:2.0.4", "vault:1.21.4")
	for _, failOn := range []Risk{"", RiskSafeguard} {
		result := run(t, text, Options{FailOn: failOn})
		if result.Verdict != Passed || outline(result) != "warning OPS-22" {
			t.Fatalf("verdict %s:%s", result.Verdict, describe(result.Findings))
		}
		if line := strings.Split(text, "\n")[result.Findings[0].Line-1]; !strings.Contains(line, "vault:1.21.4") {
			t.Errorf("the warning points to %q, want the image", line)
		}
	}
}
