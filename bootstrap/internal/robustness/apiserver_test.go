//go:build e2e && linux

package robustness

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

const apiToken = "token-for-the-api-server"

// apiServer serves what the sidecar uses of the Kubernetes API.
type apiServer struct {
	d       *deployment
	mu      sync.Mutex
	pods    map[string]*corev1.Pod
	version int
}

func (a *apiServer) handler() http.Handler {
	const prefix = "/api/v1/namespaces/" + namespace
	mux := http.NewServeMux()
	mux.HandleFunc(prefix+"/pods/{name}", a.servePod)
	mux.HandleFunc("GET "+prefix+"/persistentvolumeclaims/{name}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, `{"spec": {"volumeName": "volume"}, "status": {"phase": "Bound"}}`)
	})
	return mux
}

func (a *apiServer) servePod(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a partial one is invalid
	a.mu.Lock()
	defer a.mu.Unlock()
	object, code := a.pods[r.PathValue("name")], http.StatusOK
	switch {
	case r.Header.Get("Authorization") != "Bearer "+apiToken:
		code = http.StatusUnauthorized
	case object == nil:
		code = http.StatusNotFound
	case r.Method == http.MethodPatch:
		code = a.patch(object, body)
	case r.Method == http.MethodDelete:
		code = a.delete(object, body)
	}
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(object) // the caller may be gone
}

func (a *apiServer) patch(object *corev1.Pod, body []byte) (code int) {
	content, _ := json.Marshal(object) // cannot fail
	patch, err := jsonpatch.DecodePatch(body)
	if err == nil {
		content, err = patch.Apply(content)
	}
	var patched corev1.Pod
	if err != nil || json.Unmarshal(content, &patched) != nil {
		return http.StatusUnprocessableEntity
	}
	*object = patched
	a.touch(object)
	return http.StatusOK
}

func (a *apiServer) delete(object *corev1.Pod, body []byte) (code int) {
	var options metav1.DeleteOptions
	if json.Unmarshal(body, &options) != nil || *options.Preconditions.UID != object.UID {
		return http.StatusConflict
	}
	if object.DeletionTimestamp == nil {
		object.DeletionTimestamp = new(metav1.Now())
		a.d.w.logf("the stack deletes its pod %s/%s", a.d.id, object.Name)
		a.d.background.Go(a.d.pod(object.Name).replace)
	}
	return http.StatusOK
}

func (a *apiServer) touch(object *corev1.Pod) {
	a.version++
	object.ResourceVersion = fmt.Sprint(a.version)
}

func (a *apiServer) create(p *pod) {
	a.mu.Lock()
	defer a.mu.Unlock()
	object := &corev1.Pod{ObjectMeta: *a.d.set.Spec.Template.ObjectMeta.DeepCopy(), Status: corev1.PodStatus{PodIP: p.ip}}
	a.touch(object)
	object.Name, object.UID = p.name, types.UID(object.ResourceVersion)
	a.pods[p.name] = object
}

func (a *apiServer) terminate(p *pod) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pods[p.name].DeletionTimestamp = new(metav1.Now())
	a.touch(a.pods[p.name])
}

func (a *apiServer) remove(p *pod) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.pods, p.name)
}

// endpoint returns the pod to which the Service vault-active routes, or nil.
func (a *apiServer) endpoint() *pod {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.d.pods {
		object := a.pods[p.name]
		if object != nil && object.Labels["vault-active"] == "true" && p.ready.Load() {
			return p
		}
	}
	return nil
}
