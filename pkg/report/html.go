package report

import (
	"bytes"
	"embed"
	"fmt"
	"html/template"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

//go:embed page
var pageFiles embed.FS

// page is the template's data. All text is prepared here, so that the template only lays it out.
type page struct {
	Report *Report
	// Title is the verdict, and Headline and Lead explain it.
	Title, Headline, Lead string
	WritesVerified        bool
	heading
	explanation
	Fixes  []FixFile
	Tally  tally
	Tiles  []tile
	Facts  []fact
	Nodes  string
	Images []fact
	// Found and Unseen describe a Vault that vaultproof did not install.
	Found, Unseen []fact
	Traits        []Trait
	Expiries      []expiryRow
	Guide         []guideSection
	Areas         []areaView
	Faults        []trialsView
	Trials        int // total
	Baseline      *baselineView
	Chart         *chart
	// Jumps are the faults for a selection list, if there are too many for one button each.
	Jumps []Trials
	// Pictures are the files in the page's directory that visualize a linearizability violation.
	Pictures []string
}

// heading states where and when a run took place.
type heading struct{ Where, Started, Duration string }

func headingOf(r *Report) heading {
	return heading{
		Where:    r.Target.where(),
		Started:  r.Started.UTC().Format("2 January 2006, 15:04 UTC"),
		Duration: span(r.Ended.Sub(r.Started).Seconds() * 1000),
	}
}

// upgradePage is the data of the template for an upgrade.
type upgradePage struct {
	upgradeView
	heading
	Images []fact
}

type fact struct{ Name, Value string }

func withValues(all []fact) []fact { return without(all, func(f fact) bool { return f.Value == "" }) }

// facts returns the entries of a map, sorted by name.
func facts(of map[string]string) []fact {
	var all []fact
	for _, name := range slices.Sorted(maps.Keys(of)) {
		all = append(all, fact{Label(name), of[name]})
	}
	return all
}

type areaView struct {
	Name   string
	Tally  tally
	Checks []checkView
}

type checkView struct {
	Check
	Mark         string // the status as a symbol, so that it does not depend on color alone
	Class        string // CSS class
	Outcome      string
	Accepted     string // owner, last day and reason of the acceptance
	Took         string
	Measurements []fact
	Single       []fact // measurements of single trials, of which there may be hundreds
}

// writeHTML renders the page, which is self-contained.
func writeHTML(b *bytes.Buffer, r *Report, events []timeline.Event) error {
	if r.Upgrade != nil {
		return render(b, "upgrade.gohtml", upgradePage{upgradeViewOf(r), headingOf(r), facts(r.Target.Images)})
	}
	return render(b, "page.gohtml", pageOf(r, events))
}

// render executes a template of the directory page. Its functions style and script embed other files from there.
func render[T any](b *bytes.Buffer, name string, data T) error {
	parsed, err := template.New(name).Funcs(template.FuncMap{
		"count": english.Count, "prose": prose, "style": asset[template.CSS], "script": asset[template.JS],
		// The page has six colors for pods, and reuses them for more pods.
		"colour": func(pod int) int { return pod % 6 },
	}).ParseFS(pageFiles, "page/"+name)
	if err != nil {
		return fmt.Errorf("parsing the page's template: %w", err)
	}
	return parsed.Execute(b, data)
}

var codeSpan = regexp.MustCompile("`([^`\n]+)`")

// prose escapes text, and shows its code spans as code.
func prose(text string) template.HTML {
	return template.HTML(codeSpan.ReplaceAllString(template.HTMLEscapeString(text), "<code>$1</code>"))
}

func asset[T template.CSS | template.JS](name string) (T, error) {
	text, err := pageFiles.ReadFile("page/" + name)
	return T(text), err
}

func pageOf(r *Report, events []timeline.Event) page {
	p := page{
		Report: r, Title: r.withAccepted(r.Verdict.form().title), Headline: r.headline(), WritesVerified: r.writesVerified(),
		Tally:    r.tallyOf(r.counted()),
		Fixes:    FixFiles(r.FixValues, r.FixObjects),
		Chart:    chartOf(r, events),
		Facts:    factsOf(r),
		Nodes:    nodesOf(r.Target.Nodes),
		Faults:   problemsFirst(trialViews(r.Faults), r.Checks),
		Trials:   len(r.Faults),
		Expiries: expiryRows(r),
		Guide:    guideOf(r),
		Baseline: baselineViewOf(r.Baseline),
		Pictures: pictures(r.dir),
		heading:  headingOf(r),
	}
	if len(r.Faults) > maxJumps {
		p.Jumps = TrialsOf(r.Faults)
	}
	p.explanation = explain(r)
	p.Lead = leadOf(r, p.Tally)
	if len(r.Faults) > 0 {
		p.Tiles = tilesOf(r, p.Chart)
	}
	p.Images, p.Found, p.Unseen, p.Traits = facts(r.Target.Images), facts(r.Target.Found), facts(r.Target.Unseen), r.Target.Traits
	for _, checks := range byArea(r.counted()) {
		a := areaView{Name: areaTitle(checks[0].Area), Tally: r.tallyOf(checks)}
		for _, c := range checks {
			view := checkViewOf(c)
			view.Outcome = r.outcomeOf(view.Check)
			if acceptance, ok := r.accepted(c); ok {
				view.Accepted = acceptance.String()
			}
			a.Checks = append(a.Checks, view)
		}
		p.Areas = append(p.Areas, a)
	}
	return p
}

// maxJumps is how many faults get a button each.
const maxJumps = 8

// picturePattern matches the files that visualize a violation.
const picturePattern = "violation*.html"

// pictures returns the names of the violation files in the run's directory.
func pictures(dir string) []string {
	if dir == "" {
		return nil
	}
	paths, _ := filepath.Glob(filepath.Join(dir, picturePattern)) // the pattern is valid
	return textsOf(paths, filepath.Base)
}

// leadOf is the one sentence under the verdict.
func leadOf(r *Report, t tally) string {
	s := fmt.Sprintf("Profile %s: %d of %s passed", r.Profile, t.Passed, english.Count(t.All, "check"))
	s = strings.Join(nonEmpty(s, t.others()), ", ")
	switch r.Verdict {
	case Certified:
		if n := len(r.Faults); n > 0 {
			s += ". " + english.CountOf(n, "fault was", "faults were") + " injected and confirmed"
			if r.writesVerified() {
				s += ", and no acknowledged write was lost"
			}
		}
		return s + "."
	case NotCertified:
		return s + "."
	case VerdictPassed:
		return "The checks that ran passed, but the profile requires others too."
	case Infrastructure:
		return "A problem with the cluster, the configuration or vaultproof itself prevented a verdict on Vault."
	}
	if r.Interrupted != "" {
		return "The run stopped early, so it may have missed findings."
	}
	return "No finding prevents certification, but the evidence is incomplete."
}

func factsOf(r *Report) []fact {
	var size, mounts, machine string
	if s := r.Target.Size; s != nil {
		size, mounts = s.String(), s.mountTypes()
	}
	if c := r.Capacity; c != nil {
		machine = fmt.Sprintf("CPU contention %.1f× before the first fault; load of %.0f requests per second",
			c.Contention, c.Rate)
	}
	return withValues([]fact{
		{"Cluster", r.Target.Cluster}, {"Vault", r.Target.vault()}, {"Size", size}, {"Mounts", mounts},
		{"Kubernetes", r.Target.KubernetesVersion}, {"Namespace", r.Target.Namespace},
		{"Profile", r.Profile}, {"Seed", fmt.Sprint(r.Seed)}, {"Machine", machine}, {"Run", r.RunID},
		{"Time", r.Started.UTC().Format(time.TimeOnly) + " – " + r.Ended.UTC().Format(time.TimeOnly) + " UTC"},
	})
}

// nodesOf lists the nodes, one per line.
func nodesOf(nodes []Node) string {
	line := func(n Node) string { return n.Name + " (" + strings.Join(nonEmpty(n.Role, n.Zone), ", ") + ")" }
	return strings.Join(textsOf(nodes, line), "\n")
}

// areaTitle is an area's name as a heading.
func areaTitle(area string) string {
	if area == "tls" || area == "" {
		return strings.ToUpper(area)
	}
	return strings.ToUpper(area[:1]) + area[1:]
}

func checkViewOf(c Check) checkView {
	c.Status = c.Status.known()
	v := checkView{Check: c, Mark: markOf(c), Class: string(c.Status)}
	if c.blocked() {
		v.Class = string(Skipped)
	}
	if c.Seconds > 0 {
		v.Took = span(c.Seconds * 1000)
	}
	if c.BudgetMS > 0 {
		v.Measurements = []fact{{"budget", span(c.BudgetMS) + c.suffix()}}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Measurements)) {
		m := measured(name, c.Measurements[name])
		if trialName.MatchString(name) {
			v.Single = append(v.Single, m)
		} else {
			v.Measurements = append(v.Measurements, m)
		}
	}
	return v
}

// trialName matches the names of per-trial measurements.
var trialName = regexp.MustCompile(`^trial[0-9]+_`)

var marks = map[Status]string{Passed: "✓", Failed: "✕", Skipped: "–", Inconclusive: "?"}

// known treats an unknown status as Inconclusive.
func (s Status) known() Status {
	if marks[s] == "" {
		return Inconclusive
	}
	return s
}

// markOf returns the symbol for a check's result.
func markOf(c Check) string {
	if !c.applicable() {
		return "·"
	}
	if c.blocked() {
		return marks[Skipped]
	}
	return marks[c.Status.known()]
}
