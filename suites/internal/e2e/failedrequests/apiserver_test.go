package failedrequests

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport/websocket"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// cluster serves a deployment: its Kubernetes API, its pods and its key store.
type cluster struct {
	*deployment
	injector
	stored []object
	// user reports whether the kubeconfig user has a permission. If it is nil, the user has all.
	user func(target.Permission) bool

	passedThrough atomic.Int64 // handshakes that the ingress passed to Vault

	state   sync.Mutex
	created map[string]*corev1.Pod // the test pods of checks, by name
	conns   map[net.Conn]bool
	encoded map[string][]byte // lists in Protobuf, by their JSON
}

// start serves the deployment until the test ends.
func (d *deployment) start() *cluster {
	c := &cluster{deployment: d, stored: d.objects(), created: map[string]*corev1.Pod{}, conns: map[net.Conn]bool{}, encoded: map[string][]byte{}}
	c.arm(injection{})
	d.t.Cleanup(c.disconnect)
	return c
}

// typedAccept is the Accept header of the typed clients. The dynamic and metadata clients send their own.
const typedAccept = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON

// config returns the configuration of clients. The wrapper also replaces the transports that client-go creates for
// exec, so no request opens a socket.
func (c *cluster) config() *rest.Config {
	return &rest.Config{
		Host: "http://cluster.invalid", Transport: c, QPS: -1,
		ContentType: runtime.ContentTypeJSON, AcceptContentTypes: typedAccept,
		WrapTransport: func(next http.RoundTripper) http.RoundTripper {
			if upgrader, ok := next.(*websocket.RoundTripper); ok {
				return execTransport{c, upgrader}
			}
			return c
		},
	}
}

// apiError returns the error with which a request to the API server must fail, if any.
func (c *cluster) apiError(name string, needed target.Permission) error {
	failure := c.next(name)
	if c.user != nil && !c.user(needed) {
		failure = forbidden
	}
	switch failure {
	case timeout:
		return context.DeadlineExceeded
	case forbidden:
		return apierrors.NewForbidden(schema.GroupResource{}, "", fmt.Errorf(`User "test" cannot %s resource %q in API group %q in the namespace %q`,
			needed.Verb, strings.TrimSuffix(needed.Resource+"/"+needed.Subresource, "/"), needed.Group, needed.Namespace))
	case serverError:
		return apierrors.NewInternalError(errors.New("injected"))
	}
	return nil
}

func (c *cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		defer r.Body.Close()
		body = must(io.ReadAll(r.Body))
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	path := parsePath(r)
	err := c.apiError(strings.TrimSpace(fmt.Sprintf("%s %s %s", r.Method, r.URL.RequestURI(), body)), path.Permission)
	if err == nil {
		body, err = c.serveAPI(r, body)
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", runtime.ContentTypeJSON)
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok {
		status.ErrStatus.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
		w.WriteHeader(int(status.ErrStatus.Code))
		body = must(json.Marshal(status.ErrStatus))
	} else if err != nil {
		return nil, err
	} else if r.Header.Get("Accept") == typedAccept && path.Verb == "list" && scheme.Scheme.IsGroupRegistered(path.Group) {
		w.Header().Set("Content-Type", runtime.ContentTypeProtobuf)
		body = c.toProtobuf(body)
	}
	must(w.Write(body))
	response := w.Result()
	response.Request = r
	return response, nil
}

// toProtobuf converts a list of a built-in kind. In JSON, clients spend a quarter of the test's time decoding lists.
func (c *cluster) toProtobuf(list []byte) []byte {
	c.state.Lock()
	defer c.state.Unlock()
	encoded, ok := c.encoded[string(list)]
	if !ok {
		decoded := must(runtime.Decode(scheme.Codecs.UniversalDeserializer(), list))
		encoded = must(runtime.Encode(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), decoded))
		c.encoded[string(list)] = encoded
	}
	return encoded
}

// apiPath is the resource that a request is for. It is empty for a path such as /version.
type apiPath struct {
	target.Permission
	version, name string
}

func parsePath(r *http.Request) (p apiPath) {
	parts := strings.Split(strings.Replace(r.URL.Path, "/api/", "/apis//", 1), "/")
	if len(parts) < 5 {
		return p
	}
	p.Group, p.version, parts = parts[2], parts[3], parts[4:]
	if len(parts) > 2 && parts[0] == "namespaces" {
		p.Namespace, parts = parts[1], parts[2:]
	}
	parts = append(parts, "", "")
	p.Resource, p.name, p.Subresource = parts[0], parts[1], parts[2]
	p.Verb = map[string]string{http.MethodGet: "get", http.MethodPost: "create", http.MethodDelete: "delete"}[r.Method]
	if p.Verb == "get" && p.name == "" {
		p.Verb = "list"
	}
	return p
}

func (c *cluster) serveAPI(r *http.Request, body []byte) ([]byte, error) {
	switch r.URL.Path {
	case "/version":
		return []byte(`{"gitVersion":"v1.35.0"}`), nil
	case "/.well-known/openid-configuration":
		return []byte(`{"issuer":"` + clusterIssuer + `"}`), nil
	case "/api":
		return []byte(`{"versions":["v1"]}`), nil
	case "/apis":
		return c.groups()
	case "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews":
		a := decode[authorizationv1.SelfSubjectAccessReview](body).Spec.ResourceAttributes
		allowed := c.user == nil || c.user(target.Permission{Verb: a.Verb, Group: a.Group, Resource: a.Resource, Subresource: a.Subresource, Namespace: a.Namespace})
		return fmt.Appendf(nil, `{"status":{"allowed":%t}}`, allowed), nil
	case "/apis/authorization.k8s.io/v1/subjectaccessreviews":
		return fmt.Appendf(nil, `{"status":{"allowed":%t}}`, c.allows(decode[authorizationv1.SubjectAccessReview](body).Spec.ResourceAttributes)), nil
	}
	p := parsePath(r)
	resource := schema.GroupResource{Group: p.Group, Resource: p.Resource}
	switch {
	case p.Resource == "":
		return nil, apierrors.NewNotFound(resource, r.URL.Path)
	case p.Verb == "create" && p.Resource == "pods":
		return c.createPod(decode[corev1.Pod](body), p.Namespace)
	case p.Verb == "create": // checks do not read it back
		return body, nil
	case p.Verb == "delete":
		return []byte(`{}`), nil
	case p.Verb == "list":
		return c.list(r, schema.GroupVersion{Group: p.Group, Version: p.version}, resource, p.Namespace)
	case p.Verb != "get":
		return nil, apierrors.NewMethodNotSupported(resource, r.Method)
	case c.testPod(p.name) != nil && p.Subresource == "log":
		return c.proberLog(c.testPod(p.name)), nil
	case c.testPod(p.name) != nil:
		return json.Marshal(c.testPod(p.name))
	case p.Subresource == "log":
		return []byte(cmp.Or(c.logs[p.name+"/"+r.URL.Query().Get("container")], ago(day)+` {"msg":"state serving"}`) + "\n"), nil
	}
	for _, o := range c.stored {
		if o.resource == resource && o.Namespace == p.Namespace && o.Name == p.name {
			if strings.Contains(r.Header.Get("Accept"), "as=PartialObjectMetadata") {
				o.TypeMeta = metav1.TypeMeta{APIVersion: "meta.k8s.io/v1", Kind: "PartialObjectMetadata"}
				return json.Marshal(o.PartialObjectMetadata)
			}
			return o.json, nil
		}
	}
	return nil, apierrors.NewNotFound(resource, p.name)
}

func (c *cluster) groups() ([]byte, error) {
	var list metav1.APIGroupList
	for _, o := range c.stored {
		kind := o.GroupVersionKind()
		if kind.Group != "" && !slices.ContainsFunc(list.Groups, func(g metav1.APIGroup) bool { return g.Name == kind.Group }) {
			version := metav1.GroupVersionForDiscovery{GroupVersion: o.APIVersion, Version: kind.Version}
			list.Groups = append(list.Groups, metav1.APIGroup{Name: kind.Group, Versions: []metav1.GroupVersionForDiscovery{version}, PreferredVersion: version})
		}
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

func (c *cluster) list(r *http.Request, version schema.GroupVersion, resource schema.GroupResource, inNamespace string) ([]byte, error) {
	byLabels, byFields := must(labels.Parse(r.URL.Query().Get("labelSelector"))), must(fields.ParseSelector(r.URL.Query().Get("fieldSelector")))
	kind := builtInKinds()[resource]
	var items [][]byte
	for _, o := range c.stored {
		if o.resource != resource {
			continue
		}
		if kind = o.Kind; (inNamespace == "" || o.Namespace == inNamespace) && byLabels.Matches(labels.Set(o.Labels)) && byFields.Matches(o.fields) {
			items = append(items, o.json)
		}
	}
	if kind == "" { // as in a cluster without the CRD
		return nil, apierrors.NewNotFound(resource, "")
	}
	return fmt.Appendf(nil, `{"apiVersion":%q,"kind":"%sList","items":[%s]}`, version, kind, bytes.Join(items, []byte(","))), nil
}

// allows reports whether Vault's service account has a permission.
func (c *cluster) allows(a *authorizationv1.ResourceAttributes) bool {
	if allowed, set := c.permissions[strings.TrimSpace(a.Verb+" "+a.Resource+" "+a.Name)]; set {
		return allowed
	}
	ownPod := a.Resource == "pods" && a.Subresource == "" && strings.HasPrefix(a.Name, "vault-")
	return a.Resource == "tokenreviews" || ownPod && (a.Verb == "get" || a.Verb == "patch")
}
