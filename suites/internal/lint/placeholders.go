package lint

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

var (
	// placeholderPattern matches what Flux, envsubst, Argo CD's plugins and vals replace before an object is applied.
	// The groups are the name and the default of a variable.
	placeholderPattern = regexp.MustCompile(`\$\{([A-Za-z_][\w.]*)(?:(?::=|:-|=)([^{}]*)|[^{}]*)\}|\$ARGOCD_\w+|<path:[^<>]+>|\bref\+\w+://[^\s"']+`)
	// podVariable matches the names that are meant for the pod's environment, which no deployment tool knows.
	podVariable = regexp.MustCompile(`^(HOSTNAME|(\w+_)?(POD|HOST|NODE)_(NAME|IP|NAMESPACE))$`)
	// scriptField matches the fields whose variables belong to a shell.
	scriptField = regexp.MustCompile(`^(command|args)$|\.sh$`)
	// configLine matches a line of HCL or JSON, with the name and the value of its setting.
	configLine = regexp.MustCompile(`^(\s*(?:"?(\w+)"?\s*[=:]\s*)?)(.*?)(,?\s*)$`)
	notInLabel = regexp.MustCompile(`\W+`)
)

// stanzaField is the entry of [placeholders.fields] for a placeholder that stands for entire lines of the configuration.
const stanzaField = "<stanza>"

// placeholders finds the values that are substituted after lint has run, and replaces those that could not be parsed.
type placeholders struct {
	// substituted means that the input shows a tool that substitutes variables.
	substituted bool
	// environment has the variables of Vault's pod, and defined those that a Flux Kustomization sets.
	environment, defined map[string]bool
	// found are the placeholders in Vault's objects, by their names without defaults and arguments, which may be secret.
	found map[string]bool
	// fields are the names of the fields and settings whose value is unknown, alone and after their kind.
	fields map[string]bool
	// identities are the names and namespaces with a placeholder. A message that only names an object is certain.
	identities []string
	// replicas stands for an unknown number of pods.
	replicas int64
	// podLabels are the labels of the pods of Vault's workload, with stand-ins.
	workload  *unstructured.Unstructured
	podLabels map[string]string
}

func newPlaceholders(set *manifest.Set, owner *ownership) *placeholders {
	p := &placeholders{
		environment: map[string]bool{}, defined: map[string]bool{}, found: map[string]bool{}, fields: map[string]bool{},
		substituted: slices.ContainsFunc(set.Warnings, func(w manifest.Warning) bool { return w.Placeholder }), replicas: 1,
		workload: owner.vault.Unstructured,
	}
	selector, _, _ := unstructured.NestedStringMap(owner.vault.Object.Object, "spec", "selector", "matchLabels")
	p.podLabels = map[string]string{}
	for key, value := range owner.podLabels {
		if mayBecome(value, selector[key]) {
			value = selector[key]
		}
		p.podLabels[key] = asLabel(value)
	}
	forEachText(nil, owner.vault.Object.Object, func(path []string, text string) {
		if slices.Contains(path, "env") && path[len(path)-1] == "name" {
			p.environment[text] = true
		}
	})
	for _, o := range slices.Concat(set.Objects, set.Elsewhere) {
		if postBuild, found, _ := unstructured.NestedMap(o.Object, "spec", "postBuild"); found {
			p.substituted = true
			variables, _ := postBuild["substitute"].(map[string]any)
			for name := range variables {
				p.defined[name] = true
			}
		}
		if owner.own[o.Unstructured] {
			forEachText(nil, o.Object, func(_ []string, text string) {
				if strings.Contains(text, "retry_join") || strings.Contains(text, "service_registration") {
					p.replicas = 3
				}
			})
		}
	}
	return p
}

// nameOf returns a match of placeholderPattern without its default or argument.
func nameOf(match []string) string {
	switch {
	case match[1] != "":
		return "${" + match[1] + "}"
	case strings.HasPrefix(match[0], "$"):
		return match[0]
	}
	return match[0][:strings.Index(match[0], ":")+1] + "…"
}

// in returns the placeholders in a text that a deployment tool replaces. In a file, a name in capitals may also be a
// variable that its author expects Vault to expand, which is a defect.
func (p *placeholders) in(text string, isFile bool) [][]string {
	if !strings.ContainsAny(text, "$<+") {
		return nil
	}
	return slices.DeleteFunc(placeholderPattern.FindAllStringSubmatch(text, -1), func(m []string) bool {
		name := m[1]
		forPod := p.environment[name] || podVariable.MatchString(name) || isFile && !p.substituted && name == strings.ToUpper(name)
		return name != "" && !p.defined[name] && (forPod || strings.Contains(text, "$"+m[0])) // $${NAME} is escaped
	})
}

// resolve returns an object with a stand-in for each placeholder that Kubernetes or Vault could not parse. It does not
// modify its argument. own records what is unknown.
func (p *placeholders) resolve(o manifest.Object, own bool) map[string]any {
	var has bool
	forEachText(nil, o.Object, func(_ []string, text string) { has = has || len(p.in(text, false)) > 0 })
	isRelease := strings.HasSuffix(o.GroupVersionKind().Group, ".fluxcd.io") || o.GroupVersionKind().Group == "argoproj.io"
	if !has || isRelease || o.GetAnnotations()["kustomize.toolkit.fluxcd.io/substitute"] == "disabled" {
		return o.Object
	}
	r := resolver{placeholders: p, kind: o.GroupVersionKind()}
	r.forVaultPods = own && (o.Unstructured == p.workload || slices.Contains(attachedKinds, o.GetKind()))
	if !own {
		other := *p
		other.found, other.fields = map[string]bool{}, map[string]bool{}
		r.placeholders = &other
	} else if o.Unstructured != p.workload && slices.Contains([]string{"Deployment", "StatefulSet", "DaemonSet"}, o.GetKind()) {
		other := *p // a field of the injector, such as its replicas, says nothing about Vault's
		other.fields = map[string]bool{}
		r.placeholders = &other
	}
	for _, name := range []string{o.GetName(), o.GetNamespace()} {
		if placeholderPattern.MatchString(name) && !slices.Contains(p.identities, name) {
			p.identities = append(p.identities, name)
		}
	}
	fields, _ := r.value(nil, o.Object, func(v any) any { return v }).(map[string]any)
	return fields
}

// resolver resolves the fields of one object.
type resolver struct {
	*placeholders
	kind schema.GroupVersionKind
	// forVaultPods means that a label with a placeholder is taken for that of Vault's pods, if it can become that.
	forVaultPods bool
}

// value returns a resolved copy. alone returns an object that has nothing but its argument at the path.
func (r resolver) value(path []string, value any, alone func(any) any) any {
	switch value := value.(type) {
	case map[string]any:
		fields := maps.Clone(value)
		for key, field := range value {
			if !scriptField.MatchString(key) {
				fields[key] = r.value(append(slices.Clip(path), key), field, func(v any) any { return alone(map[string]any{key: v}) })
			}
		}
		return fields
	case []any:
		items := make([]any, len(value))
		for i, item := range value {
			items[i] = r.value(path, item, func(v any) any { return alone([]any{v}) })
		}
		return items
	case string:
		if path[0] == "data" || path[0] == "stringData" || strings.Contains(value, "\n") {
			return r.file(value)
		}
		return r.scalar(path, value, alone)
	}
	return value
}

func (r resolver) scalar(path []string, text string, alone func(any) any) any {
	matches := r.in(text, false)
	if len(matches) == 0 {
		return text
	}
	for _, m := range matches {
		r.found[nameOf(m)] = true
	}
	key, parent := path[len(path)-1], path[max(0, len(path)-2)]
	r.fields[key], r.fields[parent], r.fields[r.kind.Kind+"."+key] = true, true, true
	if slices.Contains([]string{"labels", "matchLabels", "selector"}, parent) || key == "values" {
		if r.forVaultPods && mayBecome(text, r.podLabels[key]) {
			return r.podLabels[key]
		}
		return asLabel(text)
	}
	isIntOrString := r.accepts(alone(1)) && !r.accepts(alone(true)) // such as a port, whose string must be a name
	if r.accepts(alone(text)) && !isIntOrString {
		return text
	}
	standIns := []any{"1Gi", int64(100), false}
	switch {
	case key == "replicas":
		standIns = []any{r.replicas}
	case strings.HasSuffix(strings.ToLower(key), "port"), key == "number":
		standIns = []any{int64(8200)}
	case key == "maxUnavailable", key == "maxSkew", key == "cpu":
		standIns = []any{int64(1)}
	}
	if fallback := matches[0][2]; fallback != "" && matches[0][0] == text {
		standIns = slices.Insert(standIns, 0, typed(fallback))
	}
	for _, standIn := range standIns {
		if r.accepts(alone(standIn)) {
			return standIn
		}
	}
	return nil // it stands for a list or a mapping
}

// accepts reports whether the fields have the right types for a built-in kind.
func (r resolver) accepts(fields any) bool {
	object, err := scheme.Scheme.New(r.kind)
	if err != nil {
		return true
	}
	text, err := json.Marshal(fields)
	return err == nil && json.Unmarshal(text, object) == nil
}

// typed converts a default as YAML does.
func typed(text string) any {
	if number, err := strconv.ParseInt(text, 10, 64); err == nil {
		return number
	}
	if text == "true" || text == "false" {
		return text == "true"
	}
	return text
}

// mayBecome reports whether the placeholders in a text can be replaced so that it equals a value.
func mayBecome(text, value string) bool {
	parts := placeholderPattern.Split(text, -1)
	return len(parts) > 1 && value != "" && strings.HasPrefix(value, parts[0]) && strings.HasSuffix(value, parts[len(parts)-1])
}

// asLabel returns a valid label value, which is the same for the same placeholders.
func asLabel(text string) string {
	return placeholderPattern.ReplaceAllStringFunc(text, func(match string) string {
		m := placeholderPattern.FindStringSubmatch(match)
		return cmp.Or(m[2], strings.Trim(notInLabel.ReplaceAllString(nameOf(m), ""), "_"))
	})
}

// file quotes the placeholders that are an entire value, and removes those that are an entire line.
func (r resolver) file(text string) string {
	if strings.HasPrefix(text, "#!") || len(r.in(text, true)) == 0 {
		return text
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		matches, parts := r.in(line, true), configLine.FindStringSubmatch(line)
		if len(matches) == 0 || parts == nil || strings.HasPrefix(parts[3], "#") || strings.HasPrefix(parts[3], "//") {
			continue
		}
		for _, m := range matches {
			r.found[nameOf(m)] = true
		}
		r.fields[parts[2]] = true
		switch {
		case parts[3] != matches[0][0] || len(lines) == 1:
		case parts[2] != "":
			lines[i] = parts[1] + strconv.Quote(parts[3]) + parts[4]
		default:
			lines[i], r.fields[stanzaField] = "", true
		}
	}
	return strings.Join(lines, "\n")
}

// quotedIn reports whether a message has a placeholder other than in the name of an object.
func (p *placeholders) quotedIn(message string) bool {
	for _, identity := range p.identities {
		message = strings.NewReplacer(" "+identity, " ", "/"+identity, "/").Replace(message)
	}
	for name := range p.found {
		if strings.Contains(message, strings.TrimRight(name, "}…")) {
			return true
		}
	}
	return false
}
