// The fake listeners use only X25519, so clients need not generate a post-quantum key for each handshake.
//go:debug tlsmlkem=0

package failedrequests

import (
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	_ "github.com/vaultproof/vaultproof/suites" // registers all checks
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	klog.SetLogger(logr.Discard())
	debug.SetGCPercent(800) // the heap is small, and thousands of runs allocate a lot
	os.Exit(m.Run())
}

// TestFailedRequestNeverHidesDefect requires a defect or an exclusion for every registered check.
func TestFailedRequestNeverHidesDefect(t *testing.T) {
	testprogram.Integration(t)
	excluded := map[string]string{}
	for reason, ids := range exclusions {
		for id := range strings.FieldsSeq(ids) {
			excluded[id] = reason
		}
	}
	var setup []injection
	synctest.Test(t, func(t *testing.T) { setup = toleratedBySetup(t) })
	remaining := slices.Clone(defects)
	for _, check := range conformance.Checks() {
		other := func(d defect) bool { return d.check != check.ID }
		own, reason := slices.DeleteFunc(slices.Clone(defects), other), excluded[check.ID]
		remaining = slices.DeleteFunc(remaining, func(d defect) bool { return !other(d) })
		delete(excluded, check.ID)
		if len(own) == 0 && reason == "" {
			reason = declaredExclusion(check)
		}
		if (len(own) > 0) == (reason != "") {
			t.Errorf("%s must have either a defect or an exclusion in defects_test.go", check.ID)
		} else if reason != "" {
			t.Logf("%s is excluded: it %s", check.ID, reason)
		}
		for _, d := range own {
			t.Run(check.ID+"/"+d.name, func(t *testing.T) {
				if d.scans {
					runtime.GC() // two collections empty a sync.Pool
					runtime.GC()
				} else {
					t.Parallel()
				}
				synctest.Test(t, func(t *testing.T) { d.test(t, check, setup) })
			})
		}
	}
	for _, d := range remaining {
		excluded[d.check] = ""
	}
	for id := range excluded {
		t.Errorf("defects_test.go names %s, which is not a registered check", id)
	}
}

func (d defect) test(t *testing.T, check conformance.Check, setup []injection) {
	vault := healthy(t)
	if d.sidecar || check.Needs.Include(conformance.NeedBootstrap) {
		vault.withSidecar()
	}
	if !d.tls && check.Area != "tls" {
		vault.withoutTLS()
	}
	control := vault.start().mustSetUp(false)
	if result := control.evaluate(d.check, injection{}); result.Status != report.Passed && !result.Inapplicable {
		t.Fatalf("without the defect, the check is %s: %s", result.Outcome(), result.Reason)
	}
	if err := control.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	d.introduce(vault)
	c := vault.start()
	r := c.mustSetUp(false)
	if result := r.evaluate(d.check, injection{}); result.Status != report.Failed {
		t.Fatalf("with the defect, the check is %s: %s %q", result.Outcome(), result.Reason, result.Warnings)
	}
	limit := math.MaxInt
	if d.polls {
		limit = 1
	}
	all := c.injections(limit)
	if d.waits {
		all = slices.DeleteFunc(all, c.inMiddleRound)
	}
	t.Logf("%d requests", len(all)/len(failures))
	for _, i := range all {
		if d.verify(t, i, r.evaluate(d.check, i)); i.repeat == 0 && c.repeated() {
			i.persistent = true
			d.verify(t, i, r.evaluate(d.check, i))
		}
	}
	for _, i := range setup {
		c.arm(i)
		if r, err := c.setUp(false); err == nil { // otherwise the run has no results
			d.verify(t, i, must(r.Evaluate(t.Context(), d.check)))
		}
	}
	if check.Concurrency == conformance.ReadOnly && c.keyStore == nil {
		d.testAudit(t, c.mustSetUp(true))
	}
}

// omittedFromAudit matches the requests that the documented audit role may lack the permission for.
var omittedFromAudit = regexp.MustCompile(`^GET /api/v1/(namespaces/\w+/)?secrets|^port-forward to traefik|^POST .*/pods\?dryRun`)

// testAudit withholds each permission in turn from the profile audit, which may excuse only the documented ones.
func (d defect) testAudit(t *testing.T, r run) {
	if result := r.evaluate(d.check, injection{}); result.Status != report.Failed {
		if len(result.Excused) == 0 {
			t.Errorf("in an audit, the check is %s and lists nothing as excused: %s %q", result.Outcome(), result.Reason, result.Warnings)
		}
		return
	}
	for _, i := range r.injections(1) {
		if i.persistent = true; i.failure != forbidden {
			continue
		}
		if result := r.evaluate(d.check, i); len(result.Excused) == 0 || !omittedFromAudit.MatchString(i.name) {
			i.name += " in an audit"
			d.verify(t, i, result)
		}
	}
}

func (d defect) verify(t *testing.T, i injection, result report.Check) {
	t.Helper()
	if i.failure == forbidden && d.forbiddenIsHealthy != "" && strings.Contains(i.name, d.forbiddenIsHealthy) {
		return
	}
	if result.Inapplicable || result.Status != report.Failed && result.Status != report.Inconclusive || strings.Contains(result.Reason, "panicked") {
		t.Errorf("after %s, the check is %s: %s %q", i, result.Outcome(), result.Reason, result.Warnings)
	}
}

// toleratedBySetup fails each request of the setup of a run. It returns one injection for each distinct way in which
// the setup succeeds and detects something else than usual. After any other, no check runs, or it runs as usual.
func toleratedBySetup(t *testing.T) (tolerated []injection) {
	c := healthy(t).start()
	seen := map[string]bool{c.mustSetUp(false).detected(): true}
	for _, i := range c.injections(math.MaxInt) {
		for _, i.persistent = range []bool{false, true} {
			c.arm(i)
			if r, err := c.setUp(false); err == nil && !seen[r.detected()] {
				seen[r.detected()], tolerated = true, append(tolerated, i)
				t.Logf("the setup tolerates %s", i)
			}
			if i.repeat > 0 || !c.repeated() {
				break
			}
		}
	}
	return tolerated
}

// run is a run of vaultproof after its setup.
type run struct {
	*cluster
	*runner.Evaluator
	target *target.Target
}

func (c *cluster) setUp(audit bool) (r run, err error) {
	var clients runner.Clients
	opts, find := conformance.Options{ProberImage: "registry.test/prober"}, target.Options{Settings: c.file, RefuseWrites: audit}
	if c.keyStore == nil {
		find.TokenFile = filepath.Join(c.t.TempDir(), "token")
		if err := os.WriteFile(find.TokenFile, []byte(adminToken), 0o600); err != nil {
			c.t.Fatal(err)
		}
	}
	r.cluster = c
	if r.target, err = target.Find(c.t.Context(), c.config(), find); err != nil {
		return r, err
	}
	if c.keyStore != nil {
		r.target.Custody, r.target.CustodyPrefix, clients.CustodySwitch = keyStore{cluster: c}, "vault", keyStore{cluster: c}
	}
	r.Evaluator, err = runner.NewEvaluator(c.t.Context(), r.target, opts, clients)
	return r, err
}

func (c *cluster) mustSetUp(audit bool) run {
	c.arm(injection{})
	r, err := c.setUp(audit)
	if err != nil {
		c.t.Fatal(err)
	}
	return r
}

// evaluate runs a check without open connections, so that it sends the same requests every time.
func (r run) evaluate(id string, i injection) report.Check {
	r.disconnect()
	synctest.Wait()
	r.arm(i)
	return must(r.Evaluate(r.t.Context(), id))
}

// detected describes what the setup found out, without the sources and error messages.
func (r run) detected() string {
	traits := must(r.target.Traits(r.t.Context()))
	unknown := slices.Sorted(maps.Keys(traits.Unknown))
	traits.How, traits.Unknown = nil, nil
	found := r.target.Found()
	delete(found, "admin token")
	delete(found, "tls")
	return fmt.Sprint(traits, unknown, found, slices.Sorted(maps.Keys(r.target.Unseen())))
}
