package nextstart

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// maxDifferences limits the settings that one warning lists.
const maxDifferences = 10

// harmlessSetting matches the settings with which Vault starts and serves, as long as their values are valid.
var harmlessSetting = regexp.MustCompile(`^(ui|log_(level|format)|(default|max)_lease_ttl|storage "raft"\.performance_multiplier)$`)

// checkDrift warns about the changes that take effect at the next start and are not known to break it.
func (s *Start) checkDrift(r *Report, config podspec.Config, next stanzas, live *Running) {
	// The pod that started first has missed the most changes.
	oldest := slices.MinFunc(live.responding(), func(a, b *running) int { return a.started().Compare(b.started()) })
	newest := slices.MaxFunc(live.responding(), func(a, b *running) int { return a.started().Compare(b.started()) })
	untested := newest == oldest || !s.upToDate(newest.pod)
	for _, content := range s.Contents {
		untested = untested || content.Changed.After(newest.started())
	}
	warn := r.Warn
	if untested {
		warn = func(format string, args ...any) { r.WarnOf(conformance.UntestedChange, format, args...) }
	}
	var changed []podspec.File
	for _, f := range config.Files {
		if at := s.Contents[f.Source].Changed; !at.IsZero() && at.After(oldest.started()) {
			changed = append(changed, f)
		}
	}
	switch {
	case oldest.hasConfig() && next.incomplete == nil && (len(changed) > 0 || !s.upToDate(oldest.pod)):
		const text = "the next start changes settings that pod %s runs with: %s"
		before, after := flatten(oldest.config), flatten(next)
		found := differences(before, after)
		isHarmless := func(name, _ string) bool { return harmlessSetting.MatchString(name) }
		maps.DeleteFunc(before, isHarmless)
		maps.DeleteFunc(after, isHarmless)
		if len(differences(before, after)) > 0 {
			warn(text, oldest.pod.Name, strings.Join(found, "; "))
		} else if len(found) > 0 {
			r.Warn(text, oldest.pod.Name, strings.Join(found, "; "))
		}
	case len(changed) > 0:
		warn("%s was modified at %s, after pod %s started; the pod has no readable copy of its configuration, so only the settings that Vault reports were compared",
			changed[0].Source, s.Contents[changed[0].Source].Changed.UTC().Format(time.RFC3339), oldest.pod.Name)
	}
	s.checkVariableDrift(r, oldest, warn)
}

// checkVariableDrift names the variables from Secrets and ConfigMaps that have changed, without their values.
func (s *Start) checkVariableDrift(r *Report, current *running, warn func(string, ...any)) {
	latest := s.Environment(s.Vault())
	for _, name := range slices.Sorted(maps.Keys(latest)) {
		v := latest[name]
		before, observed := current.environment[name]
		switch {
		case v.Source.Name == "":
		case v.Err != nil:
			r.skip(Settings, "the variables", v.Err)
		case observed && before != v.Value:
			warn("%s has changed since pod %s started; confirm that the new value works before a pod restarts", v.Origin(), current.pod.Name)
		case !observed && s.Contents[v.Source].Changed.After(current.started()):
			r.skip(Settings, "the variables from "+v.Source.String(), errors.New("it was modified after pod "+current.pod.Name+" started, and the running values require pods/exec"))
		}
	}
}

// flatten returns all settings under names such as `listener "tcp".address`. It omits nested blocks and disabled
// seals.
func flatten(all stanzas) vaulthcl.Attributes {
	flat, seen := vaulthcl.Attributes{}, map[string]int{}
	for _, one := range slices.Concat(all.Files, all.Stanzas) {
		if one.Enabled("disabled") && len(all.DeclaredSeals.Named(one.Name)) > 0 {
			continue
		}
		prefix := one.String()
		seen[prefix]++
		if one.Name == "listener" && seen[prefix] > 1 {
			prefix += fmt.Sprintf(" #%d", seen[prefix])
		}
		for name, value := range one.Attributes {
			flat[strings.TrimPrefix(prefix+"."+name, ".")] = value
		}
	}
	return flat
}

// harmlessValue matches the settings whose values may be shown: those at the top level and of listeners, and Raft's.
var harmlessValue = regexp.MustCompile(`^(\w+|listener .*|storage "raft"\.\w+)$`)

var credentialName = regexp.MustCompile(`token|secret|password|passphrase|pin$|key$|license$|retry_join`)

// differences lists the settings whose next value is not the running one, except those that are filled in at startup.
func differences(before, next vaulthcl.Attributes) []string {
	var found []string
	for _, name := range sets.List(sets.KeySet(before).Union(sets.KeySet(next))) {
		switch {
		case before[name] == next[name], !podspec.Literal(next[name]):
		case len(found) == maxDifferences:
			return append(found, "and more")
		case harmlessValue.MatchString(name) && !credentialName.MatchString(name):
			found = append(found, fmt.Sprintf("%s from %s to %s", name, shown(before[name]), shown(next[name])))
		default:
			found = append(found, name)
		}
	}
	return found
}

func shown(value string) string {
	if value == "" {
		return "unset"
	}
	return fmt.Sprintf("%.80q", value)
}
