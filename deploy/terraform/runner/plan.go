package runner

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-exec/tfexec"
	"k8s.io/apimachinery/pkg/util/sets"
)

// documentField is the attribute that contains JSON. Its differences are reported by inner field name.
const documentField = "data_json"

// Change describes the planned action for one resource.
type Change struct {
	// Address of the resource, such as vault_policy.app.
	Address string
	// Actions are create, update or delete; two of them replace the resource.
	Actions []string
	// Fields lists the names of the fields that would change, sorted. Values are omitted because they may be secret.
	Fields []string

	kind, path string // of the planned resource
	mount      mount  // set if the planned resource is a mount whose description is known
	policy     string // the text, if it is a policy; path is then its name
}

// String describes the change.
func (c Change) String() string {
	text := strings.Join(c.Actions, " and ") + " " + c.Address
	if len(c.Fields) > 0 && slices.Equal(c.Actions, []string{"update"}) {
		text += " (" + strings.Join(c.Fields, ", ") + ")"
	}
	return text
}

// Plan returns the changes that an apply would make. An empty result means that Vault matches the module.
func (w *Workspace) Plan(ctx context.Context) (changes []Change, err error) {
	err = w.run(ctx, "terraform plan", func(c command) error {
		changes, err = c.plan(ctx)
		return err
	})
	return changes, err
}

func (c command) plan(ctx context.Context) ([]Change, error) {
	differs, err := c.Plan(ctx, tfexec.Out(planFile))
	if err != nil || !differs {
		return nil, err
	}
	// Keep the JSON plan out of the log, because it includes sensitive values.
	c.SetStdout(io.Discard)
	defer c.SetStdout(c.log)
	shown, err := c.ShowPlanFile(ctx, planFile)
	if err != nil {
		return nil, fmt.Errorf("reading the plan: %w", err)
	}
	var changes []Change
	for _, resource := range shown.ResourceChanges {
		if resource.Change == nil || resource.Change.Actions.NoOp() || resource.Change.Actions.Read() {
			continue
		}
		change := Change{Address: resource.Address, kind: resource.Type, Fields: differing(resource.Change.Before, resource.Change.After)}
		for _, action := range resource.Change.Actions {
			change.Actions = append(change.Actions, string(action))
		}
		if after, is := resource.Change.After.(map[string]any); is {
			change.path, _ = after["path"].(string)
			change.mount.kind, _ = after["type"].(string)
			change.mount.description, _ = after["description"].(string)
			if resource.Type == policyResource {
				change.path, _ = after["name"].(string)
				change.policy, _ = after["policy"].(string)
			}
		}
		if unknown, _ := resource.Change.AfterUnknown.(map[string]any); unknown["description"] == true {
			change.mount = mount{} // it would match any mount without a description
		}
		changes = append(changes, change)
	}
	if len(changes) == 0 { // only outputs differ
		changes = append(changes, Change{Address: "outputs", Actions: []string{"update"}, Fields: slices.Sorted(maps.Keys(shown.OutputChanges))})
	}
	return changes, nil
}

// differing returns the names of the fields that differ between before and after.
func differing(before, after any) []string {
	was, _ := before.(map[string]any)
	will, _ := after.(map[string]any)
	var fields []string
	for _, name := range sets.List(sets.KeySet(was).Union(sets.KeySet(will))) {
		if reflect.DeepEqual(was[name], will[name]) {
			continue
		}
		if name == documentField {
			if inner := differingInJSON(was[name], will[name]); len(inner) > 0 {
				fields = append(fields, inner...)
				continue
			}
		}
		fields = append(fields, name)
	}
	return fields
}

// differingInJSON returns the fields that differ between two JSON documents, or nil if either is not valid JSON.
func differingInJSON(before, after any) []string {
	was, is := document(before)
	will, too := document(after)
	if !is || !too {
		return nil
	}
	return differing(was, will)
}

func document(text any) (fields map[string]any, is bool) {
	words, is := text.(string)
	return fields, is && json.Unmarshal([]byte(words), &fields) == nil
}
