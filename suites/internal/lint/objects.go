package lint

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// stored is an object as the API server would store it.
type stored struct {
	*unstructured.Unstructured
	// source is the manifest that it comes from. It is the zero value for an object that a controller would create.
	source manifest.Object
	json   []byte
}

// store holds the objects of the manifests. It is not modified once it serves requests.
type store struct {
	namespace string // Vault's, which objects without one get
	objects   map[schema.GroupResource][]*stored
	index     map[objectKey]*stored
	grants    []grant
	owner     *ownership
	// placeholders are the values that are substituted later.
	placeholders *placeholders
	// withheld are the Secrets that are not served, because their values are not those that the cluster will get.
	withheld map[podspec.Object]bool
	// warnings are about fields, names and duplicates that Kubernetes would ignore or reject.
	warnings []Finding
}

type objectKey struct {
	resource        schema.GroupResource
	namespace, name string
}

func newStore(set *manifest.Set, vault manifest.Vault, namespace string) (*store, error) {
	s := &store{namespace: namespace, objects: map[schema.GroupResource][]*stored{}, index: map[objectKey]*stored{}}
	s.owner, s.withheld = newOwnership(set, vault, namespace), map[podspec.Object]bool{}
	s.placeholders = newPlaceholders(set, s.owner)
	for _, w := range set.Warnings {
		s.warnAt(Location{File: w.File, Line: w.Line, Object: "Helm values"}, w.Message)
		s.warnings[len(s.warnings)-1].decisive = w.Decisive
	}
	own := manifest.Set{Values: set.Values, Objects: slices.DeleteFunc(slices.Clone(set.Objects), s.owner.disowns)}
	for _, d := range own.Duplicates(namespace) {
		s.warnAt(locationOf(d.Object, d.Line), d.Message)
	}
	s.warnAboutOtherNamespaces(set)
	for _, source := range set.Objects {
		if s.owner.hides(source) {
			continue
		}
		isOwn := s.owner.own[source.Unstructured]
		// Only the metadata and top-level fields are changed, so the rest is shared with the manifests.
		o := &unstructured.Unstructured{Object: maps.Clone(s.placeholders.resolve(source, isOwn))}
		if metadata, ok := o.Object["metadata"].(map[string]any); ok {
			o.Object["metadata"] = maps.Clone(metadata)
		}
		if manifest.ClusterScoped(o.GetKind()) {
			o.SetNamespace("")
		} else if o.GetNamespace() == "" {
			o.SetNamespace(namespace)
		}
		if o.GetAPIVersion() == "v1" && o.GetKind() == "Secret" && !resolveSecret(o) {
			s.withheld[podspec.Object{Kind: podspec.Secret, Namespace: o.GetNamespace(), Name: o.GetName()}] = true
			continue
		}
		// Pods are made from the template. Those in manifests are Helm tests, or were copied from a cluster.
		if o.GetAPIVersion() == "v1" && o.GetKind() == "Pod" {
			continue
		}
		if err := s.add(o, source); err != nil && isOwn && o.GetNamespace() == namespace {
			return nil, err
		}
		if source.Unstructured == vault.Unstructured || isOwn && slices.Contains(kindsWithWarnings, o.GetKind()) {
			s.findUnknownFields(o, source)
			if !strings.HasPrefix(o.GetKind(), "Role") && len(validation.IsDNS1123Subdomain(placeholderPattern.ReplaceAllString(o.GetName(), "a"))) > 0 {
				s.warn(source, []string{"metadata", "name"}, "the name of %s is invalid, so Kubernetes rejects it: use lowercase letters, digits and hyphens", source)
			}
		}
	}
	return s, nil
}

// add stores an object, unless the API server would reject it. It replaces an earlier one with the same name.
func (s *store) add(o *unstructured.Unstructured, source manifest.Object) error {
	text, err := json.Marshal(o.Object)
	if err != nil {
		return fmt.Errorf("encoding %s %s: %w", o.GetKind(), o.GetName(), err)
	}
	if len(text) > 1536<<10 && (o.GetKind() == "StatefulSet" || o.GetKind() == "Deployment") {
		return fmt.Errorf("%s: %s is too large: the limit is 1.5 MiB, as in etcd; move its data to a volume", source.Position(), source)
	}
	if typed, err := scheme.Scheme.New(o.GroupVersionKind()); err == nil {
		if err := json.Unmarshal(text, typed); err != nil {
			return invalid(source, err)
		}
	}
	if s.owner.own[source.Unstructured] && hasRemovedAPI(o) {
		s.warn(source, []string{"apiVersion"}, "%s has the apiVersion %s, which Kubernetes no longer serves and the checks may ignore: "+
			"convert it to the current version, or remove it", source, o.GetAPIVersion())
	}
	resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	if o.GetKind() == "Gateway" { // the guess is gatewaies
		resource.Resource = "gateways"
	}
	key, one := objectKey{resource.GroupResource(), o.GetNamespace(), o.GetName()}, &stored{o, source, text}
	if earlier := s.index[key]; earlier != nil {
		*earlier = *one
		return nil
	}
	s.index[key], s.objects[key.resource] = one, append(s.objects[key.resource], one)
	return nil
}

func (s *store) get(group, resource, namespace, name string) *stored {
	return s.index[objectKey{schema.GroupResource{Group: group, Resource: resource}, namespace, name}]
}

// invalid describes a value that Kubernetes would reject. It omits the decoder's message, which may quote the value.
func invalid(o manifest.Object, err error) error {
	if o.Unstructured != nil {
		path, problem := manifest.InvalidQuantity(o.Object, err)
		if path != nil {
			return fmt.Errorf("%s:%d: %s of %s %s", o.File, o.FieldLine(path...), strings.Join(path, "."), o, problem)
		}
	}
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok || mismatch.Field == "" {
		return fmt.Errorf("%s: %s has an invalid value, such as a date: run kubectl --context CONTEXT apply --dry-run=server to find it", o.Position(), o)
	}
	want := "a mapping"
	switch kind := mismatch.Type.Kind().String(); {
	case kind == "string":
		want = "a string: put the value in quotes"
	case kind == "bool":
		want = "true or false"
	case kind == "slice":
		want = "a list"
	case strings.Contains(kind, "int"):
		want = "an integer"
	}
	// The decoder's path also has the Go names of embedded structs, and no list indexes.
	path := slices.DeleteFunc(strings.Split(mismatch.Field, "."), func(name string) bool { return name == "" || name[0] >= 'A' && name[0] <= 'Z' })
	return fmt.Errorf("%s:%d: %s of %s must be %s", o.File, o.FieldLine(path...), strings.Join(path, "."), o, want)
}

// kindsWithWarnings are the kinds, besides Vault's workload, whose misspelled fields would change a result.
var kindsWithWarnings = []string{"Namespace", "Service", "PodDisruptionBudget", "NetworkPolicy", "Ingress", "Role", "RoleBinding", "ConfigMap"}

// removedAPI matches the group, version and kind of the objects that Kubernetes 1.26 and later does not serve.
var removedAPI = regexp.MustCompile(`^([a-z]+|(rbac\.authorization|[a-z]+)\.k8s\.io)/v\d(alpha|beta)\d ` +
	`(Ingress(Class)?|(Network|PodSecurity)Policy|PodDisruptionBudget|CronJob|Deployment|(Stateful|Daemon|Replica)Set|` +
	`(Cluster)?Role(Binding)?|\w+WebhookConfiguration|HorizontalPodAutoscaler|(Priority|Storage|Runtime)Class|CSIDriver|` +
	`CustomResourceDefinition|CertificateSigningRequest)$`)

func hasRemovedAPI(o *unstructured.Unstructured) bool {
	return removedAPI.MatchString(o.GetAPIVersion() + " " + o.GetKind())
}

var unknownField = regexp.MustCompile(`^unknown field "([\w.\[\]/-]{1,200})"$`)

func (s *store) findUnknownFields(o *unstructured.Unstructured, source manifest.Object) {
	typed, err := scheme.Scheme.New(o.GroupVersionKind())
	if err != nil {
		return
	}
	strict, ok := runtime.AsStrictDecodingError(runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(o.Object, typed, true))
	if !ok {
		return
	}
	for _, err := range strict.Errors() {
		if m := unknownField.FindStringSubmatch(err.Error()); m != nil {
			path := strings.FieldsFunc(m[1], func(r rune) bool { return strings.ContainsRune(".[]", r) })
			s.warn(source, path, "%s has the unknown field %s, which has no effect: check its spelling and indentation", source, m[1])
		}
	}
}

func (s *store) warn(o manifest.Object, path []string, format string, args ...any) {
	s.warnAt(locationOf(o, o.FieldLine(path...)), fmt.Sprintf(format, args...))
}

func (s *store) warnAt(at Location, message string) {
	const most = 20
	if len(s.warnings) == most {
		message = fmt.Sprintf("the input has more than %d warnings, and the rest are not shown: fix these first", most)
	}
	if len(s.warnings) <= most {
		s.warnings = append(s.warnings, Finding{Check: inputID, Severity: Warning, Location: at, Message: plain(message)})
	}
}
