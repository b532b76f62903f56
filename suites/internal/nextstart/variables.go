package nextstart

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Variable is an environment variable of a container. If it comes from an object, it has that object's value and no
// ValueFrom.
type Variable struct {
	corev1.EnvVar
	// Source is the object that it comes from, if any.
	Source Object
	// Err is set if Source could not be read. For envFrom, the name is then empty.
	Err error
}

// origin names the variable and its source for messages.
func (v Variable) origin() string {
	if v.Source.Name == "" {
		return "variable " + v.Name
	}
	return "variable " + v.Name + " from " + v.Source.String()
}

// Variables returns the environment of a container in the kubelet's order: a later variable replaces an earlier one.
func (s *Start) Variables(c corev1.Container) []Variable {
	var all []Variable
	for _, from := range c.EnvFrom {
		r, ok := envFromReference(from, s.Namespace)
		content := s.Contents[r.Object]
		if ok && content.Err != nil && !content.missing() {
			all = append(all, Variable{Source: r.Object, Err: unreadable(r.Object, content.Err)})
		}
		for _, key := range slices.Sorted(maps.Keys(content.Data)) {
			all = append(all, Variable{EnvVar: corev1.EnvVar{Name: from.Prefix + key, Value: string(content.Data[key])}, Source: r.Object})
		}
	}
	for _, e := range c.Env {
		r, ok := envReference(e, s.Namespace)
		if !ok {
			all = append(all, Variable{EnvVar: e})
			continue
		}
		content := s.Contents[r.Object]
		if value, has := content.Data[r.items[0].Key]; has {
			all = append(all, Variable{EnvVar: corev1.EnvVar{Name: e.Name, Value: string(value)}, Source: r.Object})
		} else if content.Err != nil && !content.missing() {
			all = append(all, Variable{EnvVar: corev1.EnvVar{Name: e.Name}, Source: r.Object, Err: unreadable(r.Object, content.Err)})
		}
	}
	return all
}

// variable returns the variable of Vault's container that has one of the names. It is the zero value if none is set.
func (s *Start) variable(names ...string) Variable {
	for _, v := range slices.Backward(s.Variables(s.Vault())) {
		if slices.Contains(names, v.Name) || v.Name == "" && v.Err != nil {
			return v
		}
	}
	return Variable{}
}
