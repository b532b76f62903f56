package upgrade

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// wildcard is a name or a metadata value that contains + or *.
type wildcard struct {
	parameter string // of a policy template, such as identity.entity.name
	owner     string // the API path of the entity or group
	name      string // describes the entity, alias or group by its name
}

// readNames finds the wildcards in entities, their aliases and groups. It requires the policies.
func (f *facts) readNames(ctx context.Context, client *api.Client) error {
	for _, kind := range []string{"entity", "group"} {
		base := "identity/" + kind + "/id"
		list, err := client.Logical().ListWithContext(ctx, base)
		if err != nil {
			return err
		}
		if list == nil {
			continue
		}
		// The list has all names. Metadata takes one request for each entry.
		entries := walk.Fields(list.Data).Object("key_info")
		if len(entries) > maxEntities {
			f.metadataSkipped = fmt.Errorf("%w: %d under identity/%s", errTooMany, len(entries), kind)
		}
		for _, id := range slices.Sorted(maps.Keys(entries)) {
			path := base + "/" + id
			data := entries.Object(id)
			if len(entries) <= maxEntities {
				full, err := client.Logical().ReadWithContext(ctx, path)
				if err != nil {
					return err
				}
				if full == nil {
					continue
				}
				data = full.Data
			}
			f.noteIdentity(kind, id, path, data)
		}
	}
	if slices.ContainsFunc(templates(f), func(t pathTemplate) bool { return strings.Contains(t.parameter, "metadata.") }) {
		return f.metadataSkipped
	}
	return nil
}

// noteIdentity records the wildcards of an entity or group under each template parameter that expands to them.
func (f *facts) noteIdentity(kind, id, path string, data map[string]any) {
	if kind == "group" {
		f.noteWildcards("identity.groups.ids."+id, kind, path, data)
		f.noteWildcards(fmt.Sprint("identity.groups.names.", data["name"]), kind, path, data)
		return
	}
	f.noteWildcards("identity.entity", kind, path, data)
	for _, alias := range kube.Items(data, "aliases") {
		f.noteWildcards(fmt.Sprint("identity.entity.aliases.", alias["mount_accessor"]), "alias", path, alias)
	}
}

func (f *facts) noteWildcards(prefix, kind, owner string, data walk.Fields) {
	name := data.Text("name")
	note := func(field string, value any) {
		if text, _ := value.(string); strings.ContainsAny(text, "+*") {
			f.wildcards = append(f.wildcards, wildcard{prefix + "." + field, owner, fmt.Sprintf("%s %q", kind, name)})
		}
	}
	note("name", data["name"])
	for _, field := range []string{"metadata", "custom_metadata"} {
		for key, value := range data.Object(field) {
			note(field+"."+key, value)
		}
	}
}

// pathTemplate is one identity parameter in a policy path.
type pathTemplate struct{ policy, path, parameter string }

var identityParameter = regexp.MustCompile(`\{\{\s*(identity\..*?)\s*\}\}`)

func templates(f *facts) (found []pathTemplate) {
	for _, rule := range f.policyRules() {
		for _, match := range identityParameter.FindAllStringSubmatch(rule.Label, -1) {
			found = append(found, pathTemplate{rule.File.Name, rule.Label, match[1]})
		}
	}
	return found
}

func noTemplatedPath(f *facts) bool { return len(templates(f)) == 0 }

func templatedWildcards(f *facts) (hits []Hit) {
	owners, names := map[string][]string{}, map[string][]string{}
	for _, w := range f.wildcards {
		owners[w.parameter] = append(owners[w.parameter], w.owner)
		names[w.parameter] = append(names[w.parameter], w.name+" ("+w.owner+")")
	}
	for _, t := range templates(f) {
		affected := owners[t.parameter]
		if len(affected) == 0 {
			continue
		}
		where, expands := "policy "+t.policy, "path "+t.path+" expands to + or * for "
		cause := causeOf("policy", t.policy+":"+t.path).With(digest(affected))
		cause.Formerly = formerCause(where + ": " + expands + english.ListFirst(affected, maxListed))
		hits = append(hits, Hit{where, expands + english.ListFirst(names[t.parameter], maxListed), cause})
	}
	return hits
}
