package helmchart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"helm.sh/helm/v4/pkg/chart/common"
	valuesutil "helm.sh/helm/v4/pkg/chart/common/util"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	chartutil "helm.sh/helm/v4/pkg/chart/v2/util"
	"helm.sh/helm/v4/pkg/engine"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

// Charts evaluate values as templates, so the input can contain a loop.
const (
	renderTimeout = 30 * time.Second
	renderMemory  = 512 << 20
)

// kubernetes is the version that charts are rendered for. The SDK's default is too old for current API versions.
var kubernetes = common.KubeVersion{Version: "v1.34.0", Major: "1", Minor: "34"}

type localChart struct {
	*chart.Chart
	path string
	// conditions are the paths of the values that enable its dependencies.
	conditions []string
}

func load(name string) (_ *localChart, err error) {
	var c *chart.Chart
	switch info, unknown := os.Stat(name); {
	case errors.Is(unknown, fs.ErrNotExist):
		return nil, fmt.Errorf("--chart: %s does not exist, and vaultproof downloads nothing: run helm pull, and pass the archive or the chart's directory", name)
	case unknown == nil && info.IsDir():
		files, refused := readDirectory(name)
		if refused != nil {
			return nil, fmt.Errorf("--chart %s: %w", name, refused)
		}
		c, err = loader.LoadFiles(files)
	default:
		c, err = loader.LoadFile(name)
	}
	if err != nil {
		return nil, fmt.Errorf("--chart: %s is not a Helm chart (%s): pass a directory with a Chart.yaml, or the archive from helm pull", name, bounded.Sentence(err))
	}
	if file := oversizedFile(c); file != "" {
		return nil, fmt.Errorf("--chart %s: %.200s is larger than %s: remove it", name, file, bounded.Size(maxChartFile))
	}
	local := &localChart{Chart: c, path: name}
	for _, needed := range c.Metadata.Dependencies {
		local.conditions = append(local.conditions, strings.Fields(strings.ReplaceAll(needed.Condition, ",", " "))...)
		for _, tag := range needed.Tags {
			local.conditions = append(local.conditions, "tags."+tag)
		}
		if !slices.ContainsFunc(c.Dependencies(), func(have *chart.Chart) bool { return have.Name() == needed.Name }) {
			fix := "helm dependency build " + shell.Quote(name)
			if strings.Contains(needed.Repository, "://") && !strings.HasPrefix(needed.Repository, "file:") {
				fix = fmt.Sprintf("helm pull %s --untar --untardir %s, or %s",
					pullArguments(needed.Name, needed.Repository, needed.Version), shell.Quote(filepath.Join(name, "charts")), fix)
			}
			return nil, fmt.Errorf("--chart: %s lacks its dependency %.60s: run %s", name, needed.Name, fix)
		}
	}
	return local, nil
}

// oversizedFile returns a file of a chart or of its dependencies that exceeds maxChartFile, or "". Helm limits only the
// total size of archives.
func oversizedFile(c *chart.Chart) string {
	for _, f := range c.Raw {
		if len(f.Data) > maxChartFile {
			return f.Name
		}
	}
	for _, dependency := range c.Dependencies() {
		if file := oversizedFile(dependency); file != "" {
			return path.Join("charts", dependency.Name(), file)
		}
	}
	return ""
}

var logOutput sync.Mutex

// limited runs the SDK within the limits, and suppresses its warnings, which quote values.
func limited[T any](ctx context.Context, work func() (T, error)) (T, error) {
	logOutput.Lock()
	defer logOutput.Unlock()
	defer log.SetOutput(log.Writer())
	log.SetOutput(io.Discard)
	return bounded.Work(ctx, renderTimeout, renderMemory, work)
}

// render adds the objects of the release to the set.
func (in *inputs) render(ctx context.Context, r *release) error {
	values, err := in.merged()
	if err != nil {
		return err
	}
	c := in.chart
	err = chartutil.ProcessDependencies(c.Chart, values)
	effective, invalid := valuesutil.CoalesceValues(c.Chart, values)
	if err != nil || invalid != nil {
		return c.renderError(errors.Join(err, invalid))
	}
	if err := in.validate(c.Chart, nil, effective, r.skipSchema); err != nil {
		return err
	}
	u := usage{inputs: in, values: values, execute: func(values map[string]any) (string, error) { return c.text(r, values) }}
	if u.output, err = u.execute(values); err != nil {
		return err
	}
	rendered, err := c.parse(r, u.output)
	if err := cmp.Or(u.check(), err); err != nil {
		return err
	}
	again := func(changed map[string]any) (*manifest.Set, error) {
		text, err := limited(ctx, func() (string, error) { return c.text(r, changed) })
		if err != nil {
			return nil, err
		}
		return c.parse(r, text)
	}
	o, others := newOrigins(in, values, rendered, again), in.set.Objects
	in.set.Render = func(more manifest.Object) ([]manifest.Object, error) {
		changed := map[string]any{}
		merge(changed, values)
		merge(changed, more.Object)
		for _, dependency := range c.Dependencies() { // of an umbrella chart
			if strings.Contains(dependency.Name()+dependency.Metadata.Home, "vault") {
				merge(changed, map[string]any{dependency.Name(): more.Object})
			}
		}
		set, err := again(changed)
		if err != nil {
			return nil, err
		}
		return slices.Concat(others, set.Objects), nil
	}
	in.set.Objects, in.set.Origin = append(in.set.Objects, rendered.Objects...), o.of
	in.notef("Chart %s %s was rendered as release %s in namespace %s. Findings about its defaults, or about a value whose line is unknown, point to %s:%d",
		c.Name(), c.Metadata.Version, r.name, r.namespace, o.fallback.file, o.fallback.line)
	if r.version != "" && !chartutil.IsCompatibleRange(r.version, c.Metadata.Version) {
		in.notef("%s specifies chart version %s, so what is deployed may differ: pass that version with --chart", r, shellWord(r.version, "of another format"))
	}
	return nil
}

// separator matches as Helm's own does.
var separator = regexp.MustCompile(`(?:^|\s*\n)---\s*`)

// output is the [manifest.Object.File] of rendered objects.
func (c *localChart) output() string { return "<output of chart " + c.Name() + ">" }

// text returns what helm template prints.
func (c *localChart) text(r *release, values map[string]any) (string, error) {
	capabilities := common.DefaultCapabilities.Copy()
	capabilities.KubeVersion = kubernetes
	const skipSchema = true // see validate
	all, err := valuesutil.ToRenderValuesWithSchemaValidation(c.Chart, values, common.ReleaseOptions{Name: r.name, Namespace: r.namespace, Revision: 1, IsInstall: true}, capabilities, skipSchema)
	if err != nil {
		return "", c.renderError(err)
	}
	files, err := engine.Render(c.Chart, all) // without a client and DNS, so lookup and getHostByName return nothing
	if err != nil {
		return "", c.renderError(err)
	}
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for _, document := range separator.Split(strings.TrimSpace(files[name]), -1) {
			if document != "" && path.Base(name) != "NOTES.txt" {
				fmt.Fprintf(&text, "---\n# Source: %s\n%s\n", bounded.Printable(name), strings.TrimSpace(document))
			}
		}
	}
	return text.String(), nil
}

func (c *localChart) parse(r *release, text string) (*manifest.Set, error) {
	if text == "" {
		return nil, fmt.Errorf("chart %s renders no object from these values: check that they enable the server", c.Name())
	}
	set, err := manifest.Parse(c.output(), []byte(text))
	if err != nil {
		return nil, err
	}
	for _, o := range set.Objects {
		if o.GetNamespace() == "" && !manifest.ClusterScoped(o.GetKind()) {
			o.SetNamespace(r.namespace)
		}
	}
	return set, nil
}

var (
	errRender    = errors.New("fails with these values")
	templateLine = regexp.MustCompile(`[\w./-]+/templates/[\w./-]+:\d+`)
	failedValue  = regexp.MustCompile(` at <(\.Values[\w.]*)>`)
	// chartMessage matches the message of a chart's call of fail or required.
	chartMessage = regexp.MustCompile(`^execution error at \([^)]*\): (.{1,200})`)
)

// renderError keeps only the position from an error of the SDK, which can quote an entire Vault configuration.
func (c *localChart) renderError(err error) error {
	var details string
	if at := templateLine.FindString(err.Error()); at != "" {
		details = " at " + at
	}
	if m := chartMessage.FindStringSubmatch(err.Error()); m != nil {
		details += " (" + bounded.Redact(m[1]) + ")"
	} else if m := failedValue.FindStringSubmatch(err.Error()); m != nil {
		details += " (" + m[1] + ")"
	}
	return fmt.Errorf("chart %s %w%s: run helm template for the full error", c.Name(), errRender, details)
}
