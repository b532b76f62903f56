package run

import (
	"slices"
	"sync"
	"time"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/baseline"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
)

// planner decides which checks apply to a Vault, and how they run. It contacts nothing: the inspector supplies the facts.
type planner struct {
	opts          conformance.Options // with the profile's defaults; never modified afterward
	seed          int64
	required      []string
	globs         []string // of the profile
	filters       string   // see selectingFilters
	audit         bool     // the profile is, or includes, auditProfile
	failover      bool     // the profile is, or includes, failoverProfile
	singleTrial   bool     // the profile is, or includes, quickProfile, and the options set no number of trials
	writesImplied bool     // RES-10 is selected only because a fault is
	budgets       budgetSet

	// Ginkgo's filters replace selected while the stop conditions and the monitors read it. After newPlanner, use only
	// selection, selects and setSelection.
	selectedMu sync.Mutex
	selected   []string

	traits          target.Traits
	version         string // of Vault
	onKind          bool   // the cluster is vaultproof's own
	hasPower        bool   // the run can power off nodes
	testVault       bool   // see createdForTesting
	access          access
	lacking         missingCapabilities // known for the profile failover only
	ingressName     string              // empty unless the load uses an ingress
	neededChaosMesh sync.Map            // the IDs of the checks that turned out to need Chaos Mesh
}

// budgetSet holds the budgets of a run, and what they are derived from.
type budgetSet struct {
	current Budgets
	own     Budgets       // from the budgets file
	builtIn Budgets       // before they are extended for this Vault and cluster
	base    Budgets       // builtIn, overridden by own
	longer  []string      // the budgets from the file that exceed the built-in ones
	routing time.Duration // see conformance.Case.RoutingDelay
}

// access describes how a run reaches Vault. The zero value is for a plan without a cluster.
type access struct {
	readOnly, writes bool
	keyStore         bool // the run reads a key store as its own ServiceAccount
	ownNamespace     bool // helper pods run in vaultproof's namespace
	loginProbes      bool // the target file has probes that log in
}

func accessOf(t *target.Target) access {
	return access{
		readOnly: t.ReadsOnly(), writes: !t.ReadsOnly(),
		keyStore: t.KeyStoreConfig().Endpoint != "", ownNamespace: t.HelperNamespace() == "",
		loginProbes: !t.ReadsOnly() && slices.ContainsFunc(t.Probes(), func(p target.FileProbe) bool { return p.Login != nil }),
	}
}

// newPlanner determines which checks the options select, and reads their budgets.
func newPlanner(opts conformance.Options) (*planner, error) {
	if err := checkGameDay(opts); err != nil {
		return nil, err
	}
	checks := conformance.Checks()
	profiles, err := loadProfiles(opts.Profiles, checks)
	if err != nil {
		return nil, err
	}
	opts.Profile = profileOf(opts)
	globs := profiles[opts.Profile]
	singleTrial := opts.Trials == 0 && slices.Contains(globs, quickProfile)
	if singleTrial {
		opts.Trials = 1
	}
	pl := &planner{
		opts: opts, seed: seedOf(opts, time.Now()), globs: globs,
		failover: slices.Contains(globs, failoverProfile), singleTrial: singleTrial,
	}
	pl.required, err = requiredByProfile(profiles, opts.Profile, checks)
	if err != nil {
		return nil, err
	}
	// A check selected with --run-checks runs even if the profile does not require it.
	pl.selected, err = chosen(pl.required, opts.RunChecks, checks)
	if err != nil {
		return nil, err
	}
	if err := pl.selectGameDay(); err != nil {
		return nil, err
	}
	pl.selectWritesCheck()
	if err := refuseFaults(opts.Profile, pl.selected); err != nil {
		return nil, err
	}
	if err := checkFiles(opts); err != nil {
		return nil, err
	}
	pl.budgets.current, pl.budgets.own, err = loadBudgets(opts.Budgets)
	return pl, err
}

// plannerOutsideRun selects no check. It decides only whether one applies to a Vault with these traits.
func plannerOutsideRun(opts conformance.Options, traits target.Traits) *planner {
	return &planner{opts: opts, traits: traits, version: traits.Version}
}

// inputs are the files with which a run judges and signs its results.
type inputs struct {
	accepted []report.Acceptance
	baseline *report.Report // nil without a baseline
	signer   dsse.Signer    // signs the evidence; nil if it is unsigned
}

// readOptions validates the options, and reads the files that they refer to.
func readOptions(opts conformance.Options) (pl *planner, files inputs, err error) {
	pl, err = newPlanner(opts)
	if err != nil {
		return nil, inputs{}, err
	}
	files.accepted, err = loadAccepted(opts.Accepted)
	if err != nil {
		return nil, inputs{}, err
	}
	files.accepted = append(files.accepted, opts.Acceptances...)
	if opts.Baseline != "" {
		files.baseline, err = baseline.Load(opts.Baseline)
		if err != nil {
			return nil, inputs{}, err
		}
	}
	files.signer, err = evidence.Signer(opts.Evidence, opts.Key)
	return pl, files, err
}

// Selected returns the IDs of the checks that a run with these options would start. It returns an error for an
// unknown profile or check, or an invalid file. It does not contact a cluster.
func Selected(opts conformance.Options) ([]string, error) {
	pl, _, err := readOptions(opts)
	if err != nil {
		return nil, err
	}
	return pl.selected, nil
}

// selection returns the IDs of the selected checks. The caller must not modify them.
func (pl *planner) selection() []string {
	pl.selectedMu.Lock()
	defer pl.selectedMu.Unlock()
	return pl.selected
}

func (pl *planner) selects(id string) bool { return slices.Contains(pl.selection(), id) }

func (pl *planner) setSelection(ids []string) {
	pl.selectedMu.Lock()
	defer pl.selectedMu.Unlock()
	pl.selected = ids
}

// partial reports whether the selection omits a required check, so that the run cannot certify.
func (pl *planner) partial() bool {
	return slices.ContainsFunc(pl.required, func(id string) bool { return !pl.selects(id) })
}

// excludes reports whether the profile excludes a check with "!".
func (pl *planner) excludes(c conformance.Check) bool {
	included, _ := match(append([]string{c.ID}, pl.globs...), []conformance.Check{c})
	return len(included) == 0
}

// fitBudgets extends the budgets for this Vault, and returns the remarks that explain it for these checks.
func (pl *planner) fitBudgets(ids []string) (remarks []string) {
	for _, c := range conformance.Checks() {
		if pl.measuresOnly(c) {
			delete(pl.budgets.current, c.ID)
		}
	}
	if pl.traits.UnsealEvery > 0 && !pl.unsealsItself() {
		remarks = append(remarks, pl.budgets.current.extendForUnsealer(pl.traits))
	}
	var remark string
	pl.budgets.builtIn = pl.budgets.current
	pl.budgets.base = pl.budgets.current.with(pl.budgets.own)
	pl.budgets.current, pl.budgets.longer, remark = pl.budgets.builtIn.effective(pl.budgets.own, pl.traits, 0, ids)
	if remark != "" {
		remarks = append(remarks, remark)
	}
	return remarks
}

// loadAccepted reads the accepted findings in the file at path. An empty path means none.
func loadAccepted(path string) ([]report.Acceptance, error) {
	return report.LoadAccepted(path, append(idsOf(conformance.Checks()), conformance.ManifestsID), listHint)
}
