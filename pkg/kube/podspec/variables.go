package podspec

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Variable is an environment variable of a container. If it comes from an object, it has that object's value and no
// ValueFrom.
type Variable struct {
	corev1.EnvVar
	// Source is the object that it comes from, if any, and Key its name there.
	Source Object
	Key    string
	// Err is set if Source could not be read. For envFrom, the name is then empty.
	Err error
}

// Origin names the variable and its source for messages.
func (v Variable) Origin() string {
	if v.Source.Name == "" {
		return "variable " + v.Name
	}
	return "variable " + v.Name + " from " + v.Source.String()
}

// Variables returns the environment of a container in the kubelet's order: a later variable replaces an earlier one.
func (p *Pod) Variables(c corev1.Container) []Variable {
	var all []Variable
	for _, from := range c.EnvFrom {
		r, ok := EnvFromReference(from, p.Namespace)
		content := p.Contents[r.Object]
		if ok && content.Err != nil && !content.Missing() {
			all = append(all, Variable{Source: r.Object, Err: Unreadable(r.Object, content.Err)})
		}
		for _, key := range slices.Sorted(maps.Keys(content.Data)) {
			all = append(all, Variable{Name: from.Prefix + key, Value: string(content.Data[key]), Source: r.Object, Key: key})
		}
	}
	for _, e := range c.Env {
		r, ok := EnvReference(e, p.Namespace)
		if !ok {
			all = append(all, Variable{EnvVar: e})
			continue
		}
		content := p.Contents[r.Object]
		if value, has := content.Data[r.Items[0].Key]; has {
			all = append(all, Variable{Name: e.Name, Value: string(value), Source: r.Object, Key: r.Items[0].Key})
		} else if content.Err != nil && !content.Missing() {
			all = append(all, Variable{Name: e.Name, Source: r.Object, Key: r.Items[0].Key, Err: Unreadable(r.Object, content.Err)})
		}
	}
	return all
}

// Variable returns the variable of Vault's container that has one of the names. It is the zero value if none is set.
func (p *Pod) Variable(names ...string) Variable {
	for _, v := range slices.Backward(p.Variables(p.Vault())) {
		if slices.Contains(names, v.Name) || v.Name == "" && v.Err != nil {
			return v
		}
	}
	return Variable{}
}

// Environment returns the variables of a container by name.
func (p *Pod) Environment(c corev1.Container) map[string]Variable {
	all := map[string]Variable{}
	for _, v := range p.Variables(c) {
		all[v.Name] = v
	}
	return all
}

// variableReference matches $(NAME) of Kubernetes, $NAME and ${NAME} of a shell, and ${ .Env.NAME } of bank-vaults.
var variableReference = regexp.MustCompile(`\$(?:\((\w+)\)|(\w+)|\{(\w+)\}|\{\s*\.Env\.(\w+)\s*\})`)

// Expand replaces the references to those variables of a container whose value is known.
func (p *Pod) Expand(c corev1.Container, text string) string {
	return variableReference.ReplaceAllStringFunc(text, func(reference string) string {
		name := variableReference.ReplaceAllString(reference, "$1$2$3$4")
		v := p.Environment(c)[name]
		if v.Value == "" || v.Source.Kind == Secret || strings.Contains(p.Script(c), name+"=") {
			return reference
		}
		return v.Value
	})
}

// AutoUnsealVariable is set in the hardened stack's Vault container if the stack has a Cloud KMS seal. The supervisor
// then waits for the sidecar before it starts Vault.
const AutoUnsealVariable = "VAULTPROOF_AUTO_UNSEAL"

// Supervisor is the program that signals Vault in the hardened stack's container, for example to load a new certificate.
const Supervisor = "/run/supervisor/supervisor"

// LiteralVariable returns the value that the spec of a container gives a variable. The last definition applies.
func LiteralVariable(c corev1.Container, name string) string {
	return new(Pod).Environment(c)[name].Value
}
