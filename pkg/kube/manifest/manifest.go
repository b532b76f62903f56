// Package manifest reads rendered Kubernetes manifests, such as the output of helm template, and finds the Vault
// server in them:
//
//	set, err := manifest.Read(os.Stdin, "-")
//	if err != nil {
//		return err
//	}
//	vault, err := set.Vault()
//
// Every error is one sentence that includes the fix, and none repeats a value of the input.
package manifest

import (
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Set holds the objects of one or more files.
type Set struct {
	// Objects are in the order of the input. The items of a List replace the List.
	Objects []Object
	// Skipped has one sentence for each file or subdirectory of a directory that is not a rendered manifest.
	Skipped []string
	// Values has the values files that [ReadWithValues] found, as objects without a kind.
	Values []Object
	// ValuesInDirectories are those that it found in a directory. They may belong to any chart.
	ValuesInDirectories []Object
	// Elsewhere are objects of the same repository that were not read, such as those of another kustomization. They
	// may be deployed too.
	Elsewhere []Object
	// UnreadUnsealers are files of the same repository that may deploy an unsealer, in a format that is not read.
	UnreadUnsealers []string
	// Notes has one sentence for each assumption that was made to render some of the objects.
	Notes []string
	// Warnings are about the values from which some of the objects were rendered.
	Warnings []Warning
	// Origin returns the line of the input from which a line of a rendered object comes. It returns its arguments for
	// other objects, and is nil if none was rendered.
	Origin func(file string, line int) (string, int)
	// Render returns all objects as they would be with additional Helm values. It is nil if no chart was rendered.
	Render func(values Object) ([]Object, error)
}

// Warning describes a Helm value that is not used as it is written.
type Warning struct {
	File    string
	Line    int
	Message string
	// Placeholder means that another tool replaces the value before it is deployed.
	Placeholder bool
	// Decisive means that the value was meant to select Vault's pods or storage, so it may explain other findings.
	Decisive bool
}

// String returns "FILE:LINE: MESSAGE". Control characters are escaped.
func (w Warning) String() string {
	return bounded.Printable(fmt.Sprintf("%s:%d: %s", w.File, w.Line, w.Message))
}

// Object is a Kubernetes object with its position in the input. Its namespace is empty if the manifest sets none.
type Object struct {
	*unstructured.Unstructured
	// File is the path of the file, or [Stdin].
	File string
	// Line is the first line of the object, counted from 1.
	Line int
	// Template is the chart's file that Helm names in its "# Source:" comment; empty if there is none.
	Template string

	source *source
}

// source holds what the parser records about an object in addition to its fields.
type source struct {
	content  *content
	repeated []repeatedKey
	// standsFor names the custom resource from which the object was derived; empty for an object of the input.
	standsFor string
}

// String names the object as messages do, such as "StatefulSet vault/vault". Control characters are escaped.
func (o Object) String() string {
	if o.Derived() {
		return o.source.standsFor
	}
	if o.GetKind() == "" {
		return "the values file"
	}
	return bounded.Printable(kube.String(o.Unstructured))
}

// Position returns "FILE:LINE". Control characters are escaped.
func (o Object) Position() string { return fmt.Sprintf("%s:%d", bounded.Printable(o.File), o.Line) }
