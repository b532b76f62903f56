package kustomize

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/kustomize/kyaml/resid"
	kyaml "sigs.k8s.io/kustomize/kyaml/yaml"
	"sigs.k8s.io/kustomize/kyaml/yaml/merge2"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Patch is an entry of Kustomize's "patches". Unlike Kustomize, it fails if it matches no object, and it keeps the
// order of lists: Vault must remain the first container, and a variable can refer only to earlier ones.
type Patch struct {
	// Text is a strategic merge patch or a JSON 6902 patch, in YAML or JSON. It may have several documents.
	Text string
	// Target selects the objects. Without it, a strategic merge patch applies to the object of its kind and name.
	Target Target
	// Origin optionally identifies the patch in errors, such as by its file and line.
	Origin string
}

// Target selects objects. All fields except LabelSelector are regular expressions, and an empty field matches all.
type Target struct {
	Group         string `yaml:"group"`
	Version       string `yaml:"version"`
	Kind          string `yaml:"kind"`
	Name          string `yaml:"name"`
	Namespace     string `yaml:"namespace"`
	LabelSelector string `yaml:"labelSelector"`
}

// edit is one document of a patch. It has either operations or merge.
type edit struct {
	target     Target
	operations jsonpatch.Patch
	merge      *kyaml.RNode
}

// Check returns an error if the patch is malformed.
func (p Patch) Check() error {
	_, err := p.edits()
	return err
}

// Apply patches the objects in place. accept can reject the result for an object.
func (p Patch) Apply(objects kube.Objects, accept func(before, after *unstructured.Unstructured) error) error {
	edits, err := p.edits()
	if err != nil {
		return err
	}
	for _, e := range edits {
		selected, err := e.target.find(objects)
		if err != nil {
			return err
		}
		for _, object := range selected {
			patched, err := e.apply(object)
			if err == nil {
				err = accept(object, patched)
			}
			if err != nil {
				return fmt.Errorf("cannot patch %s: %w", kube.String(object), err)
			}
			*object = *patched
		}
	}
	return nil
}

func (p Patch) edits() (edits []edit, err error) {
	documents := utilyaml.NewYAMLReader(bufio.NewReader(strings.NewReader(p.Text)))
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			document, err = yaml.YAMLToJSONStrict(document)
		}
		if err != nil {
			return nil, fmt.Errorf("the patch is not valid YAML (lines count from its start): %w", err)
		}
		if string(document) == "null" {
			continue
		}
		e, err := parseEdit(document, p.Target)
		if err != nil {
			return nil, err
		}
		edits = append(edits, e)
	}
	if len(edits) == 0 {
		return nil, errors.New("the patch is empty")
	}
	return edits, nil
}

// parseEdit parses a JSON document.
func parseEdit(document []byte, target Target) (e edit, err error) {
	e.target = target
	if document[0] == '{' {
		e.merge, err = kyaml.Parse(string(document))
		if err != nil || target != (Target{}) {
			return e, err
		}
		e.target = Target{Kind: e.merge.GetKind(), Name: regexp.QuoteMeta(e.merge.GetName()), Namespace: e.merge.GetNamespace()}
		if e.target.Kind == "" || e.target.Name == "" {
			return e, errors.New("a strategic merge patch requires kind and metadata.name, or a target")
		}
		return e, nil
	}
	e.operations, err = jsonpatch.DecodePatch(document)
	if err != nil || len(e.operations) == 0 {
		return e, errors.New("the patch must be a partial object (strategic merge) or a list of operations (JSON 6902)")
	}
	for i, operation := range e.operations {
		_, hasValue := operation["value"]
		if !hasValue && !slices.Contains([]string{"remove", "move", "copy"}, operation.Kind()) {
			return e, fmt.Errorf("operation %d is incomplete: write it as {op: replace, path: /spec/field, value: 1}", i+1)
		}
	}
	if target == (Target{}) {
		return e, errors.New("a JSON 6902 patch requires a target, such as {kind: StatefulSet, name: vault}")
	}
	return e, nil
}

// find returns the selected objects. If there are none, its error lists the alternatives.
func (t Target) find(objects kube.Objects) (selected kube.Objects, err error) {
	id := resid.NewResIdWithNamespace(resid.Gvk{Group: t.Group, Version: t.Version, Kind: t.Kind}, t.Name, t.Namespace)
	pattern, err := types.NewSelectorRegex(&types.Selector{ResId: id})
	if err != nil {
		return nil, fmt.Errorf("invalid target: %w", err)
	}
	selector, err := labels.Parse(t.LabelSelector)
	if err != nil {
		return nil, fmt.Errorf("invalid target.labelSelector: %w", err)
	}
	var kinds, ofKind []string
	for _, object := range objects {
		gvk := object.GroupVersionKind()
		kinds = append(kinds, gvk.Kind)
		if !pattern.MatchGvk(resid.Gvk{Group: gvk.Group, Version: gvk.Version, Kind: gvk.Kind}) {
			continue
		}
		ofKind = append(ofKind, kube.String(object))
		if pattern.MatchName(object.GetName()) && pattern.MatchNamespace(object.GetNamespace()) &&
			selector.Matches(labels.Set(object.GetLabels())) {
			selected = append(selected, object)
		}
	}
	if len(selected) > 0 {
		return selected, nil
	}
	if len(ofKind) == 0 {
		ofKind = slices.Compact(slices.Sorted(slices.Values(kinds)))
	}
	return nil, fmt.Errorf("the patch matches no object: select one of %s", strings.Join(ofKind, ", "))
}

// apply returns a patched copy of an object.
func (e edit) apply(object *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	content, err := object.MarshalJSON()
	switch {
	case err != nil:
	case e.merge == nil:
		content, err = e.operations.Apply(content)
	default:
		content, err = e.mergeInto(object, content)
	}
	if err != nil {
		return nil, err
	}
	patched := &unstructured.Unstructured{}
	if patched.UnmarshalJSON(content) != nil || kube.String(patched) != kube.String(object) {
		return nil, errors.New("a patch cannot delete, rename or move an object")
	}
	return patched, nil
}

func (e edit) mergeInto(object *unstructured.Unstructured, content []byte) ([]byte, error) {
	node, err := kyaml.Parse(string(content))
	if err != nil {
		return nil, err
	}
	// As in Kustomize, these fields of a patch only select the object.
	patch := e.merge.Copy()
	patch.SetApiVersion(object.GetAPIVersion())
	patch.SetKind(object.GetKind())
	if err := errors.Join(patch.SetName(object.GetName()), patch.SetNamespace(object.GetNamespace())); err != nil {
		return nil, errors.New("metadata must be a mapping")
	}
	node, err = merge2.Merge(patch, node, kyaml.MergeOptions{ListIncreaseDirection: kyaml.MergeOptionsListAppend})
	if err != nil || node.IsNilOrEmpty() {
		return nil, err
	}
	return node.MarshalJSON()
}
