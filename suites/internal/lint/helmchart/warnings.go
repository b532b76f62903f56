package helmchart

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

// maxWarnings is more than lint prints, so that it reports that there are more.
const maxWarnings = 25

// dotted returns the path of a value for a message.
func dotted(path []string) string { return fmt.Sprintf("%.200s", strings.Join(path, ".")) }

// layerAt returns the layer that sets a value, or else its closest parent.
func (in *inputs) layerAt(path []string) layer {
	for ; len(path) > 0; path = path[:len(path)-1] {
		for _, l := range slices.Backward(in.layers) {
			if valueAt(l.values, path) != nil {
				return l
			}
		}
	}
	return layer{file: in.start.file, line: func(int, []string) int { return in.start.line }}
}

// decisiveValue matches the values that select Vault's mode, replicas, storage or configuration, even if misplaced.
var decisiveValue = regexp.MustCompile(`(?i)^(vault|openbao)$|(^|\.)(server|ha|raft|replicas|standalone|dataStorage|config)(\.enabled)?$`)

// warn adds a warning about a value, and returns it.
func (in *inputs) warn(path []string, problem string) manifest.Warning {
	l := in.layerAt(path)
	in.warnAt(l.file, l.line(0, path), dotted(path)+" "+problem)
	in.set.Warnings[len(in.set.Warnings)-1].Decisive = decisiveValue.MatchString(dotted(path))
	return in.set.Warnings[len(in.set.Warnings)-1]
}

func (in *inputs) warnAt(file string, line int, message string) {
	in.set.Warnings = append(in.set.Warnings, manifest.Warning{File: file, Line: line, Message: bounded.Redact(message)})
}

// warnMisplaced warns about the keys of a release that look like a source of values, other than the valid ones.
func (in *inputs) warnMisplaced(f field, valid ...string) {
	fields, _ := f.value.(map[string]any)
	for _, key := range keysOf(fields) {
		if (strings.HasPrefix(strings.ToLower(key), "value") || key == "helm" || key == "server") && !slices.Contains(valid, key) {
			in.warnAt(f.File, f.at(key).line(), dotted(f.at(key).path)+" is unused, because no values are read from there: check its spelling and indentation")
		}
	}
}

// misplacedSpace matches a key or a value in which a no-break space stands where YAML requires a regular one.
var misplacedSpace = regexp.MustCompile(`^([\w./-]+:|-)?\x{a0}|^\S+\x{a0}$`)

// rejectNoBreakSpaces reports values that are valid YAML, but not what they look like: Helm reads "enabled: false" with
// a no-break space as one string. Annotations are free text.
func (in *inputs) rejectNoBreakSpaces() (err error) {
	for _, l := range in.layers {
		mapLeaves(nil, l.values, func(path []string, leaf any) any {
			i := slices.IndexFunc(path, misplacedSpace.MatchString)
			text, _ := leaf.(string)
			annotation := len(path) > 1 && strings.HasSuffix(strings.ToLower(path[len(path)-2]), "annotations")
			if i >= 0 {
				path = path[:i+1]
			}
			if err == nil && (i >= 0 || misplacedSpace.MatchString(text) && !annotation) {
				err = fmt.Errorf("%s:%d: the key or the value of %s contains a no-break space (U+00A0): replace it with a regular space",
					l.file, l.line(0, path), strings.ReplaceAll(dotted(path), "\u00a0", ""))
			}
			return leaf
		})
	}
	return err
}
