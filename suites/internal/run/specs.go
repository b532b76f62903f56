package run

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// verdictSpec is the text of the last spec, and verdictLabel its label.
const verdictSpec, verdictLabel = "has a passing verdict", "vaultproof-verdict"

// container is the text and the label of the outermost container.
const container = "vaultproof"

// suiteDescription returns the description of the suite that [Test] starts.
func suiteDescription(profile string) string { return "vaultproof, profile " + profile }

// Specs adds the registered checks to the caller's Ginkgo suite. Call it at the top level, or in a container that is
// not Ordered. It calls options once, before the first check, so options can use the results of BeforeSuite.
//
// A last spec writes the report and fails unless the verdict passes, even if a filter, an interrupt or a timeout
// skips it. Loggers and signals are left to the caller. Ginkgo's seed determines the order of the checks.
func Specs(options func() (conformance.Options, Clients)) bool {
	return (&suite{options: options, limit: goTest{}, setUp: (*runner).setUp}).describe()
}

// spec is a check with the attributes that Ginkgo's filters match, including those of its containers.
type spec struct {
	registered
	text      string
	labels    []string
	locations []types.CodeLocation
}

// describe builds the tree. An area has several containers, because its checks run in different phases.
func (u *suite) describe() bool {
	// After an interrupt, Ginkgo abandons a node when its grace period ends.
	grace := ginkgo.GracePeriod(reserve)
	return ginkgo.Describe(container, ginkgo.Label(container), ginkgo.Ordered, ginkgo.ContinueOnFailure, ginkgo.Serial, func() {
		profiles, err := Profiles()
		if err != nil {
			panic(err)
		}
		u.specs = nil // PreviewSpecs builds the tree too
		ginkgo.BeforeAll(u.start, grace)
		for _, c := range inRunOrder(ginkgo.GinkgoRandomSeed()) {
			ginkgo.Describe(c.Check.Area, func() {
				text := specText(c)
				labels := specLabels(c, profiles)
				ginkgo.It(text, labels, c.Location, grace, func(ctx ginkgo.SpecContext) { u.runSpec(ctx, c) })
				parents := ginkgo.CurrentTreeConstructionNodeReport()
				u.specs = append(u.specs, spec{
					c, u.description + " " + parents.FullText() + " " + text,
					append(parents.Labels(), labels...), append(parents.ContainerHierarchyLocations, c.Location),
				})
			})
		}
		ginkgo.It(verdictSpec, ginkgo.Label(verdictLabel), grace, func(ginkgo.SpecContext) { u.requireVerdict() })
		// Not AfterAll: with ContinueOnFailure, Ginkgo omits that after --fail-fast and timeouts, and ignores its
		// failure if the last spec was skipped.
		ginkgo.ReportAfterEach(u.afterSpec, ginkgo.NodeTimeout(longestRun), grace)
	})
}

func specText(c registered) string { return c.Check.ID + " " + c.Check.Assertion }

// specLabels returns the labels of the check's spec.
func specLabels(c registered, profiles map[string][]string) ginkgo.Labels {
	labels := ginkgo.Labels{c.Check.ID, c.Check.Area, string(c.Check.Level), c.Kind}
	for _, name := range slices.Sorted(maps.Keys(profiles)) {
		if ids, _ := match(profiles[name], []conformance.Check{c.Check}); len(ids) > 0 {
			labels = append(labels, "profile:"+name)
		}
	}
	return labels
}

// inRunOrder returns the checks by phase. Those that run alone are shuffled as Ginkgo shuffles top-level specs.
func inRunOrder(seed int64) (checks []registered) {
	sorted := slices.SortedStableFunc(slices.Values(registry.Checks), func(a, b registered) int {
		return cmp.Compare(a.Location.FileName, b.Location.FileName)
	})
	for _, i := range rand.New(rand.NewSource(seed)).Perm(len(sorted)) {
		checks = append(checks, sorted[i])
	}
	slices.SortStableFunc(checks, func(a, b registered) int {
		if phase := priority(b) - priority(a); phase != 0 || exclusive(a) {
			return phase
		}
		return cmp.Or(cmp.Compare(a.Check.Area, b.Check.Area), cmp.Compare(a.Check.ID, b.Check.ID))
	})
	return checks
}

// SelectedByFilters returns the IDs of [Selected] that Ginkgo's filter flags leave to [Test]. It does not contact a
// cluster.
func SelectedByFilters(o conformance.Options) ([]string, error) {
	pl, _, err := readOptions(o)
	if err != nil {
		return nil, err
	}
	return pl.leftByFilters()
}

func (pl *planner) leftByFilters() ([]string, error) {
	included, filterErr := specFilter()
	profiles, profilesErr := Profiles()
	if err := cmp.Or(filterErr, profilesErr); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(pl.selection()), func(id string) bool {
		c := lookup(id)
		text := strings.Join([]string{suiteDescription(pl.opts.Profile), container, c.Check.Area, specText(c)}, " ")
		return !included(spec{c, text, append(specLabels(c, profiles), container), []types.CodeLocation{c.Location}})
	}), nil
}

// specFilter predicts whether Ginkgo will run a spec. Concurrent checks start before Ginkgo reaches their specs.
func specFilter() (func(spec) bool, error) {
	config, _ := ginkgo.GinkgoConfiguration()
	focus, focusErr := regexp.Compile(strings.Join(config.FocusStrings, "|"))
	skip, skipErr := regexp.Compile(strings.Join(config.SkipStrings, "|"))
	focusFiles, focusFilesErr := types.ParseFileFilters(config.FocusFiles)
	skipFiles, skipFilesErr := types.ParseFileFilters(config.SkipFiles)
	labeled, labelErr := types.ParseLabelFilter(config.LabelFilter)
	if err := errors.Join(focusErr, skipErr, focusFilesErr, skipFilesErr, labelErr); err != nil {
		return nil, fmt.Errorf("parsing Ginkgo's filter flags: %w", err)
	}
	return func(s spec) bool {
		return labeled(s.labels) && focus.MatchString(s.text) && (skip.String() == "" || !skip.MatchString(s.text)) &&
			(len(focusFiles) == 0 || focusFiles.Matches(s.locations)) && !skipFiles.Matches(s.locations)
	}, nil
}

// lockedBuffer collects Ginkgo's output. After a signal, Ginkgo writes to it while the last spec collects the bundle.
type lockedBuffer struct {
	mu   sync.Mutex
	text []byte
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text = append(b.text, p...)
	return len(p), nil
}

// Bytes returns a copy of the output.
func (b *lockedBuffer) Bytes() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.text)
}

// stepLog holds the steps of a check until Ginkgo reaches its spec.
type stepLog struct {
	mu      sync.Mutex
	pending []string
	emit    func(step string) // nil unless the spec is running
}

// add emits a step, or keeps it until the spec runs. l is nil outside of Ginkgo.
func (l *stepLog) add(step string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.emit != nil {
		l.emit(step)
	} else {
		l.pending = append(l.pending, step)
	}
}

// follow passes the pending steps to emit, and then each new one until stop is called.
func (l *stepLog) follow(emit func(string)) (stop func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, step := range l.pending {
		emit(step)
	}
	l.pending = nil
	l.emit = emit
	return func() { l.follow(func(string) {}) }
}

// specResult is the report entry of a spec. Ginkgo has no inconclusive state, and measures only how long the spec of a
// concurrent check waited.
type specResult struct {
	Outcome      string             `json:"outcome"`
	Seconds      float64            `json:"seconds"`
	Measurements map[string]float64 `json:"measurements,omitempty"`
}

// reportToGinkgo ends the current spec with the result of its check. A failure that the verdict may tolerate must not
// fail a user's suite, so it skips the spec.
func (rn *runner) reportToGinkgo(id string) {
	result, ended := rn.results.result(id)
	if !ended {
		ginkgo.Skip("not started: the run was interrupted")
	}
	finite := maps.Clone(result.Measurements)
	maps.DeleteFunc(finite, func(_ string, v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) })
	ginkgo.AddReportEntry("vaultproof", specResult{result.Outcome(), result.Seconds, finite}, ginkgo.ReportEntryVisibilityNever)
	if result.Status == report.Passed {
		return
	}
	switch reason := rn.results.secrets.printable(result.Reason); {
	case result.Status != report.Failed, result.BlockedBy != "" && rn.results.accepts(report.Check{ID: result.BlockedBy}):
		ginkgo.Skip(result.Outcome() + ": " + reason)
	case rn.results.accepts(result):
		ginkgo.Skip("accepted: " + reason)
	case result.Level == report.Should && !slices.Contains(rn.plan.required, id) && !rn.plan.partial():
		ginkgo.Skip("warning: " + reason)
	default:
		ginkgo.Fail(reason + "\nsource: " + result.Source)
	}
}
