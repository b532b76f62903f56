package report

import (
	"strings"
	"testing"
)

func TestLine(t *testing.T) {
	for want, c := range map[string]Check{
		"  ✓ RES-01     1.50 s":                                                  {ID: "RES-01", Status: Passed, Seconds: 1.5, Reason: "no news"},
		"  ✕ ISO-06        2 s  failed: port 8200 is open":                       {ID: "ISO-06", Status: Failed, Seconds: 2, Reason: "port 8200 is open. See the policy.\nwanted by: a"},
		"  – BOOT-09      3 ms  skipped: demanded from Vault 2.0 on":             {ID: "BOOT-09", Status: Skipped, Seconds: 0.003, Reason: "demanded from Vault 2.0 on"},
		"  · RES-07       0 ms  not applicable: its storage is consul":           {ID: "RES-07", Status: Skipped, Inapplicable: true, Reason: "its storage is consul. So it is"},
		"  ? TLS-01        2 s  inconclusive: " + strings.Repeat("é", 160) + "…": {ID: "TLS-01", Seconds: 2, Status: Inconclusive, Reason: strings.Repeat("é", 200)},
		"  ✕ ISO-07        2 s  failed: found (token redacted)":                  {ID: "ISO-07", Status: Failed, Seconds: 2, Reason: "found hvs.CAESIHp3Zr9kQ2mXw7Lc1TnVb8sYd5Gf"},
	} {
		if got := Line(c); got != want {
			t.Errorf("got\n%q, want\n%q", got, want)
		}
	}
}
