package suites

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestPlanStatesTheLargestNumberOfInjections(t *testing.T) {
	for _, c := range []struct {
		checks       string
		trials, want int
	}{
		{"RES-02", 1, 4}, {"RES-02", 6, 6}, {"RES-03", 1, 3}, {"RES-08", 1, 1}, {"RES-11", 5, 1}, {"RES-13", 1, 60},
		{"REH-01", 5, 2}, {"REH-03", 1, 2}, {"BOOT-15", 1, 5}, {"TEN-11", 1, 5}, {"TEN-11", 6, 10}, {"TEN-12", 1, 4},
		{"RES-04 ACT-06", 2, 2}, {"RES-01 RES-08", 1, 5},
	} {
		options := conformance.Options{
			Profile: "certify", KindCluster: "test", Walk: time.Hour, Trials: c.trials, RunChecks: strings.Fields(c.checks),
		}
		plan, _ := planOf(t, options, "the-hardened-stack")
		NewWithT(t).Expect(plan.MaxInjections()).To(Equal(c.want), "%d trials: %+v", c.trials, plan.Disruptions)
	}
}

func TestPlanPrintsTheRepeatsAfterAReelection(t *testing.T) {
	g := NewWithT(t)
	plan, _ := planOf(t, conformance.Options{Profile: "failover", Trials: 1, RunChecks: []string{"RES-02"}}, "external")
	var out strings.Builder
	g.Expect(plan.Print(&out)).To(Succeed())
	g.Expect(out.String()).To(MatchRegexp(`RES-02 +1 +4 +sends SIGKILL`))
	g.Expect(out.String()).To(ContainSubstring("At most 4 injections in total."))
}

func TestChecksThatRepeatUntilATakeoverDeclareIt(t *testing.T) {
	g := NewWithT(t)
	repeats := regexp.MustCompile(`(?s)trial\.(Repeat|Outages)\(.*(failOver\(|failOverToStandby\(|trial\.TookOver)`)
	files, err := filepath.Glob("*/*_[0-9][0-9]_*.go")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(files).NotTo(BeEmpty())
	for _, file := range files {
		source, err := os.ReadFile(file)
		g.Expect(err).NotTo(HaveOccurred())
		if repeats.Match(source) && !strings.Contains(string(source), "UntilTakeover: true") {
			t.Errorf("%s can inject more faults than the plan states: set Injections.UntilTakeover", file)
		}
	}
}
