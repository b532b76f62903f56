package rollout

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

const (
	// healthyTimeout is the time allowed for Vault to become healthy before an upgrade.
	healthyTimeout = 30 * time.Second
	// endTimeout limits each final step of an upgrade, whatever its outcome.
	endTimeout = 3 * time.Minute
)

// ErrCluster means that the cluster failed, not Vault.
var ErrCluster = errors.New("the cluster is not working")

// Options configure Run.
type Options struct {
	// Check configures the check that runs before any change.
	Check upgrade.Options
	// Force proceeds despite objections from the check, and if the default snapshot cannot be saved.
	Force bool
	// DryRun stops after the check and the preconditions, and returns the plan in Result.DryRun.
	DryRun bool
	// Outage is the longest acceptable client outage. Zero selects the default for this Vault.
	Outage time.Duration
	// PodTimeout is the time allowed for a pod to recover.
	PodTimeout time.Duration
	// Fault kills a pod while the versions are mixed. Seed decides which one, and when.
	Fault bool
	Seed  uint64
	// TestLogins logs in at each Kubernetes auth mount before and after the upgrade, with a temporary role.
	TestLogins bool
	// Snapshot is the path of a new file for the pre-upgrade snapshot. The default is a file in the user's state
	// directory, which must be outside Artifacts.
	Snapshot, Artifacts string
	// Disposable omits the default snapshot, for the Vault on the kind cluster.
	Disposable bool
	// InCI refuses the default snapshot, which would be deleted with the job's runner.
	InCI bool
	// Logf prints a line of progress.
	Logf func(format string, args ...any)
}

// Run checks whether a Vault can be upgraded, and upgrades it under load. The result is nil if an error prevented
// the upgrade from starting. The only error returned with a result is ErrCluster.
func Run(ctx context.Context, v *measure.Vault, opts Options) (*Result, error) {
	owners, err := dynamic.NewForConfig(v.Config)
	if err != nil {
		return nil, fmt.Errorf("creating a Kubernetes client: %w", err)
	}
	s, err := readSet(ctx, v.Target, owners)
	if err == nil && opts.Snapshot != "" {
		opts.Snapshot, err = filepath.Abs(opts.Snapshot)
	}
	if err != nil {
		return nil, err
	}
	forced, err := s.negotiate(&opts)
	if err != nil {
		return nil, err
	}
	if err := unused(opts.Snapshot); err != nil && !s.begun() { // fail before the check, which takes about a minute
		return nil, err
	}
	err = fault.CheckHalt(ctx, v.Client, v.Cluster, v.Namespace)
	if err != nil {
		return nil, err
	}
	if err := s.verifyResume(opts.Snapshot); err != nil {
		return nil, err
	}
	opts.Logf("checking whether this Vault can be upgraded to %s", opts.Check.To)
	checked, err := upgrade.Check(ctx, v.Target, opts.Check)
	if err != nil {
		return nil, err
	}
	r := &Result{step: "run", started: time.Now(), From: checked.From, To: checked.To, Image: checked.Image, Answer: report.Go, Check: checked}
	r.Accepted = checked.AcceptedFindings()
	if opts.DryRun {
		r.DryRun = &Plan{Context: v.Target.Cluster.Context, Server: v.Config.Host, Namespace: v.Namespace, StatefulSet: v.StatefulSet}
	}
	if answer := checked.Report().Answer(); answer != report.Go {
		r.Object(answer, "the check before the upgrade returned "+strings.ToUpper(string(answer))+": "+objections(checked))
	}
	if len(s.pending) > 0 {
		r.Object(report.CannotTell, fmt.Sprintf("the upgrade would also apply an unrelated pending change to %s: "+
			"roll out that change of StatefulSet %s first", strings.Join(s.pending, ", "), v.StatefulSet))
	}
	if forced != "" {
		r.Object(report.CannotTell, forced)
	}
	if r.Answer != report.Go && !opts.Force {
		return r, nil
	}
	r.Overridden, r.Reasons, r.Answer = r.Reasons, nil, report.Go
	r.failures, r.doubts = nil, nil
	u, err := prepare(ctx, v, r, s, opts)
	if err != nil {
		return nil, err
	}
	return execute(ctx, u, s, r)
}

// execute performs a prepared upgrade, or only plans it in a dry run. u is nil if no pod has to be replaced.
func execute(ctx context.Context, u *running, s *set, r *Result) (*Result, error) {
	if r.DryRun != nil {
		if u != nil {
			if err := u.describe(ctx, r.DryRun); err != nil {
				return nil, err
			}
		}
		return r, nil
	}
	if u == nil {
		if s.held && s.image == s.next && len(s.pending) == 0 { // the upgrade completed after an earlier run was interrupted
			if err := s.release(ctx); err != nil {
				r.Notes = append(r.Notes, "cannot restore the StatefulSet's update strategy: "+errortext.Why(err))
			}
		}
		return r, nil
	}
	if err := u.keep(ctx); err != nil {
		return nil, err
	}
	defer u.drop()
	return u.run(ctx)
}

// objections summarizes the reasons against an upgrade.
func objections(c *upgrade.Result) string {
	var all []string
	for _, f := range c.Findings {
		if f.Effect.Blocks() {
			all = append(all, f.Title)
		}
	}
	if c.TestPod != nil {
		for _, hit := range c.TestPod.Refused {
			all = append(all, hit.Where+": "+hit.What)
		}
		if c.TestPod.Untried != "" {
			all = append(all, c.TestPod.Untried)
		}
	}
	for _, u := range c.Unread {
		if u.Blocks {
			all = append(all, u.Part+" could not be checked: "+u.Why)
		}
	}
	return strings.Join(all, "; ")
}

// running is an upgrade in progress.
type running struct {
	vault  *measure.Vault
	live   *live
	set    *set
	roller *roller
	old    string   // image
	before []member // the pods when the upgrade was prepared
	back   runbook.Vault
	killed string // pod that the fault hit
	part   string // temporary snapshot file until the upgrade starts, if any
	opts   Options
	result *Result
}

// prepare verifies that the pods can be replaced, and changes nothing. It returns nil if all pods already have the
// new image.
func prepare(ctx context.Context, v *measure.Vault, r *Result, s *set, opts Options) (*running, error) {
	needed := []target.Permission{
		{Verb: "delete", Resource: "pods", Namespace: v.Namespace},
		{Verb: "watch", Resource: "pods", Namespace: v.Namespace},
	}
	if !s.readOnly {
		needed = append(needed, target.Permission{Verb: "patch", Group: "apps", Resource: "statefulsets", Namespace: v.Namespace})
	}
	if err := v.MustAllow(ctx, needed); err != nil {
		return nil, err
	}
	if opts.Fault && v.Replicas < 2 {
		return nil, errors.New("--fault requires more than one pod, because a single pod never runs mixed versions: omit the flag")
	}
	if err := s.hold(ctx, r.Image, metav1.DryRunAll); err != nil {
		return nil, err
	}
	traits, err := v.Traits(ctx)
	if err != nil {
		return nil, err
	}
	l := newLive(v.Target, traits)
	opts.Outage = outageBudget(opts.Outage, traits)
	u := &running{vault: v, live: l, set: s, old: s.image, opts: opts, result: r}
	if err := u.requireUnsealer(ctx, traits); err != nil {
		return nil, err
	}
	u.roller = &roller{vault: l, replicas: v.Replicas, image: s.next, version: r.To, podTimeout: healthyTimeout, step: u.step}
	members, err := u.roller.awaitHealthy(ctx, member{})
	if err != nil {
		return nil, fmt.Errorf("this Vault is unhealthy, so nothing was changed: %w", err)
	}
	u.roller.podTimeout, u.roller.verify = opts.PodTimeout, s.verify
	at := slices.IndexFunc(members, func(m member) bool { return m.image != s.next })
	if at < 0 {
		r.Notes = append(r.Notes, "all pods already run "+r.Image)
		return nil, nil
	}
	if l.votersUnknown != nil && !opts.Force { // the result of a forced upgrade reports it
		return nil, fmt.Errorf("nothing was changed, because a restart could lose the Raft quorum unnoticed: %w",
			fault.WithGrant(l.votersUnknown, v.Namespace))
	}
	if err := l.checkAutopilot(ctx, traits.Version); err != nil {
		return nil, err
	}
	if err := u.requireDurableData(ctx, traits); err != nil {
		return nil, err
	}
	resumed := slices.ContainsFunc(members, func(m member) bool { return m.image == s.next })
	if !resumed {
		if err := u.requireLastingLogins(ctx); err != nil {
			return nil, err
		}
	}
	l.gate, err = newRestartGate(v.Target, s.next)
	if err != nil {
		return nil, err
	}
	u.roller.gate = l.gate
	acceptsStart := func(a report.Acceptance) bool { return a.Check == upgrade.NextStartID && !a.Unreviewed }
	override := opts.Force || slices.ContainsFunc(r.Check.Report().Accepted, acceptsStart)
	overridden, err := l.gate.checkBeforeStart(ctx, members, override)
	if err != nil {
		return nil, err
	}
	if overridden != nil {
		r.Overridden = append(r.Overridden, errortext.Why(overridden))
	}
	u.old, u.before = members[at].image, members
	if s.readOnly {
		opts.Logf("StatefulSet %s already has image %s, so the upgrade only replaces its pods", v.StatefulSet, s.next)
	} else if warning := s.owner.warning(r.Image, u.old); warning != "" {
		opts.Logf("this upgrade changes StatefulSet %s directly: %s", v.StatefulSet, warning)
	}
	// Read this while Vault is healthy. It may not be when a rollback is needed.
	if u.back, err = runbook.Of(ctx, v.Target, u.old, v.Target.Cluster.Kubeconfig); err != nil {
		return nil, err
	}
	u.back.Context = v.Target.Cluster.Context
	return u, nil
}

// run replaces the pods under load and evaluates the outcome.
func (u *running) run(ctx context.Context) (*Result, error) {
	labels, stop, err := record(ctx, u.vault.Target)
	if err != nil {
		return nil, err
	}
	defer stop()
	u.opts.Logf("starting read and write clients")
	var ends cleanups
	defer ends.run(u.result)
	load, err := measure.StartLoad(ctx, &ends, u.vault.WithoutChecks())
	if err != nil {
		return nil, err
	}
	verifyClients := u.result.watchClients(ctx, u.vault, load, u.opts.TestLogins, u.opts.Logf)
	err = fault.CheckHalt(ctx, u.vault.Client, u.vault.Cluster, u.vault.Namespace) // the preparation can take minutes
	if err != nil {
		return nil, err
	}
	u.roller.guard = load
	u.opts.Logf("%s", fault.HaltNote(u.vault.Target))
	if u.opts.Fault {
		u.plan(load)
	}
	rolled := u.begin(ctx)
	if u.part == "" {
		u.result.Snapshot = u.set.snapshot
	}
	if rolled == nil {
		rolled = u.roller.roll(ctx)
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	if rolled == nil {
		u.finish(ending)
		verifyClients()
		ending, cancel = context.WithTimeout(context.WithoutCancel(ctx), endTimeout) // the clients have their own budget
		defer cancel()
	} else {
		u.roller.wasActive = u.roller.wasActive || hasBeenActive(labels.all(), u.result.To)
		u.halt(ending, rolled)
	}
	u.result.judgeStop(load.Stopped(), rolled == nil)
	u.opts.Logf("verifying the clients' writes")
	u.result.judgeLoad(ending, load, u.opts.Outage)
	if rolled == nil {
		u.result.judgeTemplate(ending, u.vault.Target, u.set.next)
	}
	u.result.judgeOrder(labels.all(), u.killed)
	return u.result, u.result.judgeCluster(ending, u.vault)
}

// plan selects a random fault and announces it.
func (u *running) plan(load *measure.Load) {
	random := rand.New(rand.NewPCG(u.opts.Seed, 0))
	after, victim := 1+random.IntN(u.vault.Replicas-1), fmt.Sprintf("%s-%d", u.vault.StatefulSet, random.IntN(u.vault.Replicas))
	u.opts.Logf("seed %d: %s will be killed when %d of %d pods run the new version", u.opts.Seed, victim, after, u.vault.Replicas)
	u.roller.injectAfter = after
	u.roller.injectFault = func(ctx context.Context) (string, error) {
		u.opts.Logf("killing %s", victim)
		u.killed = victim
		hit, err := load.Inject(ctx, func(now faulttest.State) (fault.Fault, error) {
			env := *now.Faults
			env.Upgrading = true
			return &fault.PodDelete{Env: &env, Pod: victim, Force: true}, nil
		})
		kind := "a standby"
		if hit.Active == victim {
			kind = "the active pod"
		}
		return fmt.Sprintf("kill %s, %s, while versions are mixed", victim, kind), err
	}
}

// step records and prints a step.
func (u *running) step(s Step) {
	if last := len(u.result.Steps) - 1; last >= 0 && u.result.Steps[last].Began.Equal(s.Began) {
		u.result.Steps[last] = s
	} else {
		u.result.Steps = append(u.result.Steps, s)
	}
	if s.Took == 0 {
		u.opts.Logf("%s", s.What)
	} else {
		u.opts.Logf("Vault is healthy again after %s", seconds(s.Took))
	}
}

// cleanups collects the cleanup functions and errors of a load, as testing.T does.
type cleanups struct {
	undo          []func()
	errorMessages []string
}

// Cleanup implements measure.T.
func (c *cleanups) Cleanup(f func()) { c.undo = append(c.undo, f) }

// Errorf implements measure.T.
func (c *cleanups) Errorf(format string, args ...any) {
	c.errorMessages = append(c.errorMessages, fmt.Sprintf(format, args...))
}

func (c *cleanups) run(r *Result) {
	for _, f := range slices.Backward(c.undo) {
		f()
	}
	r.Notes = append(r.Notes, c.errorMessages...)
}
