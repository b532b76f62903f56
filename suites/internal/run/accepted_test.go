package run

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestAcceptedFindings(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01", "TLS-04")...)
	const good = "- check: TLS-04\n  reason: the load balancer ends TLS\n  owner: jane\n  until: 2027-03-31\n"
	for name, c := range map[string]struct{ text, want string }{
		"one":               {good, ""},
		"lower case":        {strings.Replace(good, "TLS-04", "tls-04", 1), ""},
		"a second document": {"[]\n---\n" + good, ""},
		"none":              {"", ""},
		"a quoted date":     {strings.Replace(good, "2027-03-31", `"2027-03-31"`, 1), ""},
		"slashes":           {strings.Replace(good, "2027-03-31", "2027/03/31", 1), ""},
		"dots and no zero":  {strings.Replace(good, "2027-03-31", "2027.3.31", 1), ""},
		"the day first":     {strings.Replace(good, "2027-03-31", "03/04/2027", 1), `line 4: invalid until "03/04/2027"`},
		"no list":           {"TLS-04: because", `line 1: the file must be a list: start each entry with "- "`},
		"an unknown field":  {good + "  since: yesterday\n", `line 5: unknown field "since" in entry 1: valid fields are check, reason, owner, until`},
		"no check":          {"- reason: x\n", "line 1: check is required"},
		"an unknown check":  {strings.Replace(good, "TLS-04", "TLS-99", 1), `line 1: unknown check "TLS-99"`},
		"a duplicate":       {good + good, "line 5: check TLS-04 is already accepted on line 1"},
		"no owner":          {strings.Replace(good, "owner: jane", "owner: ''", 1), "line 3: owner is required for TLS-04"},
		"an invalid date":   {strings.Replace(good, "2027-03-31", "soon", 1), `line 4: invalid until "soon"`},
		"no date":           {strings.Replace(good, "  until: 2027-03-31\n", "", 1), "line 1: until is required for TLS-04"},
	} {
		file := filepath.Join(t.TempDir(), "accepted.yaml")
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := loadAccepted(file)
		if c.want == "" {
			want := report.Acceptance{Check: "TLS-04", Reason: "the load balancer ends TLS", Owner: "jane", Until: "2027-03-31"}
			if err != nil || (len(got) == 0) != (c.text == "") || len(got) > 0 && got[0] != want {
				t.Errorf("%s: %+v (%v)", name, got, err)
			}
			continue
		}
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), file) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want one sentence with the file and %q", name, err, c.want)
		}
	}
}

func TestAcceptedObjectWithANoBreakSpace(t *testing.T) {
	withCatalogue(t, checksNamed("TLS-04")...)
	const entry = "- {check: TLS-04, cause: a, object: \"Service\u00a0vault\", reason: b, owner: c, until: 2027-03-31}\n"
	file := filepath.Join(t.TempDir(), "accepted.yaml")
	if err := os.WriteFile(file, []byte(entry+strings.Replace(entry, "\u00a0", " ", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := loadAccepted(file)
	if err != nil {
		t.Fatal(err)
	}
	if got[0].Object != "Service vault" {
		t.Errorf("the object is %q", got[0].Object)
	}
}
