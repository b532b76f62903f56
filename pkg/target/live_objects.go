package target

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/http/httputil"
	"regexp"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
)

// runtimeLabel matches the labels that Vault or Kubernetes adds to a running pod.
var runtimeLabel = regexp.MustCompile(`^((vault|openbao)-(active|initialized|sealed|perf-standby|version)|` +
	`(controller-revision|pod-template)-hash|topology\.kubernetes\.io/.*)$`)

// IsRuntimeLabel reports whether Vault or Kubernetes adds a label to a running pod.
func IsRuntimeLabel(key string) bool { return runtimeLabel.MatchString(key) }

// liveObjects is set for a target that presents the objects of a cluster as manifests.
type liveObjects struct{ template corev1.PodTemplateSpec }

// AsManifests returns the cluster's current objects as lint sees manifests: it contacts no pod, changes nothing, and
// its pods are made from the pod template. If running is not nil, that pod and its port replace the template.
func (t *Target) AsManifests(ctx context.Context, running *corev1.Pod) (*Target, error) {
	traits, traitsErr := t.Traits(ctx)
	template, templateErr := t.Template(ctx)
	if err := cmp.Or(traitsErr, templateErr); err != nil {
		return nil, err
	}
	file := t.explicit
	file.Namespace, file.StatefulSet, file.Deployment, file.Container = t.Namespace, t.StatefulSet, t.Deployment, t.Container
	if running != nil {
		file.Port, template.Spec, template.Labels = t.Port(), running.Spec, maps.Clone(running.Labels)
		maps.DeleteFunc(template.Labels, func(key, _ string) bool { return IsRuntimeLabel(key) })
	}
	config, responses := refusingWrites(t.Config), &sync.Map{}
	config.ContentType, config.AcceptContentTypes, config.QPS = runtime.ContentTypeJSON, runtime.ContentTypeJSON, -1
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return readOnce{next, responses} })
	objects, err := findInManifests(ctx, config, file, &liveObjects{template}, func(*Target) (Declared, error) {
		return Declared{Plaintext: &t.Plaintext}, nil
	})
	if err != nil {
		return nil, err
	}
	traits.Voters = 0 // a check that knows them would wait for Raft to promote the other pods
	objects.cache = &traitsCache{traits: &traits}
	return objects, nil
}

// LiveTemplate returns the pod template of a target from [Target.AsManifests], and otherwise nil. An object that such
// a target lacks is missing, not defined elsewhere.
func (t *Target) LiveTemplate() *corev1.PodTemplateSpec {
	if t.objects == nil {
		return nil
	}
	return t.objects.template.DeepCopy()
}

// replacements gives the pods the labels and the spec of the template. They keep the PVCs of their StatefulSet.
func (o *liveObjects) replacements(pods []corev1.Pod) []corev1.Pod {
	if o == nil {
		return pods
	}
	for i, pod := range pods {
		maps.DeleteFunc(pod.Labels, func(key, _ string) bool {
			return key != appsv1.StatefulSetPodNameLabel && key != appsv1.PodIndexLabel
		})
		pods[i].Labels, pods[i].Spec = labels.Merge(o.template.Labels, pod.Labels), *o.template.Spec.DeepCopy()
		pods[i].Spec.Hostname, pods[i].Spec.Subdomain = pod.Spec.Hostname, pod.Spec.Subdomain
		for _, v := range pod.Spec.Volumes {
			if claim := v.PersistentVolumeClaim; claim != nil && claim.ClaimName == v.Name+"-"+pod.Name {
				others := slices.DeleteFunc(pods[i].Spec.Volumes, func(other corev1.Volume) bool { return other.Name == v.Name })
				pods[i].Spec.Volumes = append(others, v)
			}
		}
	}
	return pods
}

// readOnce sends each GET request once, because the checks read the same objects. Like the server of lint, it
// refuses all other requests except the reviews of a service account's access, which ends the checks that need more.
type readOnce struct {
	next      http.RoundTripper
	responses *sync.Map // of the responses in wire format
}

func (t readOnce) RoundTrip(request *http.Request) (*http.Response, error) {
	if strings.HasSuffix(request.URL.Path, "/subjectaccessreviews") {
		return t.next.RoundTrip(request)
	}
	if request.Method != http.MethodGet {
		if request.Body != nil {
			_ = request.Body.Close() // a RoundTripper must close it
		}
		return nil, ErrNotRunning
	}
	key := request.Header.Get("Accept") + " " + request.URL.String()
	stored, found := t.responses.Load(key)
	if !found {
		response, err := t.next.RoundTrip(request)
		if err != nil || response.StatusCode >= http.StatusTooManyRequests { // the client may retry those
			return response, err
		}
		defer response.Body.Close()
		stored, err = httputil.DumpResponse(response, true)
		if err != nil {
			return nil, err
		}
		t.responses.Store(key, stored)
	}
	return http.ReadResponse(bufio.NewReader(bytes.NewReader(stored.([]byte))), request)
}
