package helmchart

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"helm.sh/helm/v4/pkg/strvals"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

// One reference can repeat most of the input, and one parameter can create a list of 65,536 items.
const (
	maxReferences = 32
	maxParameters = 128
)

// layer is one source of values.
type layer struct {
	values map[string]any
	file   string
	// line returns the line of a value, or of a line within its text if inText is not 0.
	line func(inText int, path []string) int
	// set applies an assignment such as that of helm --set. It is nil if values are merged instead.
	set func(into map[string]any) error
	// shared means that the values are also for other charts.
	shared bool
}

// inputs collects the values of a release.
type inputs struct {
	set   *manifest.Set
	chart *localChart
	// unused are the values files in the input that are not layers yet.
	unused []manifest.Object
	// shadowed has the fields that name a file of the chart, by the values file in the input that has the same path.
	shadowed map[string]field
	// layers are in the order of increasing precedence.
	layers []layer
	// start is the position of the release, or of the first values file.
	start position
	// variable has the paths of the values with a placeholder, and defaulted the variables whose default was used.
	variable  map[string]bool
	defaulted []string
}

func (in *inputs) notef(format string, args ...any) {
	in.set.Notes = append(in.set.Notes, fmt.Sprintf(format, args...))
}

func (in *inputs) collect(r *release) (err error) {
	switch {
	case r.object.value == nil:
	case kindOf(r.object.Object) == fluxRelease:
		err = in.collectFlux(r.object.at("spec"), r.chart != "")
	default:
		err = in.collectArgo(r.source)
	}
	if err != nil {
		return err
	}
	in.addUnused()
	for _, o := range in.set.ValuesInDirectories {
		if in.mayBeForRelease(o, r) && !slices.ContainsFunc(in.layers, func(l layer) bool { return l.file == o.File }) {
			in.set.Skipped = append(in.set.Skipped, o.File+" has values that the release does not name: to use it, pass it as well")
		}
	}
	in.start = (position{r.object.File, r.object.Line})
	if r.object.value == nil {
		in.start = position{in.layers[0].file, 1}
	}
	if r.chart == "" { // otherwise Helm passes the values to this chart as they are
		err = in.unwrap()
	}
	in.resolvePlaceholders(r)
	return err
}

// mayBeForRelease tells the values for this chart from those of other applications, which may use the same keys.
func (in *inputs) mayBeForRelease(o manifest.Object, r *release) bool {
	near := filepath.Dir(o.File) == filepath.Dir(r.object.File) || strings.Contains(o.File, in.chart.Name())
	return isVaultValues(o, near, in.chart.Name()) || near && in.chart.declaresAny(o.Object)
}

func (in *inputs) addUnused() {
	for _, o := range in.unused {
		if name, shadowed := in.shadowed[o.File]; shadowed {
			in.warnAt(name.File, name.line(), o.File+" is unused, because this path is read inside the chart: "+outsideChart)
		} else {
			in.layers = append(in.layers, layerOf(rootOf(o)))
		}
	}
	in.unused = nil
}

const notRendered = "%s changes the manifests in a way that vaultproof does not reproduce: pass the rendered manifests, such as the output of %s"

func (in *inputs) collectFlux(spec field, packaged bool) error {
	in.warnMisplaced(rootOf(spec.Object))
	in.warnMisplaced(spec, "values", "valuesFrom")
	in.warnMisplaced(spec.at("chart"))
	in.warnMisplaced(spec.at("chart", "spec"), "valuesFiles")
	if renderers := spec.at("postRenderers"); len(renderers.items()) > 0 {
		return renderers.errorf(notRendered, "postRenderers", "helm get manifest")
	}
	for _, name := range spec.at("chart", "spec", "valuesFiles").items() {
		if err := in.addFile(name, packaged, spec.at("chart", "spec", "ignoreMissingValuesFiles").value == true); err != nil {
			return err
		}
	}
	if references := spec.at("valuesFrom"); len(references.items()) > maxReferences {
		return references.errorf("valuesFrom has more than %d items: merge some of them", maxReferences)
	}
	var assignments []layer
	for _, reference := range spec.at("valuesFrom").items() {
		entry, found := in.entryOf(reference)
		target := reference.at("targetPath").text()
		what := fmt.Sprintf("%.20s %.253s", reference.at("kind").text(), reference.at("name").text())
		switch {
		case found && target != "":
			assignments = append(assignments, assignment(entry, target, entry.text(), strvals.ParseInto))
		case found:
			if err := in.addText(entry); err != nil {
				return err
			}
		case target == "" && len(in.unused) > 0: // Kustomize usually generates the object from a file
			in.notef("%s is used in place of %s", in.unused[0].File, what)
			in.layers, in.unused = append(in.layers, layerOf(rootOf(in.unused[0]))), in.unused[1:]
		case reference.at("optional").value == true:
			in.notef("The optional values in %s are not in the input, and were not used", what)
		default:
			return reference.errorf("the values in %s are not in the input: pass that object, with dummy credentials, or the values file that it is generated from", what)
		}
	}
	if err := in.addMapping(spec.at("values")); err != nil {
		return err
	}
	in.layers = append(in.layers, assignments...)
	return nil
}

// entryOf returns the decoded entry of the ConfigMap or Secret that an item of valuesFrom refers to.
func (in *inputs) entryOf(reference field) (field, bool) {
	key := cmp.Or(reference.at("valuesKey").text(), "values.yaml")
	for _, o := range slices.Backward(in.set.Objects) {
		if kindOf(o) != reference.at("kind").text() || o.GetName() != reference.at("name").text() ||
			o.GetNamespace() != "" && reference.GetNamespace() != "" && o.GetNamespace() != reference.GetNamespace() {
			continue
		}
		entry := rootOf(o).at("stringData", key)
		if entry.value == nil {
			entry = rootOf(o).at("data", key)
			if entry.value != nil && o.GetKind() == "Secret" {
				decoded, err := base64.StdEncoding.DecodeString(entry.text())
				entry.value = string(decoded)
				if err != nil {
					continue
				}
			}
		}
		if entry.value != nil && !strings.HasPrefix(entry.text(), "ENC[") { // SOPS
			return entry, true
		}
	}
	return field{}, false
}

func (in *inputs) collectArgo(source field) error {
	helm := source.at("helm")
	in.warnMisplaced(rootOf(source.Object).at("spec"))
	in.warnMisplaced(source, "helm")
	in.warnMisplaced(helm, "values", "valuesObject", "valueFiles")
	for _, f := range []field{source.at("plugin"), source.at("kustomize"), helm.at("fileParameters")} {
		if f.value != nil {
			return f.errorf(notRendered, f.path[len(f.path)-1], "argocd app manifests")
		}
	}
	for _, name := range helm.at("valueFiles").items() {
		packaged := source.at("chart").text() != "" && !strings.HasPrefix(name.text(), "$") && !strings.Contains(name.text(), "://")
		if err := in.addFile(name, packaged, helm.at("ignoreMissingValueFiles").value == true); err != nil {
			return err
		}
	}
	if parameters := helm.at("parameters"); len(parameters.items()) > maxParameters {
		return parameters.errorf("there are more than %d parameters: move some of them to valuesObject", maxParameters)
	}
	var err error
	if object := helm.at("valuesObject"); object.value != nil {
		if text := helm.at("values"); text.text() != "" {
			in.warnAt(text.File, text.line(), "helm.values is unused, because Argo CD reads only valuesObject if both are set: merge them")
		}
		err = in.addMapping(object)
	} else if text := helm.at("values"); text.text() != "" {
		err = in.addText(text)
	} else {
		err = in.addMapping(text)
	}
	for _, p := range helm.at("parameters").items() {
		parse := strvals.ParseInto
		if p.at("forceString").value == true {
			parse = strvals.ParseIntoString
		}
		in.layers = append(in.layers, assignment(p, p.at("name").text(), p.at("value").text(), parse))
	}
	return err
}

const outsideChart = "for a file in Git, use valuesFrom in Flux, or a source with ref in Argo CD"

// pathPrefix matches the part of a path that is relative to a repository, such as $values/ or ../../.
var pathPrefix = regexp.MustCompile(`^(\$[^/]*/|\.\./|/)+`)

// addFile adds a values file that a release names. It must be in the input or in the chart. Flux and Argo CD look for
// the files of a packaged chart only inside it.
func (in *inputs) addFile(name field, packaged, optional bool) error {
	wanted := pathPrefix.ReplaceAllString(path.Clean(name.text()), "")
	isWanted := func(o manifest.Object) bool {
		absolute, err := filepath.Abs(o.File)
		return err == nil && strings.HasSuffix(filepath.ToSlash(absolute), "/"+wanted)
	}
	i := slices.IndexFunc(in.unused, isWanted)
	if i >= 0 && packaged {
		in.shadowed[in.unused[i].File] = name
	} else if i >= 0 {
		in.layers, in.unused = append(in.layers, layerOf(rootOf(in.unused[i]))), slices.Delete(slices.Clone(in.unused), i, i+1)
		return nil
	}
	for _, f := range in.chart.Raw {
		if f.Name == path.Clean(name.text()) {
			o, err := manifest.ParseValues(filepath.Join(in.chart.path, f.Name), f.Data)
			if err == nil {
				in.layers = append(in.layers, layerOf(rootOf(o)))
			}
			return err
		}
	}
	// The path starts at the root of the repository, so the shortest match is meant.
	found := slices.DeleteFunc(slices.Clone(in.set.ValuesInDirectories), func(o manifest.Object) bool { return !isWanted(o) })
	depth := func(o manifest.Object) int { return strings.Count(o.File, string(filepath.Separator)) }
	slices.SortFunc(found, func(a, b manifest.Object) int { return depth(a) - depth(b) })
	switch {
	case !packaged && len(found) > 1 && (depth(found[0]) == depth(found[1]) || !strings.HasPrefix(name.text(), "$")):
		return name.errorf("this path matches both %s and %s: pass the right file as well", found[0].File, found[1].File)
	case !packaged && len(found) > 0:
		in.layers = append(in.layers, layerOf(rootOf(found[0])))
		return nil
	case !optional && packaged:
		return name.errorf("this path is read inside the chart, which has no such file: %s", outsideChart)
	case !optional:
		return name.errorf("the values file %s is not in the input: pass it as well", shellWord(wanted, "on this line"))
	}
	in.notef("The optional values file %s is not in the input, and was not used", shellWord(wanted, fmt.Sprintf("on line %d", name.line())))
	return nil
}

func (in *inputs) addMapping(f field) error {
	switch f.value.(type) {
	case nil:
	case map[string]any:
		in.layers = append(in.layers, layerOf(f))
	default:
		return f.errorf("%s must be a mapping of Helm values", strings.Join(f.path, "."))
	}
	return nil
}

// addText adds values that are YAML within a string.
func (in *inputs) addText(f field) error {
	o, err := manifest.ParseValues(fmt.Sprintf("the text at %s:%d", f.File, f.line()), []byte(f.text()))
	if err != nil {
		return err
	}
	for _, d := range (&manifest.Set{Values: []manifest.Object{o}}).Duplicates("") {
		in.warnAt(f.File, f.TextLine(d.Line, f.path...), "this key is repeated, so its earlier value is ignored: merge them")
	}
	in.layers = append(in.layers, layer{values: o.Unstructured.Object, file: f.File, line: func(inText int, path []string) int {
		return f.TextLine(o.TextLine(inText, path...), f.path...)
	}})
	return nil
}

func layerOf(f field) layer {
	values, _ := f.value.(map[string]any)
	return layer{values: values, file: f.File, line: func(inText int, path []string) int { return f.TextLine(inText, slices.Concat(f.path, path)...) }}
}

func assignment(f field, name, value string, parse func(string, map[string]any) error) layer {
	if !strings.HasPrefix(value, "{") { // a list
		value = strings.ReplaceAll(strings.ReplaceAll(value, `\,`, ","), ",", `\,`)
	}
	l := layer{values: map[string]any{}, file: f.File, line: func(int, []string) int { return f.line() }, set: func(into map[string]any) error {
		if parse(name+"="+value, into) != nil { // the error quotes the value
			return f.errorf("this parameter cannot be set: check that it is valid for helm --set")
		}
		return nil
	}}
	_ = l.set(l.values) // merged reports the error
	return l
}

// merged returns a copy of the effective values.
func (in *inputs) merged() (map[string]any, error) {
	all := map[string]any{}
	for _, l := range in.layers {
		if l.set == nil {
			merge(all, l.values)
		} else if err := l.set(all); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// merge merges as Helm does for several values files. A null stays, because it removes a default of the chart.
func merge(into, from map[string]any) {
	for key, value := range from {
		nested, isMap := value.(map[string]any)
		if existing, both := into[key].(map[string]any); isMap && both {
			merge(existing, nested)
		} else {
			into[key] = asInHelm(value)
		}
	}
}

// asInHelm returns a deep copy in which all numbers are float64, as in the values files that Helm reads.
func asInHelm(value any) any {
	return mapLeaves(nil, value, func(_ []string, leaf any) any {
		if number, ok := leaf.(int64); ok {
			return float64(number)
		}
		return leaf
	})
}

// mapLeaves returns a deep copy in which every scalar, empty mapping and empty list is converted.
func mapLeaves(path []string, value any, convert func(path []string, leaf any) any) any {
	switch original := value.(type) {
	case map[string]any:
		fields := make(map[string]any, len(original))
		for _, key := range keysOf(original) {
			fields[key] = mapLeaves(append(slices.Clip(path), key), original[key], convert)
		}
		value = fields
		if len(fields) > 0 {
			return fields
		}
	case []any:
		items := make([]any, len(original))
		for i, item := range original {
			items[i] = mapLeaves(append(slices.Clip(path), strconv.Itoa(i)), item, convert)
		}
		if len(items) > 0 {
			return items
		}
	}
	return convert(path, value)
}
