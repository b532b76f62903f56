package cli

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// filesFa104aa0 contains the report of an interrupted quick run of release fa104aa0. upgrade-rehearse.json is that of
// files86b15dfc, with a placeholder in each field that the release added.
const filesFa104aa0 = "testdata/fa104aa0"

func TestReleasedContextAndUntestedChecks(t *testing.T) {
	g := NewWithT(t)
	r, err := report.Load(filesFa104aa0)
	g.Expect(err).NotTo(HaveOccurred())
	requireFields(t, filesFa104aa0, report.JSONFile, r)
	g.Expect(r.Target.Context).To(Equal("kind-vaultproof"))
	g.Expect(r.Untested).To(ContainElement(HaveField("Checks", ConsistOf("RES-17"))))
}

func TestReleasedReasonsOfTheCoverage(t *testing.T) {
	var released struct{ Coverage report.UpgradeCoverage } // the gate's report has the same field
	NewWithT(t).Expect(json.Unmarshal(readFile(t, filesFa104aa0, "upgrade-rehearse.json"), &released)).To(Succeed())
	coverage := released.Coverage
	NewWithT(t).Expect(coverage.Mounts.Reasons).NotTo(BeEmpty())
	NewWithT(t).Expect(coverage.Roles.Reasons).NotTo(BeEmpty())
}

// unsealer-node.ndjson is the event that the release records for an unsealer on the node that the other run drained.
func TestReleasedUnsealerNodeStillPreventsAPass(t *testing.T) {
	g := NewWithT(t)
	reunseal := func(record []byte) report.PromiseStatus {
		var events []timeline.Event
		g.Expect(timeline.Scan(bytes.NewReader(record), func(e timeline.Event) { events = append(events, e) })).To(Succeed())
		timeline.Sort(events)
		return promisecheck.Promises(events, nil)[1].Status
	}
	run, unsealer := readFile(t, files86b15dfc, timeline.File), readFile(t, filesFa104aa0, "unsealer-node.ndjson")
	g.Expect(reunseal(run)).To(Equal(report.Held))
	g.Expect(reunseal(slices.Concat(unsealer, run))).To(Equal(report.Violated))
}
