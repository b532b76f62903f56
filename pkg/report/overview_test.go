package report

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// runOn returns a passing run of a night. An empty node leaves the report without nodes.
func runOn(night int, cluster, context, node string) *Report {
	r := sampleNight(night)
	r.Target.Cluster, r.Target.Context, r.Target.Namespace, r.Target.Nodes = cluster, context, "vault", nil
	if node != "" {
		r.Target.Nodes = []Node{{Name: node}}
	}
	r.Profile, r.RunID = "failover", r.RunID+node
	Judge(r, nil)
	return r
}

func TestOneRowForEachVault(t *testing.T) {
	const inPod = "https://10.96.0.1:443"
	in := func(folder string, r *Report) *Report {
		r.dir = filepath.Join(folder, r.RunID)
		return r
	}
	manifests := runOn(1, "", "", "")
	manifests.Target.Namespace, manifests.Upgrade = "", &Upgrade{}
	lostDrill := runOn(1, "", "prod", "")
	lostDrill.Profile, lostDrill.Upgrade = drillProfile, &Upgrade{}
	for name, c := range map[string]struct {
		runs []*Report
		want []string
	}{
		"an older report":             {[]*Report{runOn(0, "a", "", "n"), runOn(1, "a", "prod", "n")}, []string{"prod / vault"}},
		"two users":                   {[]*Report{runOn(0, "a", "audit", "n"), runOn(1, "a", "prod", "n")}, []string{"prod / vault"}},
		"replaced nodes":              {[]*Report{runOn(0, "a", "", "n"), runOn(1, "a", "", "m")}, []string{"a / vault"}},
		"no nodes":                    {[]*Report{runOn(0, "a", "prod", "n"), runOn(1, "a", "", "")}, []string{"prod / vault"}},
		"manifests":                   {[]*Report{runOn(0, "a", "", "n"), manifests}, []string{"a / vault", "unknown cluster"}},
		"a drill that found no Vault": {[]*Report{runOn(0, "a", "prod", "n"), lostDrill}, []string{"prod / vault"}},
		"one context name": {
			[]*Report{runOn(0, "a", "default", "n"), runOn(1, "b", "default", "n")}, []string{"default / vault", "default / vault"},
		},
		"one address, two contexts": {[]*Report{runOn(0, inPod, "a", "n"), runOn(1, inPod, "b", "m")}, []string{"a / vault", "b / vault"}},
		"one address, two folders": {
			[]*Report{in("a", runOn(0, inPod, "", "n")), in("b", runOn(1, inPod, "", "m")), in("b", runOn(2, inPod, "", ""))},
			[]string{inPod + " / vault", inPod + " / vault"},
		},
		"one address at the same time": {
			[]*Report{runOn(0, inPod, "", "n"), runOn(1, inPod, "", "m"), runOn(2, inPod, "", "n")},
			[]string{inPod + " / vault", inPod + " / vault"},
		},
	} {
		rows := historyOf(".", c.runs, nil, sampleStart).Vaults
		NewWithT(t).Expect(textsOf(rows, func(row vaultRow) string { return row.Name })).To(ConsistOf(c.want), name)
	}
}

func TestAGameDayDoesNotHideAFailedRun(t *testing.T) {
	failed, gameDay := runOn(0, "a", "", "n"), runOn(1, "a", "", "n")
	failed.Verdict = NotCertified
	gameDay.Verdict, gameDay.Chosen = VerdictPassed, []string{"RES-13"}
	NewWithT(t).Expect(vaultRowOf(".", vaultRuns{failed, gameDay}, gameDay.Started).Status).To(Equal(Failed))
}

func TestAVaultWhoseRunsStoppedIsNotGreen(t *testing.T) {
	for _, c := range []struct {
		nights []int
		today  int
		want   Status
	}{
		{[]int{0, 1, 2}, 3, Passed}, {[]int{0, 1, 2}, 5, Inconclusive}, {[]int{0, 7, 14}, 21, Passed},
		{[]int{0, 7, 14}, 25, Inconclusive}, {[]int{0}, 7, Passed}, {[]int{0}, 9, Inconclusive},
	} {
		var runs vaultRuns
		for _, night := range c.nights {
			runs = append(runs, runOn(night, "a", "", "n"))
		}
		NewWithT(t).Expect(vaultRowOf(".", runs, sampleStart.AddDate(0, 0, c.today)).Status).To(Equal(c.want), "%+v", c)
	}
}

// storeFleet stores 14 runs for each Vault, in the folders of five teams. The last night was yesterday.
func storeFleet(t testing.TB, dir string, vaults int) {
	for vault := range vaults {
		for night := range 14 {
			r := runOn(night, fmt.Sprint("https://10.0.0.", vault), fmt.Sprint("gke_shop_europe-west1_prod-", vault), fmt.Sprint("-", vault))
			r.Started = time.Now().AddDate(0, 0, night-14)
			if vault%10 == 3 {
				r.Started = r.Started.AddDate(0, 0, -40)
			}
			r.Ended = r.Started.Add(time.Minute)
			for i := len(r.Checks); i < 130; i++ {
				c := r.Checks[i%10]
				c.ID, c.Reason = fmt.Sprint("OPS-", 100+i), strings.Repeat("The check observed this. ", 20)
				r.Checks = append(r.Checks, c)
			}
			switch {
			case night == 10:
				r.Profile, r.Faults, r.Upgrade = drillProfile, nil, &Upgrade{}
			case night == 11:
				r.Profile, r.Faults, r.Upgrade = "upgrade gate from 2.0.1 to 2.0.4", nil, &Upgrade{}
			case night%2 == 1:
				r.Profile, r.Faults = "audit", nil
			}
			if night == 13 && (vault%10 == 1 || vault%10 == 2) {
				setStatus(r, "ACT-03", Failed, "Service vault publishes addresses that are not ready")
			}
			if vault%10 == 2 {
				until := time.Now().AddDate(0, 0, 9).Format(time.DateOnly)
				r.Accepted = []Acceptance{{Check: "ACT-03", Owner: "platform team", Reason: "planned", Until: until}}
			}
			storeRuns(t, filepath.Join(dir, fmt.Sprint("team-", vault%5)), r)
		}
	}
}

func TestOverviewOfCopiedReports(t *testing.T) {
	dir := t.TempDir()
	storeFleet(t, dir, 4)
	storeRuns(t, filepath.Join(dir, TestsDir), runOn(0, "a", "a Go test", "n"))
	rows := elements(elements(historyIn(t, dir), "tbody")[0], "tr")
	g := NewWithT(t)
	g.Expect(rows).To(HaveLen(4))
	for i, want := range [][]string{
		{"failed", "prod-1 / vault", "in team-1", "Not certified", "24 hours ago", "Certified", "2 days ago", "4 days ago", "GO", "3 days ago"},
		{"inconclusive", "prod-2", "Certified with 1 accepted finding", "ACT-03, platform team"},
		{"inconclusive", "prod-3", "41 days ago"},
		{"passed", "prod-0"},
	} {
		inThisOrder(t, attribute(rows[i], "class")+" "+words(text(rows[i])), want...)
	}
}

func TestOverviewAgesInBrowser(t *testing.T) {
	dir, r := t.TempDir(), runOn(0, "a", "prod", "n")
	r.Started = time.Now().AddDate(0, 0, -20)
	page := historyOf(dir, []*Report{r}, nil, r.Started)
	g := NewWithT(t)
	g.Expect(page.Vaults[0].Status).To(Equal(Passed))
	testutil.Must(t, writeFile(filepath.Join(dir, HistoryFile), func(b *bytes.Buffer) error { return render(b, "history.gohtml", page) }))
	inThisOrder(t, string(drawnBy(t, "file://"+filepath.Join(dir, HistoryFile))), `<tr class="inconclusive">`, ">20 days ago<", `">overdue<`)
}

// BenchmarkHistoryOfFiftyVaults has a goal of 5 s.
func BenchmarkHistoryOfFiftyVaults(b *testing.B) {
	dir := b.TempDir()
	if *sampleDir != "" {
		dir = filepath.Join(*sampleDir, "fleet")
	}
	storeFleet(b, dir, 50)
	for b.Loop() {
		testutil.Must(b, WriteHistory(dir))
	}
}
