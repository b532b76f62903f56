package manifest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

const (
	bankVaults = "Vault.vault.banzaicloud.com"
	// operatorConfigKey is the name of the file that the operator makes from spec.config.
	operatorConfigKey = "vault-config.json"
)

// Derived reports whether [Set.WithOperatorConfigs] made the object.
func (o Object) Derived() bool { return o.source != nil && o.source.standsFor != "" }

// WithOperatorConfigs returns the set with a StatefulSet and a ConfigMap for each bank-vaults Vault resource, unless the
// set has a server already. They have the resource's configuration, variables and volumes, and its lines. The operator
// adds much more, so they must not be deployed.
func (s *Set) WithOperatorConfigs() (*Set, error) {
	if len(s.Vaults()) > 0 {
		return s, nil
	}
	all := *s
	all.Objects = slices.Clip(all.Objects)
	for _, o := range s.Objects {
		if o.GroupVersionKind().GroupKind().String() != bankVaults {
			continue
		}
		spec, _ := o.Object["spec"].(map[string]any)
		config, _ := spec["config"].(map[string]any)
		if len(config) == 0 {
			return nil, fmt.Errorf("%s: %s has no spec.config: add Vault's configuration as a mapping", o.Position(), o)
		}
		all.Objects = append(all.Objects, operatorConfig(o, spec, config), operatorWorkload(o, spec))
	}
	return &all, nil
}

func derive(from Object, apiVersion, kind, name string, fields map[string]any, children ...position) Object {
	o := Object{
		Unstructured: &unstructured.Unstructured{Object: fields}, File: from.File, Line: from.Line, Template: from.Template,
		source: &source{content: &content{children: children}, standsFor: from.String()},
	}
	o.SetAPIVersion(apiVersion)
	o.SetKind(kind)
	o.SetName(name)
	o.SetNamespace(from.GetNamespace())
	return o
}

func operatorConfigName(resource Object) string { return resource.GetName() + "-raw-config" }

func operatorConfig(resource Object, spec, config map[string]any) Object {
	config = maps.Clone(config)
	if spec["serviceRegistrationEnabled"] == true && config["service_registration"] == nil {
		config["service_registration"] = map[string]any{"kubernetes": map[string]any{"namespace": cmp.Or(resource.GetNamespace(), "default")}}
	}
	if image, _ := spec["image"].(string); config["disable_mlock"] == nil && !strings.Contains(image, ":1.") { // the operator's default since Vault 2.0
		config["disable_mlock"] = true
	}
	at, _ := resource.locate([]string{"spec", "config"})
	text := alignedJSON{line: at.line}
	text.write(config, at.content)
	block := &content{start: at.line - 1, lines: text.line - at.line + 1}
	return derive(resource, "v1", "ConfigMap", operatorConfigName(resource), map[string]any{"data": map[string]any{operatorConfigKey: text.String()}},
		position{"data", at.line, &content{children: []position{{operatorConfigKey, at.line, block}}}})
}

// alignedJSON encodes a value with each key on the line that it has in the input.
type alignedJSON struct {
	strings.Builder
	line int
}

func (j *alignedJSON) write(value any, c *content) {
	switch value := value.(type) {
	case map[string]any:
		positions := map[string]position{}
		if c != nil {
			for _, child := range c.children {
				positions[child.name] = child
			}
		}
		j.WriteString("{")
		for i, key := range slices.SortedFunc(maps.Keys(value), func(a, b string) int {
			return cmp.Or(cmp.Compare(positions[a].line, positions[b].line), cmp.Compare(a, b))
		}) {
			j.next(i, positions[key].line)
			j.write(key, nil)
			j.WriteString(": ")
			j.write(value[key], positions[key].content)
		}
		j.WriteString("}")
	case []any:
		j.WriteString("[")
		for i, item := range value {
			at, _ := c.child(strconv.Itoa(i))
			j.next(i, at.line)
			j.write(item, at.content)
		}
		j.WriteString("]")
	default:
		text, _ := json.Marshal(value) // the parser accepts only values that JSON has
		j.Write(text)
	}
}

// next starts an entry of an object or a list.
func (j *alignedJSON) next(index, line int) {
	if index > 0 {
		j.WriteString(", ")
	}
	for ; j.line < line; j.line++ {
		j.WriteString("\n")
	}
}

func operatorWorkload(resource Object, spec map[string]any) Object {
	list := func(name string, more ...any) []any {
		items, _ := spec[name].([]any)
		return slices.Concat(items, more)
	}
	podName := func(variable string) any {
		return map[string]any{"name": variable, "valueFrom": map[string]any{"fieldRef": map[string]any{"fieldPath": "metadata.name"}}}
	}
	image, _ := spec["image"].(string)
	labels := map[string]any{"app.kubernetes.io/name": "vault", "vault_cr": resource.GetName()}
	env := list("vaultEnvsConfig", podName("VAULT_K8S_POD_NAME"), podName("POD_NAME"))
	if spec["raftLeaderAddress"] != nil { // across clusters, the operator advertises the address of the load balancer
		for _, name := range []string{"VAULT_API_ADDR", "VAULT_CLUSTER_ADDR"} {
			env = append(env, map[string]any{"name": name, "value": "$(LOAD_BALANCER)"})
		}
	}
	container := map[string]any{
		"name": "vault", "image": cmp.Or(image, "hashicorp/vault:latest"), "args": []any{"server"}, "env": env,
		"volumeMounts":    list("volumeMounts", map[string]any{"name": "vault-config", "mountPath": "/vault/config"}),
		"securityContext": map[string]any{"capabilities": map[string]any{"add": []any{"IPC_LOCK"}}},
	}
	fields := map[string]any{
		"replicas": spec["size"], "selector": map[string]any{"matchLabels": labels}, "volumeClaimTemplates": list("volumeClaimTemplates"),
		"template": map[string]any{"metadata": map[string]any{"labels": labels}, "spec": map[string]any{
			"containers": []any{container},
			"volumes":    list("volumes", map[string]any{"name": "vault-config", "configMap": map[string]any{"name": operatorConfigName(resource)}}),
		}},
	}
	return derive(resource, "apps/v1", "StatefulSet", resource.GetName(), map[string]any{"spec": fields},
		position{"spec", resource.FieldLine("spec"), &content{children: []position{{name: "replicas", line: resource.FieldLine("spec", "size")}}}})
}
