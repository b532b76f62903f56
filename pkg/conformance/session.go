package conformance

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"

	"github.com/vaultproof/vaultproof/pkg/alert"
	"github.com/vaultproof/vaultproof/pkg/baseline"
	"github.com/vaultproof/vaultproof/pkg/evidence"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/internal/diagnose"
	"github.com/vaultproof/vaultproof/pkg/judge"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// TimelineFile is the file in the run's directory that contains the raw events.
const TimelineFile = "timeline.ndjson"

// session is one run of the suite.
type session struct {
	opts                 Options
	seed                 int64
	runID, dir           string
	started              time.Time
	required, selected   []string
	globs                []string // of the profile
	filters              string   // see selectingFilters
	accepted             []report.Acceptance
	signer               dsse.Signer // signs the evidence; nil if it is unsigned
	budgets, baseBudgets Budgets
	routing              time.Duration    // see Case.RoutingDelay
	ownBudgets           Budgets          // from the budgets file
	builtIn              Budgets          // before they are extended for this Vault and cluster
	longer               []string         // the budgets from the file that exceed the built-in ones
	baseline             *report.Report   // nil without a baseline
	earlier              []*report.Report // the earlier runs of this profile, oldest first

	log     *timeline.Log
	journal *fault.Journal
	target  *target.Target
	faults  *fault.Env
	means   fault.Means   // used to revert faults
	claim   *fault.Claim  // the lock on the target; nil if none is held
	stops   *inject.Guard // nil if the run disrupts nothing
	about   report.Target
	traits  target.Traits
	metrics *alert.Recorder // nil if metrics are not recorded
	health  healthWaiter

	audit         bool // the profile is, or includes, auditProfile
	failover      bool // the profile is, or includes, failoverProfile
	writesImplied bool // RES-10 is selected only because a fault is
	singleTrial   bool // the profile is, or includes, quickProfile, and the options set no number of trials
	onKind        bool // the cluster is vaultproof's own
	testVault     bool // see createdForTesting

	// refusedOutsideKind ends the setup if the options name the kind cluster, but the target is in another one.
	refusedOutsideKind error

	defaultProber string // the prober image if the user specified none

	lacking missingCapabilities // known for the profile failover only

	ingress       *probe.Ingress // nil unless the load uses it
	ingressName   string
	stopUnsealing func(context.Context) // nil unless the run unseals pods

	bundleOnce sync.Once
	bundleErr  error

	parallel    *parallelRunner
	progress    *progress           // nil before the first check
	ginkgo      lockedBuffer        // Ginkgo's output, for the bundle
	steps       map[string]*stepLog // by check ID; nil outside of Ginkgo
	stopTimeout time.Duration

	tenantsPaused bool // the tenant cluster is paused

	traffic *Traffic // nil until a check needs the load
	// trafficStopped waits until the load has stopped. It is nil unless the shutdown began before the end of the run.
	trafficStopped func() error

	stopRecord     func(context.Context, time.Duration) // nil if the run disrupts nothing
	watchesRouting bool                                 // the record has the labels and the endpoints without the load
	sampler        atomic.Pointer[probe.Prober]         // while it samples the pods
	history        atomic.Pointer[judge.Judgement]

	// outsideRun means that the session only provides libraryGates and the findings of lint to a test or a command.
	outsideRun   bool
	libraryGates []registered
	latestGates  sync.Map // of report.Check, by ID
	deniedGates  sync.Map
	disrupted    atomic.Bool

	shared    fixtureCache
	monitors  monitorSet
	collector diagnose.Collector
	secrets   knownSecrets

	mu              sync.Mutex
	results         map[string]report.Check
	injected        []report.Fault
	capacity        *report.Capacity // nil until the load has been measured
	gaps            []string         // what this run cannot verify about the target
	remarks         []string         // notes on how the run was evaluated
	conditions      []string         // conditions that qualify the verdict
	neededChaosMesh []string         // checks that turned out to need Chaos Mesh
	infraFailures   []string
	interrupted     string
}

// newSession validates the options and creates the run's directory, so that any later failure can be recorded.
func newSession(opts Options) (*session, error) {
	s := &session{opts: opts, started: time.Now(), results: map[string]report.Check{}, stopTimeout: stopTimeout}
	s.seed = opts.seed(s.started)
	err := s.readOptions()
	if err != nil {
		return nil, err
	}
	if s.opts.Evidence != "" {
		if err := evidence.Prepare(s.opts.Evidence); err != nil {
			return nil, err
		}
	}
	s.readEarlier()
	if err := s.dropOld(); err != nil {
		slog.Warn("cannot delete old runs", "reason", err.Error())
	}
	s.runID = runID(s.started)
	s.dir = filepath.Join(opts.Artifacts, s.runID)
	const unwritable = "cannot write to the artifacts directory (%w): free disk space, or choose another directory with --artifacts"
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, fmt.Errorf(unwritable, err)
	}
	file, err := os.OpenFile(filepath.Join(s.dir, TimelineFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, fmt.Errorf(unwritable, err)
	}
	s.log = timeline.New(file)
	s.journal, err = fault.OpenJournal(filepath.Join(s.dir, fault.JournalFile), s.runID)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// readOptions determines which checks the options select, and reads the files that they refer to.
func (s *session) readOptions() (err error) {
	profiles, err := loadProfiles(s.opts.Profiles, Checks())
	if err != nil {
		return err
	}
	s.opts.Profile = s.opts.profile()
	s.required, err = requiredByProfile(profiles, s.opts.Profile, Checks())
	if err != nil {
		return err
	}
	s.globs = profiles[s.opts.Profile]
	s.failover = slices.Contains(s.globs, failoverProfile)
	if s.opts.Trials == 0 && slices.Contains(s.globs, quickProfile) {
		s.singleTrial, s.opts.Trials = true, 1
	}
	// A check selected with --run-checks runs even if the profile does not require it.
	s.selected, err = chosen(s.required, s.opts.RunChecks, Checks())
	if err != nil {
		return err
	}
	s.selectWritesCheck()
	if err := refuseFaults(s.opts.Profile, s.selected); err != nil {
		return err
	}
	if err := s.opts.checkFiles(); err != nil {
		return err
	}
	s.budgets, s.ownBudgets, err = loadBudgets(s.opts.Budgets)
	if err != nil {
		return err
	}
	s.accepted, err = loadAccepted(s.opts.Accepted)
	if err != nil {
		return err
	}
	s.accepted = append(s.accepted, s.opts.Acceptances...)
	if s.opts.Baseline != "" {
		s.baseline, err = baseline.Load(s.opts.Baseline)
		if err != nil {
			return err
		}
	}
	s.signer, err = evidence.Signer(s.opts.Evidence, s.opts.Key)
	return err
}

// Selected returns the IDs of the checks that a run with these options would start. It returns an error for an
// unknown profile or check, or an invalid file. It does not contact a cluster.
func (o Options) Selected() ([]string, error) {
	s := session{opts: o}
	if err := s.readOptions(); err != nil {
		return nil, err
	}
	return s.selected, nil
}

// runID returns the UTC time with a random suffix. The ID is sortable, unique and a valid label value.
func runID(now time.Time) string {
	var tail [2]byte
	_, _ = rand.Read(tail[:]) // never fails
	return now.UTC().Format("20060102t150405") + "-" + hex.EncodeToString(tail[:])
}

// readSecrets reads the secrets to search for and to redact from the run's files. Those that are unavailable are only
// recognized by pattern.
func (s *session) readSecrets(ctx context.Context) {
	needles, err := s.target.Needles(ctx)
	if err != nil {
		slog.Warn("cannot read all of Vault's keys and tokens, so some are only redacted by pattern", "reason", err.Error())
	}
	s.keepSecret(needles...)
}

// recordMetrics records the metrics that the alert rules use, for the entire run.
func (s *session) recordMetrics(ctx context.Context) {
	if s.target.SidecarContainer == "" {
		return // only the hardened stack exports them
	}
	rules, err := alert.Stock()
	if err == nil {
		s.metrics, err = alert.Start(ctx, s.target, rules, filepath.Join(s.dir, alert.File))
	}
	if err != nil {
		slog.Warn("cannot record Vault's metrics for this run", "reason", err.Error())
		return
	}
	s.keepSecret(s.metrics.Secrets()...)
}

func (s *session) stopMetrics(ctx context.Context) error {
	if s.metrics == nil {
		return nil
	}
	return s.metrics.Stop(ctx)
}

// record keeps the final result of a check and prints it.
func (s *session) record(c report.Check) {
	s.store(c)
	s.progress.end(c)
}

// store keeps the result of a check. A later attempt never replaces a failure.
func (s *session) store(c report.Check) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.results == nil {
		s.results = map[string]report.Check{}
	}
	if s.results[c.ID].Status != report.Failed {
		s.results[c.ID] = c
	}
}

// result returns the result of a check, and whether it has one.
func (s *session) result(id string) (report.Check, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, ok := s.results[id]
	return c, ok
}

func (s *session) addFault(f report.Fault) {
	f.Witness = s.redact(f.Witness)
	s.explainTrial(&f)
	s.progress.fault(f)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.injected = append(s.injected, f)
}

func (s *session) amendFaults(edit func(*report.Fault)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.injected {
		edit(&s.injected[i])
	}
}

// gap records something that the run cannot verify. A gap prevents certification.
func (s *session) gap(sentence string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gaps = append(s.gaps, s.redact(sentence))
}

// remark adds a note to the report about how the run was evaluated.
func (s *session) remark(sentence string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.remarks, sentence) {
		s.remarks = append(s.remarks, sentence)
	}
}

// recordInfraFailure records a failure of the cluster or the tooling, which takes precedence over all check results.
func (s *session) recordInfraFailure(what string) {
	what = s.redact(what)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.infraFailures, what) {
		s.infraFailures = append(s.infraFailures, what)
	}
}

// interrupt records the first reason why the run stopped early.
func (s *session) interrupt(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupted = cmp.Or(s.interrupted, "stopped before all checks finished: "+reason)
}

// partial reports whether the selection omits a required check, so that the run cannot certify.
func (s *session) partial() bool {
	return slices.ContainsFunc(s.required, func(id string) bool { return !slices.Contains(s.selected, id) })
}
