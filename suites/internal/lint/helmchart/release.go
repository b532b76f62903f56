package helmchart

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

const (
	fluxRelease     = "HelmRelease.helm.toolkit.fluxcd.io"
	argoApplication = "Application.argoproj.io"
)

// release is an installation of a chart. Its object is nil for a bare values file.
type release struct {
	object          field
	name, namespace string
	// id is the name of the HelmRelease or the Application.
	id string
	// chart is empty if the chart is a directory in Git, or is named by another object.
	chart, version, repository string
	// source is the entry of an Application that has the chart.
	source field
	// skipSchema means that values which violate the chart's schema are installed.
	skipSchema bool
}

func (r *release) String() string { return r.object.Object.String() + " at " + r.object.Position() }

func kindOf(o manifest.Object) string { return o.GroupVersionKind().GroupKind().String() }

func (r *release) hasName(name string) bool { return name != "" && (r.id == name || r.name == name) }

func where(from []*release, keep func(*release) bool) []*release {
	return slices.DeleteFunc(slices.Clone(from), func(r *release) bool { return !keep(r) })
}

// releasesOf returns the releases of a chart. If none names the chart, those that name no chart are selected by their own
// name, or else those that an ApplicationSet generates.
func releasesOf(set *manifest.Set, charts ...string) []*release {
	var all, generated []*release
	for _, o := range set.Objects {
		switch kindOf(o) {
		case fluxRelease:
			all = append(all, fluxReleaseOf(set, rootOf(o)))
		case argoApplication:
			all = append(all, argoReleasesOf(rootOf(o))...)
		case argoApplicationSet:
			generated = append(generated, generatedReleasesOf(rootOf(o))...)
		}
	}
	ofChart := func(r *release) bool { return slices.Contains(charts, path.Base(r.chart)) }
	found, generated := where(all, ofChart), where(generated, ofChart)
	if len(found) == 0 {
		found = where(all, func(r *release) bool {
			return r.chart == "" && (len(all) == 1 && len(generated) == 0 || slices.Contains(charts, r.id))
		})
	}
	if len(found) == 0 {
		return generated
	}
	return found
}

// selectRelease returns the release of a chart; nil if there is none.
func selectRelease(set *manifest.Set, opts Options, charts ...string) (*release, error) {
	found := releasesOf(set, charts...)
	for _, selects := range []func(*release) bool{
		func(r *release) bool { return opts.Namespace != "" && r.namespace == opts.Namespace },
		func(r *release) bool { return r.hasName(opts.Release) },
		func(r *release) bool { return r.id == opts.Release },
	} {
		if selected := where(found, selects); len(selected) > 0 {
			found = selected
		}
	}
	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		return found[0], nil
	}
	first, second, fix := found[0], found[1], ""
	if first.id != second.id {
		fix = fmt.Sprintf("select one with --release %s or --release %s, or ", shellWord(first.id, "NAME"), shellWord(second.id, "NAME"))
	} else if first.namespace != second.namespace {
		fix = "select one with --namespace, or "
	}
	return nil, unselected{fmt.Errorf("%s and %s both install the chart: %spass the files of one environment", first, second, fix)}
}

// notEvaluated returns an error if an object installs the chart in a way that has no release.
func notEvaluated(set *manifest.Set, chart string) error {
	for _, o := range set.Objects {
		if kind := kindOf(o); (kind == argoApplicationSet || kind == "HelmChart.helm.cattle.io") && namesChart(o, chart) {
			return rootOf(o).errorf("%s is not evaluated: pass only its Helm values in a file or, "+
				"for an ApplicationSet, the output of argocd appset generate -o yaml", o)
		}
	}
	return nil
}

// namesChart reports whether a value in an object is the name of a chart, or a path that ends with it.
func namesChart(o manifest.Object, chart string) (found bool) {
	mapLeaves(nil, o.Object["spec"], func(_ []string, leaf any) any {
		found = found || path.Base(fmt.Sprint(leaf)) == chart
		return leaf
	})
	return found
}

func fluxReleaseOf(set *manifest.Set, o field) *release {
	spec := o.at("spec")
	chart, target := spec.at("chart", "spec"), spec.at("targetNamespace").text()
	r := &release{
		object: o, id: o.GetName(), name: cmp.Or(spec.at("releaseName").text(), strings.TrimPrefix(target+"-"+o.GetName(), "-")), namespace: cmp.Or(target, o.GetNamespace()),
		skipSchema: spec.at("install", "disableSchemaValidation").value == true || spec.at("upgrade", "disableSchemaValidation").value == true,
	}
	if kind := chart.at("sourceRef", "kind").text(); kind == "GitRepository" || kind == "Bucket" {
		return r
	}
	r.chart, r.version = chart.at("chart").text(), chart.at("version").text()
	for _, other := range set.Objects {
		if other.GetKind() == "HelmRepository" && other.GetName() == chart.at("sourceRef", "name").text() {
			repository := rootOf(other).at("spec")
			r.repository = repository.at("url").text()
		}
	}
	return r
}

func argoReleasesOf(o field) (all []*release) {
	sources := o.at("spec", "sources").items()
	if len(sources) == 0 {
		sources = []field{o.at("spec", "source")}
	}
	for _, s := range sources {
		r := &release{object: o, source: s, id: o.at("metadata", "name").text(), namespace: o.at("spec", "destination", "namespace").text()}
		r.name = cmp.Or(s.at("helm", "releaseName").text(), r.id)
		r.skipSchema = s.at("helm", "skipSchemaValidation").value == true
		r.chart = s.at("chart").text()
		if r.chart != "" {
			r.version, r.repository = s.at("targetRevision").text(), s.at("repoURL").text()
			if !strings.Contains(r.repository, "://") {
				r.repository = "oci://" + r.repository
			}
		}
		if r.chart != "" || s.at("helm").value != nil || len(sources) == 1 {
			all = append(all, r)
		}
	}
	return all
}

var (
	plainWord    = regexp.MustCompile(`^\w[\w./:+-]{0,200}$`)
	versionRange = regexp.MustCompile(`^[\d<>=~^*][\w.<>=~^*|, +-]{0,60}$`)
)

// shellWord returns a text of the input for a command that the user may paste into a shell. It returns the placeholder
// for anything unusual, such as a URL with credentials.
func shellWord(text, placeholder string) string {
	switch {
	case plainWord.MatchString(text):
		return text
	case versionRange.MatchString(text):
		return "'" + text + "'"
	}
	return placeholder
}

// pullArguments returns the arguments with which helm pull and helm template find a chart.
func pullArguments(chart, repository, version string) string {
	arguments := shellWord(chart, "CHART") + " --repo " + shellWord(repository, "URL")
	if strings.HasPrefix(repository, "oci://") {
		arguments = shellWord(strings.TrimSuffix(repository, "/")+"/"+chart, "URL")
	}
	if version != "" {
		arguments += " --version " + shellWord(version, "VERSION")
	}
	return arguments
}

// field is a value in an object, with its path. The value is nil if the field is not set.
type field struct {
	manifest.Object
	path  []string
	value any
}

func rootOf(o manifest.Object) field { return field{Object: o, value: o.Unstructured.Object} }

func (f field) at(path ...string) field {
	return field{f.Object, slices.Concat(f.path, path), valueAt(f.value, path)}
}

func (f field) items() (items []field) {
	list, _ := f.value.([]any)
	for i := range list {
		items = append(items, f.at(strconv.Itoa(i)))
	}
	return items
}

// text returns a scalar as a string; empty for any other value.
func (f field) text() string {
	switch f.value.(type) {
	case string, bool, int64, float64:
		return fmt.Sprint(f.value)
	}
	return ""
}

func (f field) line() int { return f.FieldLine(f.path...) }

// errorf returns an error about the field, which starts with its position.
func (f field) errorf(format string, args ...any) error {
	return fmt.Errorf("%s:%d: %s", f.File, f.line(), fmt.Sprintf(format, args...))
}

// valueAt follows keys and list indexes; nil if there is no such value.
func valueAt(value any, path []string) any {
	for _, name := range path {
		switch parent := value.(type) {
		case map[string]any:
			value = parent[name]
		case []any:
			i, err := strconv.Atoi(name)
			if err != nil || i < 0 || i >= len(parent) {
				return nil
			}
			value = parent[i]
		default:
			return nil
		}
	}
	return value
}

const argoApplicationSet = "ApplicationSet.argoproj.io"

// maxElements limits the copies of an ApplicationSet's template.
const maxElements = 100

// parameter matches {{name}}, and {{ .name }} of a Go template.
var parameter = regexp.MustCompile(`\{\{ *\.?([\w.-]+) *\}\}`)

// generatedReleasesOf returns the releases of an ApplicationSet, as far as they do not depend on a cluster or on Git:
// one for each element of a list generator, and one for any other generator if the chart's source has no parameter.
func generatedReleasesOf(o field) (all []*release) {
	template := o.at("spec", "template")
	if template.value == nil || o.at("spec", "templatePatch").value != nil {
		return nil
	}
	var elements []field
	var otherGenerator bool
	for _, generator := range o.at("spec", "generators").items() {
		for _, kind := range []string{"list", "clusters", "git", "matrix", "merge"} {
			if generator.at(kind, "template").value != nil { // it overrides the template
				return nil
			}
		}
		listed := generator.at("list", "elements").items()
		elements, otherGenerator = append(elements, listed...), otherGenerator || len(listed) == 0
	}
	if otherGenerator {
		elements = append(elements, field{})
	}
	for _, element := range elements[:min(len(elements), maxElements)] {
		application := template
		application.value = withParameters(template.value, element.value)
		for _, r := range argoReleasesOf(application) {
			// The chart's own templates in the values, such as {{ .Release.Name }}, are not parameters.
			source := chartAction.ReplaceAllString(fmt.Sprint(r.chart, r.source.at("helm").value), "")
			if r.chart != "" && !strings.Contains(source, "{{") {
				all = append(all, r)
			}
		}
	}
	return all
}

var chartAction = regexp.MustCompile(`\{\{-? *(\.(Release|Values|Chart)\.|(include|template) ")[^{}]*\}\}`)

// withParameters returns a copy of a template in which the parameters that an element has are replaced.
func withParameters(template, element any) any {
	return mapLeaves(nil, template, func(_ []string, leaf any) any {
		text, isText := leaf.(string)
		if !isText {
			return leaf
		}
		return parameter.ReplaceAllStringFunc(text, func(match string) string {
			value := field{value: valueAt(element, strings.Split(parameter.FindStringSubmatch(match)[1], "."))}
			if value.value == nil || value.value != "" && value.text() == "" {
				return match
			}
			return value.text()
		})
	})
}
