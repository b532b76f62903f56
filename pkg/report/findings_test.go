package report

import (
	"slices"
	"strings"
	"testing"
)

func failing(id, level, reason string, advice *Advice) Check {
	return Check{ID: id, Area: "tls", Level: level, Status: Failed, Reason: reason, Advice: advice}
}

func TestFindingsAreSortedAndGrouped(t *testing.T) {
	r := &Report{
		Ended: sampleStart,
		Checks: []Check{
			failing("TLS-01", Must, "the proxy shows another certificate", &Advice{Problem: "TLS ends before Vault", Rank: 1}),
			failing("TLS-05", Must, "vault-0 speaks plain HTTP", &Advice{Problem: "No TLS", Rank: 2}),
			failing("TLS-06", Must, "vault-0 speaks plain HTTP", &Advice{Problem: "Old TLS", Rank: 3}),
			failing("TLS-07", Must, "a name is missing", &Advice{Problem: "Wrong names", Rank: 1}),
			failing("TLS-12", Should, "no header", &Advice{Problem: "No HSTS", Rank: 1}),
			failing("OWN-01", Must, "it is blue. Not green", nil),
			{ID: "TLS-02", Area: "tls", Level: Must, Status: Passed},
		},
		Accepted: []Acceptance{{Check: "TLS-01", Reason: "until the proxy is replaced", Owner: "web team", Until: "2030-01-01"}},
	}
	Judge(r, nil)
	var got []string
	for _, f := range findingsOf(r) {
		got = append(got, strings.Join(f.Checks, "+")+" "+f.Problem)
	}
	want := []string{"TLS-05+TLS-06 No TLS", "TLS-07 Wrong names", "TLS-12 No HSTS", "OWN-01 it is blue", "TLS-01 TLS ends before Vault"}
	if !slices.Equal(got, want) {
		t.Errorf("findings\n%q, want\n%q", got, want)
	}
}

func TestOtherReasonsExcludeFindings(t *testing.T) {
	long := strings.Repeat("x", longestLine) + " and more."
	got := otherReasons([]finding{{reasons: []string{"TLS-05 failed: plain HTTP."}}},
		[]string{"TLS-05 failed: plain HTTP.", "TLS-06 was skipped: no ingress.", long}, first)
	if len(got) != 2 || got[0].Head != "TLS-06 was skipped: no ingress." || got[0].Rest != "" || got[1].Rest != long || len(got[1].Head) >= len(long) {
		t.Errorf("reasons other than the findings: %+v", got)
	}
}
