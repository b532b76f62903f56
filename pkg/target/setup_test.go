package target

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
)

// setup describes a Vault installation in the namespace secrets.
type setup struct {
	name, container string
	labels          map[string]string // of the StatefulSet and its pods
	// active is the label that is "true" on the first pod and "false" on the others.
	active   string
	replicas int
	// addresses of each pod; N stands for its number.
	addresses []string
	// config and secret are the files of a ConfigMap and a Secret that the Vault container mounts.
	config, secret map[string]string
	objects        []runtime.Object
	edit           func(*appsv1.StatefulSet)
	// port is where the API listens; 0 means VaultPort.
	port int
	// health, seal and leader are the responses of the pods; the first pod is active. An empty leader means that they
	// are sealed.
	health, seal, leader string
	header               http.Header // added to every response
	raft, sanitized      string      // the Raft and Vault configurations, which require a token
}

const (
	vaultHealth = `{"initialized":true,"version":"1.21.1","enterprise":false}`
	baoHealth   = `{"initialized":true,"version":"2.6.2"}`
	haEnabled   = `{"ha_enabled":true,"is_self":ACTIVE}`
	standalone  = `{"ha_enabled":false,"is_self":false}`
)

// sealOf returns a response of sys/seal-status.
func sealOf(storage string) string {
	return fmt.Sprintf(`{"type":"shamir","initialized":true,"storage_type":%q}`, storage)
}

// serve handles a request to one pod.
func (s setup) serve(w http.ResponseWriter, r *http.Request, active bool) {
	if r.URL.Path == "/v1/auth/token/lookup-self" {
		serveLookup(w, r)
		return
	}
	maps.Copy(w.Header(), s.header)
	answer := map[string]string{"/v1/sys/health": s.health, "/v1/sys/seal-status": s.seal, "/v1/sys/leader": s.leader}[r.URL.Path]
	if private, is := map[string]string{"/v1/" + raftConfiguration: s.raft, "/v1/sys/config/state/sanitized": s.sanitized}[r.URL.Path]; is {
		answer = private
		if answer == "" || r.Header.Get("X-Vault-Token") == "" {
			w.WriteHeader(http.StatusForbidden)
			answer = `{"errors":["permission denied"]}`
		}
	}
	if answer == "" {
		w.WriteHeader(http.StatusServiceUnavailable)
		answer = `{"errors":["Vault is sealed"]}`
	}
	_, _ = fmt.Fprint(w, strings.ReplaceAll(answer, "ACTIVE", fmt.Sprint(active)))
}

// all are the objects in the cluster, which has a node in each of three zones.
func (s setup) all() []runtime.Object {
	set := vaultSet("secrets", s.name, s.labels, corev1.PodSpec{Containers: []corev1.Container{{Name: s.container, Image: "registry.test/" + s.container + ":1"}}})
	replicas := int32(s.replicas)
	set.Spec.Replicas = &replicas
	spec := &set.Spec.Template.Spec
	volumes := map[string]corev1.VolumeSource{}
	objects := append([]runtime.Object{set}, s.objects...)
	if s.config != nil {
		volumes["config"] = corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{Name: "config"}}
		objects = append(objects, &corev1.ConfigMap{Namespace: "secrets", Name: "config", Data: s.config})
	}
	if s.secret != nil {
		volumes["raw"] = corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "raw"}}
		secret := &corev1.Secret{Namespace: "secrets", Name: "raw", Data: map[string][]byte{}}
		for file, text := range s.secret {
			secret.Data[file] = []byte(text)
		}
		objects = append(objects, secret)
	}
	for name, source := range volumes {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})
		spec.Containers[0].VolumeMounts = append(spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: name, MountPath: "/vault/" + name})
	}
	if s.edit != nil {
		s.edit(set)
	}
	for i := range s.replicas {
		pod := &corev1.Pod{Namespace: "secrets", Name: fmt.Sprintf("%s-%d", s.name, i), Labels: maps.Clone(s.labels), Spec: *spec.DeepCopy()}
		pod.Spec.NodeName = "node-" + "abc"[i%3:i%3+1]
		if s.active != "" {
			pod.Labels[s.active] = fmt.Sprint(i == 0)
		}
		for _, address := range s.addresses {
			pod.Status.PodIPs = append(pod.Status.PodIPs, corev1.PodIP{IP: strings.ReplaceAll(address, "N", fmt.Sprint(i+1))})
		}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		objects = append(objects, pod)
	}
	for _, zone := range []string{"a", "b", "c"} {
		objects = append(objects, &corev1.Node{Name: "node-" + zone, Labels: map[string]string{ZoneLabel: zone}})
	}
	return objects
}

// find discovers the Vault, whose pods are served on loopback.
func (s setup) find(t *testing.T, file File) *Target {
	t.Helper()
	pods := map[string]*httptest.Server{}
	for i := range s.replicas {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, i == 0) }))
		t.Cleanup(server.Close)
		pods[fmt.Sprintf("%s-%d", s.name, i)] = server
	}
	client := fake.NewClientset(s.all()...)
	found := &Target{
		Client: client, Config: &rest.Config{Host: "https://127.0.0.1:1"},
		dial: func(ctx context.Context, pod string, port int) (net.Conn, error) {
			if port != cmp.Or(s.port, VaultPort) || pods[pod] == nil {
				return nil, fmt.Errorf("port %d of %s: connection refused", port, pod)
			}
			return (&net.Dialer{}).DialContext(ctx, "tcp", pods[pod].Listener.Addr().String())
		},
	}
	if err := found.discover(t.Context(), file, Options{}); err != nil {
		t.Fatal(err)
	}
	return found
}

// service returns a Service that selects all of this Vault's pods, or only the active one.
func (s setup) service(name string, activeOnly bool) *corev1.Service {
	selector := maps.Clone(s.labels)
	if activeOnly {
		selector[s.active] = "true"
	}
	service := serviceOf("secrets", name, "10.0.0.2", selector)
	service.Spec.Ports = []corev1.ServicePort{{Name: "http", Port: 8200}}
	return service
}
