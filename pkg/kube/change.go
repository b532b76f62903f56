package kube

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Action is the operation that Apply performs on an object.
type Action string

// The actions.
const (
	// Keep leaves an up-to-date object unchanged.
	Keep Action = "keep"
	// Create creates a missing object.
	Create Action = "create"
	// Update updates an object in place.
	Update Action = "change"
	// Remake deletes and recreates an object that cannot be updated in place. Its dependents, such as the pods and
	// volumes of a StatefulSet, are kept.
	Remake Action = "make anew"
)

// Change describes the action that Apply takes for one object, and the reason.
type Change struct {
	Action Action
	// Object is the desired object.
	Object *unstructured.Unstructured
	// Fields lists the differences between the live and the desired object.
	Fields []Field
	// Because is the API server's reason for rejecting an in-place update. It is set for Remake.
	Because string

	// live is the object in the cluster, and next is its replacement.
	live, next *unstructured.Unstructured
}

// String describes the action and the object, followed by one line per field. It omits Secret values and the live
// values of fields that often contain passwords.
func (c Change) String() string {
	var text strings.Builder
	verb := string(c.Action)
	if c.Action == Remake {
		verb = "recreate" // the constant's value is released and cannot change
	}
	fmt.Fprintf(&text, "%s %s", verb, String(c.Object))
	if c.Action == Remake && c.Object.GetKind() == "StatefulSet" {
		text.WriteString(" (its pods and volumes are kept)")
	}
	if c.Because != "" {
		fmt.Fprintf(&text, "\n    because %s", c.Because)
	}
	for _, f := range c.Fields {
		fmt.Fprintf(&text, "\n    %s", f)
	}
	return text.String()
}

// Changes is a list of changes.
type Changes []Change

// String describes all changes.
func (c Changes) String() string {
	var text strings.Builder
	for _, change := range c {
		fmt.Fprintln(&text, change)
	}
	return text.String()
}
