package fill

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/size"
)

func reportWith(t *testing.T, size string) string {
	return testutil.WriteFile(t, filepath.Join(t.TempDir(), report.JSONFile), `{"schema":"`+report.Schema+`","target":{"size":`+size+`}}`)
}

func mustParse(t *testing.T, input string) *Plan {
	t.Helper()
	p, err := Parse(input)
	testutil.Must(t, err)
	return p
}

func TestParseCounts(t *testing.T) {
	g, p := NewWithT(t), mustParse(t, "mounts=105,pki=5, entities=7,leases=20,data=1.5GB")
	g.Expect(p.Mounts).To(Equal(map[string]int64{"kv-v2": 70, "pki": 5, "transit": 10, "database": 10, "auth/approle": 10}))
	g.Expect(p.String()).To(Equal("mounts 105, entities 7, aliases 7, tokens 20, leases 20, data 1500.0 MB; unknown: policies, groups"))
}

func TestParseReport(t *testing.T) {
	g := NewWithT(t)
	path := reportWith(t, `{"mounts":{"pki":2,"../plugin":3,"auth/ldap":1},"counts":{"policies":9,"groups":4}}`)
	for _, source := range []string{path, filepath.Dir(path)} {
		p := mustParse(t, source+",groups=1")
		g.Expect(p.Mounts).To(Equal(map[string]int64{"pki": 2, "database": 3, "auth/approle": 1}))
		g.Expect(p.Counts).To(Equal(map[report.Quantity]int64{report.Policies: 9, report.Groups: 1}))
		g.Expect(p.Synthetic).To(ContainSubstring("replace 4 of other types"))
		g.Expect(p.Synthetic).To(HaveSuffix("not filled: entities, aliases, tokens, leases, data."))
	}
}

func TestParseAcceptsUsualSpellings(t *testing.T) {
	want := mustParse(t, "leases=20000,data=300MB")
	for _, input := range []string{
		"leases=20k,data=300M", "leases=20,000,data=300mb", "data=300 MB, Leases = 20,000", "leases=20K,data=0.3G,",
	} {
		NewWithT(t).Expect(mustParse(t, input)).To(Equal(want), input)
	}
}

func TestGivenCountsOverrideAReport(t *testing.T) {
	path := reportWith(t, `{"mounts":{"kv-v2":600,"pki":300,"transit":100},`+
		`"counts":{"tokens":490000,"leases":490500,"entities":1000,"aliases":2000}}`)
	for counts, want := range map[string]string{
		"leases=2000":  "tokens 2000, leases 2000",
		"tokens=2000":  "leases 2500",
		"entities=100": "entities 100, aliases 200",
	} {
		NewWithT(t).Expect(mustParse(t, path+","+counts).String()).To(ContainSubstring(want))
	}
	for counts, want := range map[string]map[string]int64{
		"mounts=100":         {"kv-v2": 60, "pki": 30, "transit": 10},
		"mounts=100,pki=30,": {"kv-v2": 60, "pki": 30, "transit": 10},
		"mounts=10,kv-v2=1":  {"kv-v2": 1, "pki": 6, "transit": 2, "kv": 1},
	} {
		NewWithT(t).Expect(mustParse(t, path+","+counts).Mounts).To(Equal(want), counts)
	}
}

func TestParseRefusesBadInput(t *testing.T) {
	for input, want := range map[string]string{
		"absent.json":                         "absent.json",
		"":                                    "pass the report.json",
		"mounts=1,00":                         `"mounts=1,00": mounts must be a non-negative integer`,
		"mounts=100, 200":                     "only the first item can be a report",
		"leases=1e18":                         "more than any machine",
		"mounts=-1":                           "non-negative integer",
		"mount=1":                             "unknown name: use mounts, policies, ",
		"secrets=5000":                        "or a type of mount (kv, kv-v2, ",
		"data=300":                            "has no unit",
		"data=NaNMB":                          "must be a size",
		"leases=1,leases=2":                   "only once",
		"mounts=1,pki=2":                      "less than the 2 mounts",
		reportWith(t, "null"):                 "does not state",
		reportWith(t, `{"mounts":{"kv":-1}}`): "invalid count -1",
	} {
		_, err := Parse(input)
		testutil.WantError(t, input, err, want)
	}
}

func TestEstimates(t *testing.T) {
	g, p := NewWithT(t), mustParse(t, "mounts=1000,policies=1000,entities=2000,leases=20000,data=300MB")
	g.Expect(p.CheckMemory(3, 8<<30, 4<<30)).To(Succeed())
	g.Expect(p.CheckMemory(3, 4e9, 0)).To(MatchError(ContainSubstring("Docker has 4.0 GB")))
	g.Expect(p.CheckMemory(3, 0, 1e9)).To(MatchError(ContainSubstring("limit is 1.0 GB")))
	g.Expect(p.checkDisk(3, size.Disk{Free: 1e9})).To(MatchError(ContainSubstring("about 1.8 GB")))
	g.Expect(p.checkDisk(3, size.Disk{Data: 300e6, Free: 1e9})).To(Succeed())
}
