// Package helmchart reads manifests in the form in which Git has them: a values file, a Flux HelmRelease or an Argo CD
// Application, also in a kustomization. It renders a local chart with the Helm SDK, and neither contacts a host nor
// opens a path that the values name. Only the program imports it, so that users of the library do not compile Helm.
package helmchart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

var productCharts = []string{"vault", "openbao"}

// Options configures [Read].
type Options struct {
	// Chart is the path of a chart directory or archive. If it is empty, nothing is rendered.
	Chart string
	// Release and Namespace are used if the input specifies none. They also select one of several releases.
	Release, Namespace string
	// Optional accepts input that is already rendered, although Chart is set.
	Optional bool
	// Related returns the objects in [manifest.Set.Elsewhere] that belong to the Vault in a namespace. If it is set,
	// the commands that [ReadRepository] lists include their files.
	Related func(set *manifest.Set, namespace string) []manifest.Object

	// root and repository are set by [ReadRepository].
	root       string
	repository *repository
}

// Read is like [manifest.Read], and adds the objects that the chart renders from the values in the input.
func Read(ctx context.Context, stdin io.Reader, opts Options, paths ...string) (*manifest.Set, error) {
	read := manifest.ReadWithValues
	if opts.Chart == "" {
		read = manifest.Read
	}
	set, err := readBuilt(ctx, stdin, read, paths)
	if err != nil {
		return nil, err
	}
	if opts.repository != nil && opts.Namespace == "" {
		opts.repository.setNamespaces(set.Objects)
	}
	if opts.Chart == "" {
		return set, requireNoChart(set, opts)
	}
	return limited(ctx, func() (*manifest.Set, error) { return withChart(ctx, set, opts) })
}

// readBuilt builds the paths that are kustomizations, and reads the others.
func readBuilt(ctx context.Context, stdin io.Reader, read func(io.Reader, ...string) (*manifest.Set, error), paths []string) (all *manifest.Set, err error) {
	isFile := func(path string) bool { return path == "-" || kustomizationFile(path) == "" }
	all, others := &manifest.Set{}, slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !isFile(path) })
	if len(others) > 0 || len(paths) == 0 {
		if all, err = read(stdin, others...); err != nil {
			return nil, err
		}
	}
	for _, dir := range slices.DeleteFunc(slices.Clone(paths), isFile) {
		set, err := limited(ctx, func() (*manifest.Set, error) { return buildKustomization(dir) })
		if err != nil {
			set, _ = manifest.Read(nil, dir)
			if set == nil { // one that only lists resources is read as a directory
				return nil, err
			}
			set.Skipped = append(set.Skipped, err.Error())
		}
		if files, err := read(nil, dir); err == nil {
			all.ValuesInDirectories = append(all.ValuesInDirectories, files.ValuesInDirectories...)
		}
		all.Objects, all.Skipped = append(set.Objects, all.Objects...), append(all.Skipped, set.Skipped...)
	}
	return all, nil
}

func withChart(ctx context.Context, set *manifest.Set, opts Options) (*manifest.Set, error) {
	c, err := load(opts.Chart)
	if err != nil {
		return nil, err
	}
	r, err := selectRelease(set, opts, c.Name())
	if r != nil && r.deploysOtherDirectory(opts.root, c) {
		return nil, unselected{r.source.errorf("%s deploys a directory instead of the chart: pass that directory, or its values file", r.object.Object)}
	}
	// If the repository installs Vault in a directory that was not read, its only values file may be for any chart.
	installedElsewhere := opts.repository != nil && len(opts.repository.installers) > 0
	switch other := notEvaluated(set, c.Name()); {
	case err != nil:
		return nil, err
	case r == nil && other != nil:
		return nil, other
	case r == nil && len(set.Values)+len(set.Vaults()) == 0 && len(set.ValuesInDirectories) == 1 && !installedElsewhere:
		r, set.Values = &release{}, set.ValuesInDirectories
	case r == nil && len(set.Values)+len(set.Vaults()) == 0 && len(set.ValuesInDirectories) > 1:
		return nil, unselected{fmt.Errorf("the input has several values files, such as %s and %s, and no release that selects one: pass those for Vault by name, in Helm's order",
			set.ValuesInDirectories[0].File, set.ValuesInDirectories[1].File)}
	case r == nil && len(set.Values) == 0 && opts.Optional:
		return set, nil
	case r == nil && len(set.Values) == 0:
		return nil, unselected{fmt.Errorf("the input has no values file, and no HelmRelease or Application for chart %s: "+
			"pass one by its file name, pass the directory in the spec.path of a Flux Kustomization, or omit --chart", c.Name())}
	case r == nil:
		r = &release{}
	}
	r.skipSchema = r.skipSchema || opts.Optional // the change may be the one that corrects the base
	in := &inputs{set: set, chart: c, unused: set.Values, variable: map[string]bool{}, shadowed: map[string]field{}}
	written := *r
	if err := in.collect(r); err != nil {
		return nil, err
	}
	if err := in.rejectNoBreakSpaces(); err != nil && !opts.Optional {
		return nil, err
	}
	// Both are empty for a values file, and may contain variables that Flux substitutes. The name becomes the value of
	// labels, so only the namespace can keep its variables.
	if len(validation.IsDNS1123Subdomain(r.name)) > 0 {
		r.name = cmp.Or(opts.Release, "vault")
	}
	if len(validation.IsDNS1123Label(r.namespace)) > 0 {
		if opts.Namespace != "" || len(validation.IsDNS1123Label(fluxVariable.ReplaceAllString(r.namespace, "a"))) > 0 {
			r.namespace = cmp.Or(opts.Namespace, "vault")
		}
	}
	in.rename(&written, r)
	return set, Explain(set, in.render(ctx, r))
}

// requireNoChart returns the command that gets the chart, if the input only has a release of it.
func requireNoChart(set *manifest.Set, opts Options) error {
	if len(set.Vaults()) > 0 {
		return nil
	}
	r, err := selectRelease(set, opts, productCharts...)
	if r == nil || r.chart == "" {
		return err
	}
	chart := pullArguments(r.chart, r.repository, r.version)
	return errors.New(r.String() + " only refers to a chart: run helm pull " + chart + " and pass the archive with --chart, or pass the output of helm template " +
		shellWord(r.name, "NAME") + " " + chart + " with its values")
}
