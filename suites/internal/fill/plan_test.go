package fill

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testutil"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/size"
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

func TestParseRefusesBadInput(t *testing.T) {
	for input, want := range map[string]string{
		"absent.json":                         "absent.json",
		"mounts=1,000":                        "without separators",
		"mounts=-1":                           "a count",
		"mount=1":                             "unknown name",
		"data=300":                            "MB, GB",
		"data=NaNMB":                          "MB, GB",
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
