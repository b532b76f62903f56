package helmchart

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

// maxCommands limits the commands that are listed, because each one is rendered first.
const maxCommands = 20

// unknownChart stands for a chart that the repository does not name.
const unknownChart = "CHART"

// CandidatesError lists the commands that check each Vault in a directory. Its lines are safe to print.
type CandidatesError struct{ lines []string }

func (e *CandidatesError) Error() string { return strings.Join(e.lines, "\n") }

// unselected is an error that only means that the input does not have exactly one release.
type unselected struct{ error }

// ReadRepository is like [Read] for a directory that may be the root of a repository. If the directory cannot be read
// as one Vault, it reads the only kustomization below it that installs one, or else returns a [CandidatesError].
func ReadRepository(ctx context.Context, opts Options, root string) (set *manifest.Set, _ error) {
	opts.root = filepath.Clean(root)
	charts := productCharts
	if opts.Chart != "" {
		c, invalid := limited(ctx, func() (*localChart, error) { return load(opts.Chart) })
		if invalid != nil {
			return nil, invalid
		}
		charts = []string{c.Name()}
	}
	opts.repository = indexRepository(opts.root, charts...)
	unread := english.ListFirst(opts.repository.toolFiles, 5) + ", because lint does not evaluate Terraform or Helmfile: " +
		"pass the output of helmfile template, helm get manifest or kubectl --context CONTEXT get -o yaml"
	defer func() {
		if set != nil && len(opts.repository.toolFiles) > 0 {
			set.Skipped, set.UnreadUnsealers = append([]string{unread}, set.Skipped...), opts.repository.unsealers
		}
	}()
	set, readErr := Read(ctx, nil, opts, opts.root)
	err := requireVault(set, readErr, opts.Namespace)
	if err == nil && len(set.Skipped) > 0 && kustomizationFile(opts.root) == "" {
		opts.repository.warnOfOverlays(set)
		set.Elsewhere = opts.repository.objectsOutside(set)
	}
	lacksChart := opts.Chart == "" && set != nil && len(releasesOf(set, productCharts...)) == 1 && readErr != nil
	if err == nil || lacksChart || ctx.Err() != nil {
		return set, readErr
	}
	s := &search{repository: opts.repository, opts: opts, tried: map[string]bool{}}
	s.run(ctx)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case len(s.found) == 1 && len(s.problems) == 0 && s.found[0].built:
		only := s.found[0].set
		only.Elsewhere = s.objectsOutside(only)
		only.Notes = append(only.Notes, fmt.Sprintf("Only the kustomization in %s was checked, because it installs Vault. "+
			"To include other objects, pass them together with that directory", s.found[0].paths[0]))
		return only, nil
	case len(s.toolFiles) > 0 && len(s.installers) == 0 && !s.broken: // the error is about an unrelated file
		err = errors.New(unread)
	case len(s.found) > 0 && len(s.installers) == 0 && !s.broken && opts.Chart == "":
		err = unselected{err}
	case len(s.found) == 0 && !slices.ContainsFunc(s.problems, func(problem string) bool { return problem != err.Error() }):
		return set, readErr
	}
	if !isUnselected(err) && !slices.Contains(s.localCharts, s.root) {
		s.addProblem(err)
	}
	s.addRelatedFiles(ctx)
	return nil, s.list()
}

// warnOfOverlays reports the kustomizations that deploy a Vault which was read without them. It is not an error,
// because pipelines rely on the result for such a directory.
func (r *repository) warnOfOverlays(set *manifest.Set) {
	for _, file := range r.installers {
		overlays := r.overlaysOf(file)
		if len(overlays) > 0 && slices.ContainsFunc(set.Objects, func(o manifest.Object) bool { return o.File == file }) {
			message := "this file was checked without its overlays, so what is deployed may differ: pass " +
				english.JoinFirst(overlays, " or ", 5)
			set.Warnings = append(set.Warnings, manifest.Warning{File: file, Line: 1, Message: message})
		}
	}
}

// requireVault returns the error of reading a set, or else of selecting its Vault.
func requireVault(set *manifest.Set, err error, namespace string) error {
	if err != nil {
		return err
	}
	set, err = set.WithOperatorConfigs()
	if err != nil {
		return err
	}
	_, err = set.SelectVault(namespace, "")
	return err
}

func isUnselected(err error) bool {
	return errors.As(err, &unselected{}) || errors.Is(err, manifest.ErrNoVault) || errors.Is(err, manifest.ErrSeveralVaults)
}

// installation is an input that has one Vault.
type installation struct {
	opts  Options
	paths []string
	set   *manifest.Set
	// built means that it is a kustomization, which defines its own content.
	built bool
}

// search finds the candidates by reading each of them as lint would.
type search struct {
	*repository
	opts     Options
	found    []installation
	problems []string
	// tried has the result of each path that was tried.
	tried     map[string]bool
	truncated bool
}

func (s *search) run(ctx context.Context) {
	for _, file := range s.installers {
		isKustomization := kustomizationFile(filepath.Dir(file)) == file
		if !s.tryOverlays(ctx, file, nil) && !isKustomization {
			s.tryFile(ctx, file)
		}
	}
	if s.opts.Chart == "" && len(s.found) == 0 {
		s.addLocalCharts(ctx)
	}
	// Without a chart, the error of a release already names the next step.
	if len(s.installers) > 0 && (s.opts.Chart == "" && len(s.toolFiles) == 0 || len(s.found) > 0 && len(s.problems) == 0) {
		return
	}
	// Helmfile, Terraform, an umbrella chart or an ApplicationSet may use these.
	releases := s.found
	for _, file := range s.values {
		inLocalChart := s.opts.Chart == "" && slices.ContainsFunc(s.localCharts, func(dir string) bool { return isBelow(dir, file) })
		if inLocalChart || slices.ContainsFunc(releases, func(c installation) bool { return slices.Contains(c.paths, file) }) {
			continue
		}
		paths := []string{file}
		if shared := filepath.Join(filepath.Dir(file), "values.yaml"); shared != file && slices.Contains(s.values, shared) {
			paths = []string{shared, file}
		}
		if s.opts.Chart == "" {
			s.found = append(s.found, installation{opts: Options{Chart: unknownChart}, paths: paths})
			continue
		}
		s.addProblem(s.try(ctx, installation{opts: s.opts, paths: paths}))
	}
}

// addLocalCharts adds a candidate for each values file in the repository's own charts, such as an umbrella chart.
func (s *search) addLocalCharts(ctx context.Context) {
	for _, dir := range s.localCharts {
		_, err := limited(ctx, func() (*localChart, error) { return load(dir) })
		s.addProblem(err) // it names the command that fetches a dependency
		for _, file := range s.files {
			isValues := filepath.Dir(file) == dir && valuesFile.MatchString(filepath.Base(file))
			if isValues || slices.Contains(s.values, file) && isBelow(dir, file) && !isBelow(filepath.Join(dir, "charts"), file) {
				s.found = append(s.found, installation{opts: Options{Chart: dir, Namespace: s.deployedTo[dir]}, paths: []string{file}})
			}
		}
	}
}

var valuesFile = regexp.MustCompile(`values.*\.ya?ml$`)

// tryOverlays tries the outermost kustomizations that include a path, and the inner ones only if those fail. It reports
// whether any has a Vault. visited are the inner ones, because kustomizations can form a cycle.
func (s *search) tryOverlays(ctx context.Context, path string, visited []string) (found bool) {
	for _, parent := range s.parents[path] {
		if slices.Contains(visited, parent) || ctx.Err() != nil {
			continue
		}
		if s.tryOverlays(ctx, parent, append(slices.Clip(visited), parent)) || s.tryPath(ctx, parent) {
			found = true
		}
	}
	return found
}

// tryFile prefers the file's directory, which may have other objects of that Vault.
func (s *search) tryFile(ctx context.Context, file string) {
	dir := filepath.Dir(file)
	alone := !slices.ContainsFunc(s.installers, func(other string) bool {
		return other != file && strings.HasPrefix(other, dir+string(filepath.Separator))
	})
	if dir == s.root || !alone || kustomizationFile(dir) != "" || !s.tryPath(ctx, dir) {
		s.tryPath(ctx, file)
	}
}

// tryPath adds a candidate for each release in a file or a directory, or one for its rendered manifests.
func (s *search) tryPath(ctx context.Context, path string) (found bool) {
	if known, done := s.tried[path]; done {
		return known
	}
	defer func() { s.tried[path] = found }()
	set, err := readBuilt(ctx, nil, manifest.Read, []string{path})
	if err != nil {
		s.addProblem(err)
		return false
	}
	releases := releasesOf(set, s.charts...)
	c := installation{opts: s.opts, paths: []string{path}, built: kustomizationFile(path) != ""}
	if len(set.Vaults()) > 0 {
		c.opts.Chart, c.opts.Release, releases = "", "", nil
	}
	var candidates []installation
	for _, r := range releases {
		one := c
		one.paths = append([]string{path}, s.valuesFilesOf(r)...)
		if len(releases) > 1 {
			one.opts.Release = r.id
		}
		if len(releases) == 1 || s.opts.Release == "" || r.hasName(s.opts.Release) {
			candidates = append(candidates, one)
		}
	}
	if len(releases) == 0 {
		candidates = []installation{c}
	}
	for _, one := range candidates {
		err := s.try(ctx, one)
		// A Vault in another namespace is not a problem, and its base must not be tried in its place.
		elsewhere := s.opts.Namespace != "" && errors.Is(err, manifest.ErrNoVault)
		if !elsewhere {
			s.addProblem(err)
		}
		found = found || err == nil || elsewhere
	}
	return found
}

// try adds a candidate if it has one Vault.
func (s *search) try(ctx context.Context, c installation) (err error) {
	if len(s.found) == maxCommands || ctx.Err() != nil {
		s.truncated = true
		return nil
	}
	c.set, err = Read(ctx, nil, c.opts, c.paths...)
	err = requireVault(c.set, err, c.opts.Namespace)
	if err != nil {
		return err
	}
	// The command is run without the repository, which may be all that has the namespace.
	namespace := s.deployedTo[c.paths[0]]
	if slices.ContainsFunc(c.set.Vaults(), func(v manifest.Vault) bool { return namespace != "" && v.GetNamespace() == namespace }) {
		c.opts.Namespace = namespace
	}
	s.found = append(s.found, c)
	return nil
}

func (s *search) addProblem(err error) {
	if err != nil && !slices.Contains(s.problems, err.Error()) {
		s.problems = append(s.problems, err.Error())
	}
}

func (s *search) list() *CandidatesError {
	lines := []string{s.root + " cannot be checked as one Vault: run one of these commands"}
	if len(s.found) == 0 {
		lines[0] = s.root + " installs Vault, but cannot be checked as it is"
	}
	for _, c := range s.found {
		lines = append(lines, c.command())
	}
	if slices.ContainsFunc(s.found, func(c installation) bool { return c.opts.Chart == unknownChart }) {
		lines = append(lines, unknownChart+" is the archive from helm pull, such as helm pull vault --repo https://helm.releases.hashicorp.com. "+
			"To include Vault's other objects in this repository, run vaultproof lint --chart "+unknownChart+" "+shell.Quote(s.root))
	}
	if s.truncated {
		lines = append(lines, "There are more: pass a subdirectory to list them")
	}
	for _, problem := range s.problems[:min(len(s.problems), maxCommands)] {
		lines = append(lines, "Not checked: "+problem)
	}
	for i := range lines {
		lines[i] = bounded.Printable(lines[i])
	}
	return &CandidatesError{lines}
}

func (c installation) command() string {
	words := []string{"vaultproof lint"}
	for _, flag := range [][2]string{{"--chart", c.opts.Chart}, {"--release", c.opts.Release}, {"--namespace", c.opts.Namespace}} {
		if flag[1] != "" {
			words = append(words, flag[0], shell.Quote(flag[1]))
		}
	}
	for _, path := range c.paths {
		if strings.HasPrefix(path, "-") {
			path = "./" + path
		}
		words = append(words, shell.Quote(path))
	}
	return strings.Join(words, " ")
}

// deploysOtherDirectory reports whether an Application deploys a directory of the repository whose values the chart
// would not get: plain manifests, a kustomization, or an umbrella chart other than the chart itself.
func (r *release) deploysOtherDirectory(root string, c *localChart) bool {
	path := r.source.at("path").text()
	if root == "" || r.chart != "" || !filepath.IsLocal(path) {
		return false
	}
	dir := filepath.Join(root, path)
	_, err := os.Stat(dir)
	metadata := readFields(filepath.Join(dir, "Chart.yaml"))
	isUmbrella := listsChart(metadata.at("dependencies"), c.Name()) && len(c.Metadata.Dependencies) == 0
	return err == nil && (metadata.value == nil || isUmbrella)
}
