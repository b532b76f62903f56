package report

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

func TestUnknownSizeIsNotZero(t *testing.T) {
	g := NewWithT(t)
	for stored, want := range map[string]string{
		`{}`:                                  "unknown",
		`{"mounts":{},"counts":{"leases":0}}`: "mounts 0, leases 0; unknown: policies, entities, aliases, groups, tokens, data",
		`{"counts":{"data":2500000}}`:         "data 2.5 MB; unknown: mounts, policies, entities, aliases, groups, tokens, leases",
	} {
		var size Size
		g.Expect(json.Unmarshal([]byte(stored), &size)).To(Succeed())
		g.Expect(size.String()).To(Equal(want))
		g.Expect(json.Marshal(size)).To(MatchJSON(stored))
	}
}

func TestHistoryShowsOnlyKnownSizes(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	runs := []*Report{sampleNight(0), sampleNight(1), sampleNight(2), sampleNight(3), sampleNight(4)}
	runs[1].Target.Size = &Size{Mounts: map[string]int64{"kv": 10}}
	runs[2].Target.Size = &Size{}
	runs[4].Target.Size = &Size{Mounts: map[string]int64{"kv": 30, "pki": 10}}
	g.Expect(sizePlots(runs)).To(Equal([]valuePlot{{Name: "mounts", Latest: "40", Top: "40", Dots: "M30 75.0h0M90 0.0h0"}}))

	storeRuns(t, dir, runs...)
	g.Expect(WriteHistory(dir)).To(Succeed())
	g.Expect(os.ReadFile(filepath.Join(dir, HistoryFile))).To(ContainSubstring("mounts 40; unknown: policies"))
}
