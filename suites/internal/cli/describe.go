package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// described is the result of describe.
type described struct {
	kubernetes    string
	found, unseen map[string]string
	keyStore      bool // the cluster or the target file names one
	traits        target.Traits
	pods          []target.PodState
	// inapplicable are the IDs of the checks that do not apply, by reason.
	inapplicable map[string][]string
}

const describeName = "describe"

func (c *Call) describeCommand() *cobra.Command {
	var write string
	cmd := &cobra.Command{
		Use:   describeName,
		Short: "Show the Vault that vaultproof finds, without changing anything",
		Long: `Show the Vault that a run would test: its storage, seal and pods, what could not be discovered, and which
checks do not apply to it. This command only reads, and takes a few seconds.`,
		Example: `  vaultproof describe --context staging -n vault

  # Save the discovered settings as a file for --target
  vaultproof describe --context staging --write target.yaml`,
		Args: noArgs,
		RunE: c.action(func(ctx context.Context) error { return c.describe(ctx, write) }),
	}
	cmd.Flags().StringVar(&write, "write", "", "write the discovered settings to a new target `FILE`")
	return c.use(cmd, slices.Concat(clusterFlags, vaultFlags, tokenFlags, []string{"output"})...)
}

func (c *Call) describe(ctx context.Context, write string) error {
	defer c.console.ShowSteps()()
	t, err := c.findVault(ctx, true)
	if err != nil {
		return coded{err, exitInconclusive}
	}
	d := described{kubernetes: t.Kubernetes.GitVersion, found: t.Found(), unseen: t.Unseen(), keyStore: t.CustodyPrefix != ""}
	var stateErr error
	var state sync.WaitGroup
	state.Go(func() { d.pods, stateErr = t.State(ctx) })
	d.traits, err = run.TraitsOf(ctx, t)
	state.Wait()
	if err = cmp.Or(err, stateErr); err != nil {
		return coded{err, exitInconclusive}
	}
	d.inapplicable = inapplicable(conformance.Checks(), d.traits)
	if c.JSON {
		err = printJSON(c.Out, d.asJSON())
	} else {
		err = d.print(c.Out)
	}
	if err != nil || write == "" {
		return err
	}
	file, err := t.File()
	if err != nil {
		return err
	}
	return writeTarget(write, file)
}

// inapplicable returns the IDs of the checks that do not apply to a Vault with these traits, by reason.
func inapplicable(checks []conformance.Check, traits target.Traits) map[string][]string {
	ids := map[string][]string{}
	for _, check := range checks {
		if why := check.Lacks(traits); why != "" {
			if check.Needs &^= check.MeasuredWithout; check.Lacks(traits) == "" {
				why += "; 'vaultproof failover' injects the fault anyway and reports the outage"
			}
			ids[why] = append(ids[why], check.ID)
		}
	}
	return ids
}

// writeTarget writes a new target file, and makes sure that it can be read.
func writeTarget(path string, file target.File) error {
	text, err := file.YAML()
	if err != nil {
		return fmt.Errorf("creating a target file: %w", err)
	}
	out, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists and was not overwritten: pass a different path to --write", path)
	}
	if err != nil {
		return fmt.Errorf("cannot create the target file (%w): pass --write a path in an existing directory", err)
	}
	_, err = out.WriteString("# Target file for --target. Any field that you delete is discovered again.\n" + string(text))
	if err := errors.Join(err, out.Close()); err != nil {
		return fmt.Errorf("writing the target file %s: %w", path, err)
	}
	_, err = target.LoadFile(path)
	return err
}

// notFound omits an ingress that the search for the traits has found, and the hardened stack's parts for other Vaults.
func (d described) notFound() map[string]string {
	reasons := maps.Clone(d.unseen)
	if d.traits.Entrance {
		delete(reasons, "ingress")
	}
	if reasons["sidecar"] != "" && !d.keyStore {
		delete(reasons, "custody")
	}
	delete(reasons, "sidecar")
	return reasons
}

func (d described) print(w io.Writer) error {
	var found, traits, notFound table
	found.add("Kubernetes", d.kubernetes)
	found.add("Vault", d.traits.Version)
	for _, what := range slices.Sorted(maps.Keys(d.found)) {
		if d.found[what] != "" {
			found.add(report.Label(what), d.found[what])
		}
	}
	traits.add("TRAIT", "VALUE", "SOURCE")
	for _, trait := range d.traits.List() {
		traits.add(report.Trait(trait).Label(), cmp.Or(oneLine(trait.Value), "unknown"), trait.How)
	}
	sections := []string{found.String(), traits.String(), podTable(report.PainterFor(w), d.pods)}

	if reasons := d.notFound(); len(reasons) > 0 {
		notFound.add("NOT FOUND", "REASON")
		for _, what := range slices.Sorted(maps.Keys(reasons)) {
			notFound.add(report.Label(what), reasons[what])
		}
		sections = append(sections, notFound.String())
	}
	if len(d.inapplicable) > 0 {
		text := "NOT APPLICABLE\n"
		for _, why := range slices.Sorted(maps.Keys(d.inapplicable)) {
			// The IDs are not a column: one long list would pad every row.
			var indented table
			indented.add("", why)
			text += wrap(strings.Join(d.inapplicable[why], ", ")) + "\n" + indented.String()
		}
		sections = append(sections, text)
	}
	if _, err := io.WriteString(w, strings.Join(sections, "\n")); err != nil {
		return fmt.Errorf("printing the description: %w", err)
	}
	return nil
}

// podTable colors the states after the layout, because escape codes take no space.
func podTable(paint report.Painter, pods []target.PodState) string {
	var t table
	t.add("POD", "NODE", "ZONE", "VAULT", "STATE")
	for _, p := range pods {
		t.add(p.Pod.Name, p.Pod.Spec.NodeName, p.Zone, p.Version, stateText(p))
	}
	rows := t.rows()
	for i, p := range pods {
		state, health := podState(p), report.Certified
		if p.Err != nil || !p.Initialized || p.Sealed {
			health = report.NotCertified
		}
		row := rows[1+i]
		firstLine, _, _ := strings.Cut(row, "\n")
		start := strings.LastIndex(firstLine, columnGap+state) + len(columnGap)
		rows[1+i] = row[:start] + paint.Verdict(health, state) + row[start+len(state):]
	}
	return strings.Join(rows, "")
}

func podState(p target.PodState) string {
	switch {
	case p.Err != nil:
		return "unreachable"
	case !p.Initialized:
		return "uninitialized"
	case p.Sealed:
		return "sealed"
	case p.IsSelf:
		return "active"
	}
	return "standby"
}

// stateText is podState, followed by any problem of the pod.
func stateText(p target.PodState) string {
	switch {
	case p.Err != nil:
		return podState(p) + ": " + p.Err.Error()
	case !p.ReadyAsDesigned():
		return podState(p) + ", not ready"
	}
	return podState(p)
}

// describedJSON is the JSON output of describe.
type describedJSON struct {
	Kubernetes string            `json:"kubernetes"`
	Vault      string            `json:"vault"`
	Found      map[string]string `json:"found"`
	NotFound   map[string]string `json:"notFound"`
	Traits     []report.Trait    `json:"traits"`
	Pods       []podJSON         `json:"pods"`
	// NotApplicable are the reasons by check ID.
	NotApplicable map[string]string `json:"notApplicable"`
}

type podJSON struct {
	Name  string `json:"name"`
	Node  string `json:"node"`
	Zone  string `json:"zone"`
	Vault string `json:"vault"`
	State string `json:"state"`
	Ready bool   `json:"ready"`
	Error string `json:"error,omitempty"`
}

func (d described) asJSON() describedJSON {
	out := describedJSON{Kubernetes: d.kubernetes, Vault: d.traits.Version, Found: d.found, NotFound: d.notFound(), Pods: []podJSON{}, NotApplicable: map[string]string{}}
	for _, trait := range d.traits.List() {
		out.Traits = append(out.Traits, report.Trait(trait))
	}
	for _, p := range d.pods {
		pod := podJSON{Name: p.Pod.Name, Node: p.Pod.Spec.NodeName, Zone: p.Zone, Vault: p.Version, State: podState(p), Ready: p.Ready()}
		if p.Err != nil {
			pod.Error = p.Err.Error()
		}
		out.Pods = append(out.Pods, pod)
	}
	for why, ids := range d.inapplicable {
		for _, id := range ids {
			out.NotApplicable[id] = why
		}
	}
	return out
}
