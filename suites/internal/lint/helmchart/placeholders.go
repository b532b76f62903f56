package helmchart

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

var (
	// fluxDefault matches ${NAME:=default} and its variants, and the escape $${.
	fluxDefault  = regexp.MustCompile(`\$\$\{|\$\{(\w+)(?::=|:-|=)([^{}]*)\}`)
	fluxVariable = regexp.MustCompile(`\$\{\w+\}`)
	// placeholder matches what Flux, envsubst, Terraform, Argo CD and its Vault plugin, vals, SOPS, Jinja and CI systems
	// replace. A match excludes defaults and arguments, which may be secret.
	placeholder = regexp.MustCompile(`\$?\$\{[{ ]*[\w.]+(?: *\}+)?|\$ARGOCD_\w+|^\$[A-Z][A-Z_]+$|<path:|^<[\w-]+>$|<[A-Z][A-Z_-]+>|` +
		`ref\+\w+://|^ENC\[|#\{[\w.]+\}|\b__[A-Z][A-Z_]*__\b|\{\{ *\.?[a-z][\w.]* *\}\}`)
	// notPlaceholder matches an escaped variable, and the template actions that look like a variable.
	notPlaceholder = regexp.MustCompile(`^\$\$|^\{\{ *(end|else) *\}\}`)
	comment        = regexp.MustCompile(`^\s*(#[^{]|//)`)
	// scriptKey matches the keys of commands, whose variables belong to the container's shell.
	scriptKey = regexp.MustCompile(`(?i)(command|args|script|postStart|preStop|\.sh)$`)
)

// withDefaults replaces the variables that have a default, as Flux does if they are not set.
func (in *inputs) withDefaults(text string) string {
	return fluxDefault.ReplaceAllStringFunc(text, func(match string) string {
		m := fluxDefault.FindStringSubmatch(match)
		if m[1] == "" {
			return "${"
		}
		in.defaulted = append(in.defaulted, m[1])
		return m[2]
	})
}

// resolvePlaceholders applies Flux's defaults to the values, and warns about the placeholders that remain.
func (in *inputs) resolvePlaceholders(r *release) {
	flux := r.object.value == nil ||
		kindOf(r.object.Object) == fluxRelease && r.object.GetAnnotations()["kustomize.toolkit.fluxcd.io/substitute"] != "disabled"
	if flux {
		r.name, r.namespace, r.version = in.withDefaults(r.name), in.withDefaults(r.namespace), in.withDefaults(r.version)
	}
	for i, l := range in.layers {
		in.layers[i].values, _ = mapLeaves(nil, l.values, func(path []string, value any) any {
			if text, ok := value.(string); ok {
				value = in.resolve(l, path, text, flux && l.set == nil)
			}
			// A template would take the placeholder of a number for 0, which causes false findings.
			text, _ := value.(string)
			if number, ok := valueAt(in.chart.Values, path).(float64); ok && placeholder.MatchString(text) {
				return number
			}
			return value
		}).(map[string]any)
	}
	if slices.Sort(in.defaulted); len(in.defaulted) > 0 {
		in.notef("The defaults of these Flux variables were used: %.300s. For other values, pass the output of flux envsubst",
			strings.Join(slices.Compact(in.defaulted), ", "))
	}
}

func (in *inputs) resolve(l layer, path []string, text string, flux bool) any {
	if slices.ContainsFunc(path, scriptKey.MatchString) {
		return strings.ReplaceAll(text, "$${", "${")
	}
	for i, line := range strings.Split(text, "\n") {
		for _, at := range placeholder.FindAllStringIndex(line, maxWarnings) {
			name, resolved := line[at[0]:at[1]], fluxDefault.FindStringIndex(line[at[0]:])
			if notPlaceholder.MatchString(name) || comment.MatchString(line) {
				continue
			}
			in.variable[dotted(path)] = true
			if (!flux || resolved == nil || resolved[0] > 0) && len(in.set.Warnings) < maxWarnings {
				in.set.Warnings = append(in.set.Warnings, manifest.Warning{File: l.file, Line: l.line(i+1, path), Placeholder: true, Message: fmt.Sprintf(
					"%s has the placeholder %.60s, so its real value was not checked: substitute it first", dotted(path), bounded.Redact(name))})
			}
		}
	}
	if !flux {
		return text
	}
	resolved := in.withDefaults(text)
	if resolved != text && fluxDefault.FindString(text) == text { // Flux substitutes before the YAML is parsed
		if o, err := manifest.ParseValues(l.file, []byte("value: "+cmp.Or(resolved, `""`))); err == nil {
			return o.Object["value"]
		}
	}
	return resolved
}

// rename applies the name and the namespace that a release is rendered with to the objects and values that have the
// same placeholders, so that they still refer to each other.
func (in *inputs) rename(written, rendered *release) {
	if !placeholder.MatchString(written.name) && !placeholder.MatchString(written.namespace) {
		return
	}
	replace := func(text, old, new string) string {
		if old == new || !placeholder.MatchString(old) {
			return text
		}
		return strings.ReplaceAll(text, old, new)
	}
	renamed := func(fields map[string]any) map[string]any {
		result, _ := mapLeaves(nil, fields, func(path []string, leaf any) any {
			text, isText := leaf.(string)
			if !isText {
				return leaf
			}
			key := path[len(path)-1]
			if key != "namespace" && key != "kubernetes.io/metadata.name" && fields["kind"] != "Namespace" {
				text = replace(text, written.name, rendered.name)
			}
			return replace(text, written.namespace, rendered.namespace)
		}).(map[string]any)
		return result
	}
	for _, o := range in.set.Objects {
		o.Unstructured.Object = renamed(o.Unstructured.Object)
	}
	for i, l := range in.layers {
		in.layers[i].values = renamed(l.values)
	}
}

var outputLine = regexp.MustCompile(`(<output of chart [^>]*>):(\d+)`)

// Explain rewrites an error about rendered objects, which the user cannot see, so that it points to the values and
// to the placeholders that may have caused it.
func Explain(set *manifest.Set, err error) error {
	if err == nil || !outputLine.MatchString(err.Error()) && !errors.Is(err, errRender) {
		return err
	}
	message := err.Error()
	if m := outputLine.FindStringSubmatch(message); m != nil && set.Origin != nil {
		line, _ := strconv.Atoi(m[2])
		file, line := set.Origin(m[1], line)
		message = strings.Replace(message, m[0], fmt.Sprintf("%s:%d", file, line), 1)
	}
	for _, w := range set.Warnings {
		if w.Placeholder {
			message += "; " + w.String()
		}
	}
	return errors.New(message)
}
