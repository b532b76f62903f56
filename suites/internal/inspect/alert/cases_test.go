package alert

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/monitoring"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestEveryStockRuleIsProved(t *testing.T) {
	rules, err := Stock()
	if err != nil {
		t.Fatal(err)
	}
	cases, err := StockCases()
	if err != nil {
		t.Fatal(err)
	}
	if err := Prove(t.Context(), rules, cases); err != nil {
		t.Error(err)
	}
}

func TestEveryNightlyRuleIsProved(t *testing.T) {
	g := NewWithT(t)
	text, err := monitoring.FS.ReadFile(monitoring.NightlyRulesFile)
	g.Expect(err).NotTo(HaveOccurred())
	rules, err := Parse(text)
	g.Expect(err).NotTo(HaveOccurred())
	text, err = monitoring.FS.ReadFile(monitoring.NightlyCasesFile)
	g.Expect(err).NotTo(HaveOccurred())
	cases, err := ParseCases(text)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(Prove(t.Context(), rules, cases)).To(Succeed())
}

const down = `groups: [{name: g, rules: [{alert: Down, expr: x == 0, for: 30s}]}]`

func TestProveFindsRulesThatAreWrong(t *testing.T) {
	const both = `{interval: 15s, cases: [{name: goes, alert: Down, series: {x: 1x2 0x4}, fires: 1m15s}, {name: stays, alert: Down, series: {x: 1x9}}]}`
	for name, c := range map[string]struct{ rules, cases, want string }{
		"right":              {down, both, ""},
		"fires too soon":     {strings.Replace(down, "30s", "0s", 1), both, "fired after 45s, want 1m15s"},
		"fires too late":     {strings.Replace(down, "30s", "45s", 1), both, "fired after 1m30s, want 1m15s"},
		"never fires":        {strings.Replace(down, "x == 0", "x == 2", 1), both, "never fired, want an alert after 1m15s"},
		"fires when healthy": {strings.Replace(down, "x == 0", "x < 2", 1), both, `case "stays": fired after 30s with map[], want no alert`},
		"no silent case":     {down, `{interval: 15s, cases: [{name: goes, alert: Down, series: {x: 1x2 0x4}, fires: 1m15s}]}`, "fires (found: true) and one that does not (found: false)"},
		"no case":            {down, `{interval: 15s}`, "fires (found: false)"},
		"of another alert":   {down, strings.Replace(both, "alert: Down", "alert: Up", 1), "unknown alert Up"},
		"no such series":     {down, strings.Replace(both, "1x9", "1y9", 1), `with values "1y9"`},
		"no such duration":   {down, strings.Replace(both, "1m15s", "soon", 1), `invalid duration "soon"`},
	} {
		rules, err := Parse([]byte(c.rules))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		cases, err := ParseCases([]byte(c.cases))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		err = Prove(t.Context(), rules, cases)
		testutil.WantError(t, name, err, c.want)
	}
}
