package lint

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// locator finds the line that a message is about. Checks are written for clusters, so their messages name objects and
// settings instead of positions.
type locator struct {
	vault manifest.Vault
	// objects are those in Vault's namespace and the cluster by "KIND NAME", and all by "KIND NAMESPACE/NAME".
	objects map[string]manifest.Object
	config  []text
}

// text is a string in a manifest that holds a file.
type text struct {
	object manifest.Object
	path   []string
	name   string // the key or the variable
	data   string
}

func newLocator(s *store, vault manifest.Vault, start *nextstart.Start) *locator {
	l := &locator{vault: vault, objects: map[string]manifest.Object{}}
	for key, o := range s.index {
		if o.source.Unstructured == nil || o.source.Unstructured == vault.Unstructured {
			continue
		}
		l.objects[o.GetKind()+" "+key.namespace+"/"+key.name] = o.source
		if key.namespace == "" || key.namespace == s.namespace {
			l.objects[o.GetKind()+" "+key.name] = o.source
		}
	}
	for _, f := range start.Config().Files {
		if o, found := l.objects[string(f.Source.Kind)+" "+f.Source.Name]; found {
			l.config = append(l.config, text{o, dataPath(o, f.Key), f.Key, string(f.Data)})
		} else {
			l.config = append(l.config, text{vault.Object, append(l.container(), "env", f.Key, "value"), f.Key, string(f.Data)})
		}
	}
	return l
}

func (l *locator) container() []string {
	return []string{"spec", "template", "spec", "containers", l.vault.Container}
}

func dataPath(o manifest.Object, key string) []string {
	if plain, _ := o.Object["stringData"].(map[string]any); plain[key] != nil {
		return []string{"stringData", key}
	}
	return []string{"data", key}
}

func locationOf(o manifest.Object, line int) Location {
	return Location{File: o.File, Line: line, Object: o.String(), Template: o.Template}
}

// objectName matches "Service vault", "Secret vault/tls, key tls.crt" and "ConfigMap vault-config/vault.hcl".
var objectName = regexp.MustCompile(`\b([A-Z][A-Za-z]+) ([a-z0-9][a-z0-9.:-]*[a-z0-9]|[a-z0-9])(?:/([\w.-]*\w))?(?:, key ([\w.-]*\w))?`)

// locate prefers, in this order: a line of a file that the message cites, a setting that it mentions, an object that it
// names, any of the settings, and Vault's pod template.
func (l *locator) locate(message string, settings []string) Location {
	texts := slices.DeleteFunc(slices.Clone(l.config), func(t text) bool { return !strings.Contains(message, t.name) })
	if m := upgrade.LineInText.FindStringSubmatch(message); m != nil && len(texts) > 0 {
		line, _ := strconv.Atoi(m[1] + m[2])
		return texts[0].at(line)
	}
	named, key := l.named(message)
	if at := l.inContainer(message); named.Unstructured == nil && at != (Location{}) {
		return at
	}
	mentioned := mentionedIn(message, settings)
	for _, setting := range mentioned {
		if at, found := firstOf(inTexts(texts, setting), inObject(named, nil, setting), inTexts(l.config, setting), l.inWorkload(setting)); found {
			return at
		}
	}
	for _, setting := range settings {
		at, found := firstOf(inTexts(texts, setting), inObject(named, nil, setting))
		if named.Unstructured == nil && len(texts) == 0 {
			at, found = firstOf(inTexts(l.config, setting), l.inWorkload(setting))
		}
		if found {
			return at
		}
	}
	switch {
	case len(texts) > 0:
		return texts[0].at(0)
	case key != "":
		return locationOf(named, named.FieldLine(dataPath(named, key)...))
	case named.Unstructured != nil:
		return locationOf(named, named.Line)
	}
	return locationOf(l.vault.Object, l.vault.FieldLine("spec", "template", "spec"))
}

var commandOf = regexp.MustCompile(`the command of container ([a-z0-9-]+)`)

// inContainer locates a message about a container's command, unless Vault's configuration may be the cause.
func (l *locator) inContainer(message string) (at Location) {
	m := commandOf.FindStringSubmatch(message)
	if m == nil {
		return at
	}
	for _, list := range []string{"containers", "initContainers"} {
		fields := mentionedIn(message, []string{"readOnlyRootFilesystem"})
		if m[1] != l.vault.Container {
			fields = append(fields, "command", "args")
		}
		for _, field := range fields {
			at = cmp.Or(at, inObject(l.vault.Object, []string{"spec", "template", "spec", list, m[1]}, field))
		}
	}
	return at
}

// named returns the first object of the manifests that a message names, other than Vault's workload, with its key.
func (l *locator) named(message string) (o manifest.Object, key string) {
	for _, m := range objectName.FindAllStringSubmatch(message, -1) {
		if o, found := l.objects[m[1]+" "+m[2]+"/"+m[3]]; found {
			return o, m[4]
		}
		if o, found := l.objects[m[1]+" "+m[2]]; found && (m[3] == "" || m[1] == "ConfigMap" || m[1] == "Secret") {
			return o, cmp.Or(m[4], m[3])
		}
	}
	return manifest.Object{}, ""
}

// mentionedIn returns the settings in the order in which a message mentions them, also as words: "readiness probe".
func mentionedIn(message string, settings []string) []string {
	squeezed := strings.ToLower(strings.ReplaceAll(message, " ", ""))
	position := func(setting string) int { return strings.Index(squeezed, strings.ToLower(setting)) }
	mentioned := slices.DeleteFunc(slices.Clone(settings), func(setting string) bool { return position(setting) < 0 })
	slices.SortStableFunc(mentioned, func(a, b string) int { return cmp.Compare(position(a), position(b)) })
	return mentioned
}

func firstOf(candidates ...Location) (Location, bool) {
	at := cmp.Or(candidates...)
	return at, at != Location{}
}

func (t text) at(line int) Location { return locationOf(t.object, t.object.TextLine(line, t.path...)) }

// inTexts finds a setting in Vault's configuration. Of several lines, it prefers one that does not turn the setting off.
func inTexts(texts []text, setting string) (at Location) {
	assignment := regexp.MustCompile(`^[^#/]*?(^|[\s"{,])` + regexp.QuoteMeta(setting) + `"?\s*[=:"{]\s*"?(false\b|0\b)?`)
	for _, t := range texts {
		for i, line := range strings.Split(t.data, "\n") {
			switch m := assignment.FindStringSubmatch(line); {
			case m == nil:
			case m[2] == "":
				return t.at(i + 1)
			case at == Location{}:
				at = t.at(i + 1)
			}
		}
	}
	return at
}

func (l *locator) inWorkload(setting string) Location {
	return cmp.Or(inObject(l.vault.Object, l.container(), setting), inObject(l.vault.Object, []string{"spec"}, setting))
}

// inObject finds the least nested field with a name, or list item with that name, below a path.
func inObject(o manifest.Object, below []string, name string) Location {
	if o.Unstructured == nil {
		return Location{}
	}
	type node struct {
		path  []string
		value any
	}
	for queue := []node{{nil, o.Object}}; len(queue) > 0; queue = queue[1:] {
		path := queue[0].path
		if n := min(len(path), len(below)); !slices.Equal(path[:n], below[:n]) {
			continue
		}
		if len(path) > len(below) && path[len(path)-1] == name {
			return locationOf(o, o.FieldLine(path...))
		}
		switch value := queue[0].value.(type) {
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(value)) {
				queue = append(queue, node{append(slices.Clip(path), key), value[key]})
			}
		case []any:
			for i, item := range value {
				fields, _ := item.(map[string]any)
				key, _ := fields["name"].(string)
				queue = append(queue, node{append(slices.Clip(path), cmp.Or(key, strconv.Itoa(i))), item})
			}
		}
	}
	return Location{}
}
