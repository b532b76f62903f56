package run

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Plan describes what a run would do.
type Plan struct {
	// Context and Server identify the cluster, and Vault describes the Vault in it.
	Context, Server, Vault string
	Profile                string
	// Disruptions are ordered by check ID.
	Disruptions []Disruption
	// LeftOut lists the disruptive checks of the profile that the run would skip.
	LeftOut []report.LeftOut
	// Untested lists the faults that the run would not inject; see [report.NotTested].
	Untested []report.LeftOut
	// Lasting lists the effects that would remain after the run.
	Lasting []string
	// Notes are additional facts to review before confirming the run.
	Notes []string
	// Checks is the number of checks that would run, and Duration is the estimated run time.
	Checks   int
	Duration time.Duration

	// selected also counts the checks that would be skipped or not applicable, as the progress of a run does.
	selected int
	// blocked explains why the run would fail. Only a dry run determines it.
	blocked error
}

// Disruption is a restart or a fault that a check would cause.
type Disruption struct {
	Check, What string
	Trials      int
	// MaxInjections is how often the check disrupts Vault at most, including every repetition.
	MaxInjections int
}

// PlanFor returns what a run would do to a Vault with these traits, without contacting a cluster. It assumes that Chaos
// Mesh is installed, and that the cluster and the Vault are vaultproof's own if KindCluster is set.
func PlanFor(opts conformance.Options, clients Clients, traits target.Traits) (Plan, error) {
	pl, _, err := readOptions(opts)
	if err != nil {
		return Plan{}, err
	}
	pl.traits, pl.version = traits, traits.Version
	pl.onKind, pl.hasPower = opts.KindCluster != "", clients.Power != nil
	pl.testVault = pl.onKind || opts.TestNamespace != ""
	if !pl.onKind {
		pl.lacking = missingCapabilities{conformance.KindCluster: needsKind}
	}
	return pl.preview(), nil
}

// inspect makes the plan for the Vault that the options select. It only reads.
func (u *suite) inspect(ctx context.Context, opts conformance.Options) (_ Plan, onKind bool, err error) {
	pl, files, err := readOptions(opts)
	if err != nil {
		return Plan{}, false, err
	}
	s := &inspector{core: core{pl, newSubject("", nil, u.clients), newResults(files.accepted)}}
	defer func() { s.vault.target.LogOut(ctx) }()
	if err := s.find(ctx, true); err != nil {
		return Plan{}, false, s.withOtherObstacles(ctx, err)
	}
	if err := s.inspectWithoutLock(ctx); err != nil {
		return Plan{}, false, err
	}
	running, err := u.running(pl)
	if err != nil {
		return Plan{}, false, err
	}
	pl.setSelection(running)
	p := pl.preview()
	s.addPreflight(ctx, &p)
	if note := s.refusalNote(ctx, p); note != "" {
		p.Notes = append(p.Notes, note)
	}
	p.Notes = append(p.Notes, s.haltNotes(ctx, p)...)
	p.Notes = append(p.Notes, s.recoveryWarnings(ctx, p)...)
	if s.vault.target.ReadsOnly() {
		p.Notes = append(p.Notes, "The run only reads: it creates nothing in Kubernetes or in Vault.")
	}
	p.Context, p.Server = contextName(opts), s.vault.target.Config.Host
	p.Vault = fmt.Sprintf("%s in namespace %s, %s", s.vault.target.Workload(), s.vault.target.Namespace, p.Vault)
	return p, s.plan.onKind, nil
}

// running returns the selected checks that Ginkgo's filters leave. In a user's suite it returns all of them, because the
// filters may also match the description and the labels of that suite, which are unknown.
func (u *suite) running(pl *planner) ([]string, error) {
	if u.description == "" {
		return pl.selection(), nil
	}
	return pl.leftByFilters()
}

func (pl *planner) preview() Plan {
	t := pl.traits
	tls := "TLS on"
	if t.Plaintext {
		tls = "TLS off"
	}
	p := Plan{Profile: pl.opts.Profile, LeftOut: pl.leftOut(), Vault: fmt.Sprintf("version %s, replicas %d, storage %s, seal %s, %s",
		cmp.Or(t.Version, "unknown"), t.Replicas, cmp.Or(t.Storage, "unknown"), cmp.Or(t.Seal, "unknown"), tls)}
	forecast := progress{takes: map[string]time.Duration{}}
	for _, id := range pl.applicableIDs(conformance.Checks()) {
		c := lookup(id)
		what := c.Disruption(t)
		if pl.runsGameDay(id) {
			what = describeGameDay(pl.opts.GameDay)
		}
		why := pl.lacksConsent(c)
		if pl.lacksUnsealer(c) {
			_, why = pl.whyNoUnsealer()
		}
		if c.Check.Uses&conformance.KindCluster != 0 && !pl.onKind && !pl.hasPower {
			why = needsKind
		}
		switch {
		case why == "":
			forecast.left = append(forecast.left, c)
			forecast.takes[c.Check.ID] = pl.estimate(c)
			if what != "" {
				most := pl.maxInjections(c)
				p.Disruptions = append(p.Disruptions,
					Disruption{Check: c.Check.ID, What: what, Trials: min(pl.trials(c), most), MaxInjections: most})
			}
		case what != "":
			p.LeftOut = withLeftOut(p.LeftOut, c.Check.ID, why)
		}
	}
	p.Untested = pl.untestedFaults(func(id, _ string) bool {
		return slices.ContainsFunc(p.Disruptions, func(d Disruption) bool { return d.Check == id })
	})
	p.Checks, p.selected = len(forecast.left), len(pl.selection())
	p.Duration = forecast.remaining(time.Time{})
	if len(p.Disruptions) > 0 {
		p.Notes = append(pl.planNotes(), pl.clientNotes()...)
	} else if pl.opts.TestLogins && pl.mayLogIn() {
		p.Notes = []string{loginNote}
	}
	if len(p.Disruptions) > 0 && slices.ContainsFunc(p.LeftOut, func(l report.LeftOut) bool { return l.Required }) {
		p.Notes = append(p.Notes, "Without the faults that it leaves out, the run cannot certify Vault: its best verdict is chosen-passed.")
	}
	rehearsed := slices.ContainsFunc(forecast.left, func(c registered) bool { return c.Check.Gate == conformance.GateUnprovenUnsealer })
	if p.hasFaults() && !rehearsed && withoutStandby(t) == "" {
		p.Notes = append(p.Notes, "Warning: no standby is restarted before the faults, so the run does not first confirm "+
			"that a restarted pod recovers. Add REH-01 to --run-checks or to your profile.")
	}
	pl.addLasting(&p, forecast.left)
	return p
}

// withLeftOut adds a check to the group with its reason.
func withLeftOut(groups []report.LeftOut, id, why string) []report.LeftOut {
	i := slices.IndexFunc(groups, func(l report.LeftOut) bool { return l.Reason == why })
	if i < 0 {
		i, groups = len(groups), append(groups, report.LeftOut{Reason: why})
	}
	groups[i].Checks = append(groups[i].Checks, id)
	return groups
}

// planNotes describes what the run relies on to recover Vault.
func (pl *planner) planNotes() (notes []string) {
	noStandby := withoutStandby(pl.traits) != ""
	switch {
	case pl.unsealsItself() && noStandby:
		notes = append(notes, "This run unseals the pod with the keys in your keys file. "+
			"It verifies them first by generating a root token, which it revokes.")
	case pl.unsealsItself():
		notes = append(notes, "This run unseals restarted pods with the keys in your keys file. "+
			"It verifies them on one standby before any fault.")
	case pl.traits.Unsealing == target.UnsealInferred && noStandby:
		notes = append(notes, "Restarted pods are expected to be unsealed by "+pl.traits.Unsealer+". "+
			"There is no standby to confirm that on: have the unseal keys ready.")
	case pl.traits.Unsealing == target.UnsealInferred:
		notes = append(notes,
			"Restarted pods are expected to be unsealed by "+pl.traits.Unsealer+". The run confirms that on one standby before any fault.")
	case pl.traits.Unsealer != "":
		notes = append(notes, "Restarted pods are unsealed by "+pl.traits.Unsealer+".")
	}
	if pl.ingressName != "" {
		notes = append(notes, "Outages are measured through "+pl.ingressName+".")
	}
	return notes
}

// Print writes the plan as human-readable text.
func (p Plan) Print(w io.Writer) error {
	out := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	for _, row := range [][2]string{
		{"Context", p.Context}, {"Server", p.Server}, {"Vault", p.Vault},
		{"Profile", fmt.Sprintf("%s, %s, of which %d would run", p.Profile, english.Count(max(p.selected, p.Checks), "check"), p.Checks)},
		{"Duration", "about " + minutes(p.Duration)},
	} {
		if row[1] != "" {
			bounded.Fprintf(out, "%s:\t%s\n", row[0], row[1])
		}
	}
	if len(p.Disruptions) == 0 {
		fmt.Fprintln(out, "\nNo pod is restarted, and no fault is injected.")
	} else {
		fmt.Fprintln(out, "\nCHECK\tTRIALS\tMAX INJECTIONS\tDISRUPTION")
	}
	for _, d := range p.Disruptions {
		bounded.Fprintf(out, "%s\t%d\t%d\t%s\n", d.Check, d.Trials, d.MaxInjections, d.What)
	}
	if most := p.MaxInjections(); most > 0 {
		fmt.Fprintf(out, "\nAt most %s in total.\n", english.Count(most, "injection"))
	}
	if p.hasFaults() {
		fmt.Fprintln(out, backoffNote)
	}
	list := func(title string, items []string) {
		if len(items) > 0 {
			fmt.Fprintf(out, "\n%s:\n", title)
		}
		for _, item := range items {
			bounded.Fprintf(out, "  - %s\n", item)
		}
	}
	list("Lasting effects", p.Lasting)
	list("Not tested", report.NotTested(p.Untested, p.hasFaults()))
	var notes []string
	for _, l := range p.LeftOut {
		notes = append(notes, fmt.Sprintf("Left out: %s (%s).", strings.Join(l.Checks, ", "), l.Reason))
	}
	notes = append(notes, p.Notes...)
	if len(notes) > 0 {
		fmt.Fprintln(out)
	}
	for _, note := range notes {
		fmt.Fprintln(out, bounded.Printable(note))
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("printing the plan: %w", err)
	}
	return nil
}
