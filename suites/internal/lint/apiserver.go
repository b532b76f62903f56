package lint

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// config returns the configuration of a client that reads the store. It opens no connection.
func (s *store) config() *rest.Config {
	return &rest.Config{Host: "http://manifests.invalid", Transport: s, QPS: -1, ContentType: runtime.ContentTypeJSON}
}

// RoundTrip serves the requests that manifests can answer: get, list and the review of a service account's access.
func (s *store) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Body != nil {
		defer request.Body.Close()
	}
	var body []byte
	var err error
	switch {
	case request.Method == http.MethodGet:
		body, err = s.read(request)
	case request.URL.Path == "/apis/authorization.k8s.io/v1/subjectaccessreviews":
		var review authorizationv1.SubjectAccessReview
		if err = json.NewDecoder(request.Body).Decode(&review); err == nil {
			review.Status = s.authorize(review.Spec)
			body, err = json.Marshal(review)
		}
	default:
		err = target.ErrNotRunning
	}
	code := http.StatusOK
	if status, ok := err.(*apierrors.StatusError); ok {
		status.ErrStatus.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
		code = int(status.ErrStatus.Code)
		body, err = json.Marshal(status.ErrStatus)
	}
	if err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode: code, Header: http.Header{"Content-Type": {runtime.ContentTypeJSON}}, Body: io.NopCloser(bytes.NewReader(body)), Request: request,
	}, nil
}

// read serves /api/v1/… and /apis/GROUP/VERSION/…, followed by [namespaces/NAMESPACE/]RESOURCE[/NAME]. An object is
// served under every version of its group.
func (s *store) read(request *http.Request) ([]byte, error) {
	path := strings.Split(strings.Trim(request.URL.Path, "/"), "/")
	switch {
	case request.URL.Path == "/api":
		return json.Marshal(metav1.APIVersions{Versions: []string{"v1"}})
	case request.URL.Path == "/apis":
		return s.groups()
	case path[0] == "api":
		path = append([]string{"apis", ""}, path[1:]...)
	}
	if len(path) < 4 || path[0] != "apis" {
		return nil, target.ErrNotRunning
	}
	version, namespace := schema.GroupVersion{Group: path[1], Version: path[2]}, ""
	path = path[3:]
	if len(path) > 2 && path[0] == "namespaces" {
		namespace, path = path[1], path[2:]
	}
	resource := version.WithResource(path[0]).GroupResource()
	switch {
	case len(path) > 2, resource == schema.GroupResource{Resource: "nodes"}, request.URL.Query().Has("watch"):
		return nil, target.ErrNotRunning
	case len(path) == 1:
		return s.list(version, resource, namespace, request.URL.Query().Get("labelSelector"))
	}
	if o := s.index[objectKey{resource, namespace, path[1]}]; o != nil {
		return o.json, nil
	}
	return nil, apierrors.NewNotFound(resource, path[1])
}

// groups lists the API groups of which the manifests have an object.
func (s *store) groups() ([]byte, error) {
	versions := map[string]string{}
	for resource, objects := range s.objects {
		versions[resource.Group] = objects[0].GroupVersionKind().Version
	}
	delete(versions, "")
	var list metav1.APIGroupList
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		version := metav1.GroupVersionForDiscovery{GroupVersion: name + "/" + versions[name], Version: versions[name]}
		list.Groups = append(list.Groups, metav1.APIGroup{Name: name, Versions: []metav1.GroupVersionForDiscovery{version}, PreferredVersion: version})
	}
	return json.Marshal(list)
}

var builtInKinds = sync.OnceValue(func() map[schema.GroupResource]string {
	kinds := map[schema.GroupResource]string{}
	for kind := range scheme.Scheme.AllKnownTypes() {
		resource, _ := meta.UnsafeGuessKindToResource(kind)
		kinds[resource.GroupResource()] = kind.Kind
	}
	return kinds
})

func (s *store) list(version schema.GroupVersion, resource schema.GroupResource, namespace, labelSelector string) ([]byte, error) {
	selector, err := labels.Parse(labelSelector)
	if err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	kind := builtInKinds()[resource]
	var items [][]byte
	for _, o := range s.objects[resource] {
		kind = o.GetKind()
		if (namespace == "" || o.GetNamespace() == namespace) && (selector.Empty() || selector.Matches(labels.Set(o.GetLabels()))) {
			items = append(items, o.json)
		}
	}
	if kind == "" { // as in a cluster without the CRD
		return nil, apierrors.NewNotFound(resource, "")
	}
	return fmt.Appendf(nil, `{"apiVersion":%q,"kind":"%sList","items":[%s]}`, version, kind, bytes.Join(items, []byte(","))), nil
}
