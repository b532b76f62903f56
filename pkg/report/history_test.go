package report

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"golang.org/x/net/html"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// sampleNight returns a run in which all checks passed and all promises held, with three trials of each fault.
func sampleNight(night int) *Report {
	r := sampleReport()
	r.Started = sampleStart.AddDate(0, 0, night)
	r.RunID = r.Started.Format("20060102t150405-7f3a")
	for i := range r.Checks {
		r.Checks[i].Status, r.Checks[i].Title = Passed, r.Checks[i].Assertion
	}
	for _, name := range []PromiseName{Routing, Reunseal, Custody, Writes} {
		r.Promises = append(r.Promises, Promise{Name: name, Status: Held, Text: "the record shows it"})
	}
	random := rand.New(rand.NewPCG(uint64(night), 81))
	r.Faults = slices.Repeat(r.Faults, 3)
	for i := range r.Faults {
		r.Faults[i].OutageMS = r.Faults[i].BudgetMS * (0.3 + 0.3*random.Float64())
	}
	return r
}

func setStatus(r *Report, id string, status Status, reason string) {
	i := slices.IndexFunc(r.Checks, func(c Check) bool { return c.ID == id })
	r.Checks[i].Status, r.Checks[i].Reason = status, reason
}

func storeFile(t testing.TB, path string, text []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// storeRuns writes only the report.json of each run.
func storeRuns(t testing.TB, dir string, runs ...*Report) {
	t.Helper()
	for _, r := range runs {
		Judge(r, nil)
		text, err := json.MarshalIndent(r, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		storeFile(t, filepath.Join(dir, r.RunID, JSONFile), text)
	}
}

func historyIn(t *testing.T, dir string) *html.Node {
	t.Helper()
	if err := WriteHistory(dir); err != nil {
		t.Fatal(err)
	}
	doc, err := html.Parse(bytes.NewReader(content(t, dir, HistoryFile)))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

// gridOf returns each row of results as its heading and its symbols, with "_" for an empty cell.
func gridOf(doc *html.Node) (rows []string) {
	for _, body := range elements(doc, "tbody") {
		for _, row := range elements(body, "tr") {
			if attribute(body.Parent, "class") != "grid" {
				continue
			}
			head := elements(row, "th")[0]
			line := text(head)
			if spans := elements(head, "span"); len(spans) > 0 {
				line = text(elements(head, "b")[0]) + " " + text(spans[0])
			}
			line += " "
			for _, cell := range elements(row, "td") {
				line += cmp.Or(text(cell), "_")
			}
			rows = append(rows, line)
		}
	}
	return rows
}

func eventfulNights() (runs []*Report) {
	for night := range 7 {
		runs = append(runs, sampleNight(night))
	}
	runs[0].Promises = nil // an earlier release
	setStatus(runs[1], "ISO-02", Inconclusive, "no fourth replica")
	setStatus(runs[4], "ISO-02", Inconclusive, "no fourth replica")
	runs[2].Broken, runs[2].Target, runs[2].Faults, runs[2].Promises = "no Vault found", Target{}, nil, nil
	for _, c := range runs[2].Checks {
		setStatus(runs[2], c.ID, Skipped, "did not run")
	}
	for _, r := range runs[3:] {
		r.Target.VaultVersion = "2.0.1"
	}
	latest := runs[6]
	latest.Target.KubernetesVersion, latest.Faults[0].OutageMS = "v1.38.0", 2500
	latest.Promises[0].Status = Violated
	latest.Trend = &Trend{Slowdowns: []Slowdown{{Faults: 3, Percent: 48, Runs: 2, ReferenceRuns: 4}}}
	setStatus(latest, "ACT-03", Failed, "Service vault publishes addresses that are not ready")
	return runs
}

func TestHistoryShowsWhatChanged(t *testing.T) {
	dir := t.TempDir()
	if *sampleDir != "" {
		dir = filepath.Join(*sampleDir, "history")
	}
	runs := eventfulNights()
	storeRuns(t, dir, runs...)
	storeFile(t, filepath.Join(dir, runs[6].RunID, HTMLFile), nil)
	doc := historyIn(t, dir)
	want := []string{
		"verdict ✓??✓?✓✕", "routing _✓_✓✓✓✕", "re-unseal _✓_✓✓✓✓", "custody _✓_✓✓✓✓", "writes _✓_✓✓✓✓",
		"ACT-03 changed ✓✓–✓✓✓✕", "ISO-02 flaps ✓?–✓?✓✓",
	}
	if got := gridOf(doc); !slices.Equal(got, want) {
		t.Errorf("got the rows %q, want %q", got, want)
	}
	body := text(elements(doc, "main")[0])
	for _, want := range []string{
		"Not certified", "Changed ACT-03 passed → failed: Service vault publishes addresses that are not ready",
		"26 Nov 2026: Vault 1.21.1 → 2.0.1", "29 Nov 2026: Kubernetes v1.37.2 → v1.38.0",
		"The outages of 3 faults together are 48 % longer in the last 2 runs than in 4 earlier runs.",
		"pod-delete (budget 1.50 s)", "longest 2.50 s",
	} {
		if !strings.Contains(body, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	links := textsOf(elements(doc, "a"), func(n *html.Node) string { return attribute(n, "href") })
	if want := []string{"#series-0", "./" + runs[6].RunID + "/report.html"}; !slices.Equal(slices.Compact(links), want) {
		t.Errorf("got the links %q, want %q", links, want)
	}
}

func TestPlotPlacesOutagesAgainstTheBudget(t *testing.T) {
	run := func(faults ...Fault) *Report {
		for i := range faults {
			faults[i].Check, faults[i].Witness = "RES-01", "another uid"
		}
		return &Report{Faults: faults}
	}
	got := outagePlots([]*Report{
		run(Fault{OutageMS: 1000, BudgetMS: 2000}, Fault{Standby: true}, Fault{Kind: "harmless"}),
		run(Fault{OutageMS: 4000, BudgetMS: 3000}, Fault{OutageMS: 4000, BudgetMS: 3000, Unjudged: "overloaded"}),
	})
	want := outagePlot{
		Check: "RES-01", Latest: "median 4 s, longest 4 s", BudgetNote: " (budget 3 s)", Top: "4 s",
		Median: "M25 75.0L75 0.0", Budget: "M0 50.0L50 50.0M50 25.0L100 25.0",
		Within: "M25 75.0h0", Over: "M75 0.0h0", Unreliable: "M75 0.0h0",
	}
	if !slices.Equal(got, []outagePlot{want}) {
		t.Errorf("got %+v, want only %+v", got, want)
	}
}

func TestHistoryShowsWhatAPassVerified(t *testing.T) {
	dir := t.TempDir()
	runs := []*Report{sampleNight(0), sampleNight(1)}
	setStatus(runs[0], "ACT-03", Failed, "Service vault publishes addresses that are not ready")
	i := slices.IndexFunc(runs[1].Checks, func(c Check) bool { return c.ID == "ACT-03" })
	runs[1].Checks[i].Verified = "the Services are correct, apart from the warnings"
	storeRuns(t, dir, runs...)
	body := text(elements(historyIn(t, dir), "main")[0])
	if want := "failed → passed: the Services are correct, apart from the warnings"; !strings.Contains(body, want) {
		t.Errorf("the page lacks %q", want)
	}
}

func TestHistorySeparatesVaultsAndProfiles(t *testing.T) {
	dir := t.TempDir()
	runs := []*Report{sampleNight(0), sampleNight(1), sampleNight(2), sampleNight(3)}
	runs[1].Profile, runs[2].Target.Namespace = "quick", "other"
	setStatus(runs[2], "ACT-03", Failed, "another Vault")
	storeRuns(t, dir, runs...)
	doc := historyIn(t, dir)
	got := slices.DeleteFunc(gridOf(doc), func(row string) bool { return !strings.Contains(row, "verdict") })
	if want := []string{"verdict ✓✓", "verdict ✕", "verdict ✓"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHistoryLinksAndPlotsEveryDrill(t *testing.T) {
	g, dir := gomega.NewWithT(t), t.TempDir()
	if *sampleDir != "" {
		dir = filepath.Join(*sampleDir, "drills")
	}
	var links []string
	for night, drill := range []*Drill{
		{Taken: sampleStart, AgeMS: 3_600_000, RecoveryMS: 10_000}, {}, {Taken: sampleStart, AgeMS: 7_200_000, RecoveryMS: 40_000}, nil,
	} {
		r := sampleNight(night)
		r.Profile, r.Faults, r.Promises, r.Upgrade, r.Drill = drillProfile, nil, nil, &Upgrade{}, drill
		switch night {
		case 1:
			setStatus(r, "ACT-03", Failed, "the backup is truncated")
		case 3:
			r.Profile = "upgrade gate from 2.0.1 to 2.0.4"
		}
		Judge(r, nil)
		g.Expect(WriteUpgrade(dir, r, "")).To(gomega.Succeed())
		links = append(links, "./"+r.RunID+"/"+HTMLFile)
	}
	doc, err := html.Parse(bytes.NewReader(content(t, dir, HistoryFile)))
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(textsOf(elements(doc, "a"), func(n *html.Node) string { return attribute(n, "href") })).To(gomega.ContainElements(links))
	g.Expect(gridOf(doc)).To(gomega.Equal([]string{"verdict ✓", "verdict ✓✕✓", "ACT-03 changed ✓✕✓"}))
	g.Expect(textsOf(elements(doc, "figcaption"), text)).To(gomega.Equal([]string{"Recovery time latest: 40 s", "Backup age latest: 2 h 0 min"}))
	g.Expect(textsOf(elements(doc, "path"), func(n *html.Node) string { return attribute(n, "d") })).To(
		gomega.Equal([]string{"M16.7 75.0h0M83.3 0.0h0", "M16.7 50.0h0M83.3 0.0h0"}))
}

func TestHistoryNamesAndSkipsDamagedReports(t *testing.T) {
	dir := t.TempDir()
	good := sampleNight(0)
	storeRuns(t, dir, good)
	damaged := map[string]string{
		"truncated": string(content(t, filepath.Join(dir, good.RunID), JSONFile)[:200]), "empty": "",
		"newer": `{"schema": "vaultproof.report/v9"}`, "hollow": `{"schema": "vaultproof.report/v1"}`,
	}
	for name, text := range damaged {
		storeFile(t, filepath.Join(dir, name, JSONFile), []byte(text))
	}
	storeFile(t, filepath.Join(dir, "killed", timeline.File), nil)
	storeFile(t, filepath.Join(dir, "mine", "notes.txt"), nil)
	if err := Link(dir, good.RunID); err != nil {
		t.Fatal(err)
	}
	doc := historyIn(t, dir)
	named := textsOf(elements(doc, "li"), func(n *html.Node) string { return text(elements(n, "b")[0]) })
	if want := []string{"truncated", "newer", "killed", "hollow", "empty"}; !slices.Equal(named, want) {
		t.Errorf("the page names %q, want %q", named, want)
	}
	if got := gridOf(doc)[0]; got != "verdict ✓" {
		t.Errorf("got the row %q, want one certified run", got)
	}
}

func TestHistoryKeepsUsersTextAsText(t *testing.T) {
	evil := `</style></svg><script id="evil">alert(1)</script><img src=x onerror=alert(1)>"' onclick="x`
	const token = "hvs.CAESIJlWh0123456789abcdefghij"
	dir, runs := t.TempDir(), eventfulNights()
	for i, r := range runs {
		r.Profile, r.Target.Cluster, r.Target.Context, r.Target.Namespace = evil, evil, evil, evil
		r.Target.VaultVersion, r.Target.KubernetesVersion = fmt.Sprint(evil, i), fmt.Sprint(evil, i)
		r.Checks[0] = Check{ID: evil, Title: evil, Status: []Status{Status(evil), Failed}[i%2], Reason: evil + " " + token}
		r.Promises = []Promise{{Name: Routing, Status: PromiseStatus(evil), Text: evil}}
		r.Faults = []Fault{{Check: evil, Kind: evil, OutageMS: 1}}
		r.Trend = &Trend{Slowdowns: []Slowdown{{Check: evil, Kind: evil}}}
	}
	runs[6].RunID = `javascript:alert(1)#"<img>`
	storeRuns(t, dir, runs...)
	storeFile(t, filepath.Join(dir, runs[6].RunID, HTMLFile), nil)
	storeFile(t, filepath.Join(dir, "<img src=x>", JSONFile), []byte(`{"schema": "<img src=x>"}`))
	doc := historyIn(t, dir)
	if scripts := len(elements(doc, "script")); scripts != 1 {
		t.Errorf("the page has %d scripts, want its own", scripts)
	}
	for _, n := range elements(doc, "") {
		if n.Data == "img" || attribute(n, "onerror")+attribute(n, "onclick")+attribute(n, "src") != "" {
			t.Errorf("text became a <%s> with %v", n.Data, n.Attr)
		}
		href := attribute(n, "href")
		if href != "" && href != "#skipped" && href != "#series-0" && href != "./javascript:alert%281%29%23%22%3Cimg%3E/report.html" {
			t.Errorf("the page links to %q", href)
		}
	}
	if got := text(elements(doc, "figcaption")[0]); !strings.HasPrefix(got, evil+" "+evil) {
		t.Errorf("the fault's name became %q", got)
	}
	if bytes.Contains(content(t, dir, HistoryFile), []byte(token)) {
		t.Error("the page contains a token")
	}
}

func TestHistoryChangesOnlyItsOwnPage(t *testing.T) {
	dir, r := t.TempDir(), sampleNight(0)
	storeRuns(t, dir, r)
	historyIn(t, dir)
	historyIn(t, dir)
	if err := os.RemoveAll(filepath.Join(dir, r.RunID)); err != nil {
		t.Fatal(err)
	}
	if err := WriteHistory(dir); err != nil || exists(filepath.Join(dir, HistoryFile)) {
		t.Errorf("without runs, the page was not removed (%v)", err)
	}
	storeFile(t, filepath.Join(dir, HistoryFile), []byte("mine"))
	if err := WriteHistory(dir); err != nil {
		t.Errorf("without runs: %v", err)
	}
	storeRuns(t, dir, r)
	if err := WriteHistory(dir); err == nil || !strings.Contains(err.Error(), "move it") {
		t.Errorf("got the error %v, want one about the user's file", err)
	}
	if got := string(content(t, dir, HistoryFile)); got != "mine" {
		t.Errorf("the user's file now has %d bytes", len(got))
	}
}

func TestHistoryInBrowser(t *testing.T) {
	dir := t.TempDir()
	storeRuns(t, dir, eventfulNights()...)
	historyIn(t, dir)
	out := drawnBy(t, "file://"+filepath.Join(dir, HistoryFile)+"#theme=dark")
	if !bytes.Contains(out, []byte(`<html lang="en" data-theme="dark"`)) {
		t.Error("the page's script did not apply the theme")
	}
}

// BenchmarkHistory builds the page of a year of full runs, each with 150 checks, 72 trials and a complete trend. The goal
// is 5 s.
func BenchmarkHistory(b *testing.B) {
	dir := b.TempDir()
	if *sampleDir != "" {
		dir = filepath.Join(*sampleDir, "year")
	}
	full, _ := longRun(time.Minute, 9, 1)
	for night := range 365 {
		r := sampleNight(night)
		random := rand.New(rand.NewPCG(uint64(night), 365))
		r.Target.VaultVersion, r.Faults, r.Trend = fmt.Sprint("2.0.", night/100), slices.Clone(full.Faults), &Trend{}
		for i := range r.Faults {
			r.Faults[i].OutageMS *= 0.8 + 0.4*random.Float64()
		}
		r.Trend.Faults = slices.Repeat([]FaultOutages{{RunsMS: slices.Repeat([][]float64{{2310, 2654, 3105}}, 25)}}, 20)
		for i := len(r.Checks); i < 150; i++ {
			c := r.Checks[i%10]
			c.ID, c.Reason = fmt.Sprint("OPS-", 100+i), strings.Repeat("The check observed this. ", 20)
			if random.IntN(1000) == 0 {
				c.Status = Failed
			}
			r.Checks = append(r.Checks, c)
		}
		storeRuns(b, dir, r)
	}
	for b.Loop() {
		if err := WriteHistory(dir); err != nil {
			b.Fatal(err)
		}
	}
	page, err := os.Stat(filepath.Join(dir, HistoryFile))
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(page.Size()), "page-bytes")
}
