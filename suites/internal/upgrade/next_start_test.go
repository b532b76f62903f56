package upgrade

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

func TestNextStartDecidesTheAnswer(t *testing.T) {
	defects := []assess.Defect{{Where: "Secret vault/tls", What: "wrong key"}, {Where: "ConfigMap vault/config", What: "another storage"}}
	forbidden := []assess.Gap{{What: "the TLS files", Why: "no permission"}, {What: "the seal", Why: "no permission"}}
	for name, c := range map[string]struct {
		next    assess.Result
		want    report.Answer
		status  report.Status
		printed string
	}{
		"nothing":               {assess.Result{}, report.Go, report.Passed, ": GO"},
		"two defects":           {assess.Result{Defects: defects}, report.No, report.Failed, "tls: wrong key\n      - ConfigMap vault/config: another storage"},
		"a missing permission":  {assess.Result{Gaps: forbidden}, report.Go, report.Passed, "- The TLS files, the seal: no permission"},
		"a defect despite that": {assess.Result{Defects: defects, Gaps: forbidden}, report.No, report.Failed, "Not checked:"},
		"an ambiguous storage":  {assess.Result{Gaps: []assess.Gap{{What: "the storage", Why: "two files", Ambiguous: true}}}, report.CannotTell, report.Inconclusive, "the storage could not be checked: two files"},
		"a failed request":      {assess.Result{Gaps: []assess.Gap{{What: "the seal", Why: "timeout", Transient: true}}}, report.CannotTell, report.Inconclusive, "the seal could not be checked: timeout"},
	} {
		r := &Result{}
		r.addNextStart(c.next)
		if out := printed(t, r); r.Report().Answer() != c.want || statusOf(r, NextStartID) != c.status || !strings.Contains(out, c.printed) {
			t.Errorf("%s: %s with status %s, want %s with %s and %q in:\n%s", name, r.Report().Answer(), statusOf(r, NextStartID), c.want, c.status, c.printed, out)
		}
	}
}

func TestReadingAConfigurationThatAnInitContainerGenerates(t *testing.T) {
	spec := podFrom(t, generatedPod)
	objects := map[string]any{
		"vault": appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{
			Template:             corev1.PodTemplateSpec{Spec: corev1.PodSpec{InitContainers: spec.InitContainers, Containers: spec.Containers, Volumes: append(spec.Volumes, testpod.EmptyDir("data"))}},
			VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{Name: "data"}},
		}},
		"raw":  corev1.ConfigMap{Data: map[string]string{"vault.json": generatedConfig}},
		"keys": metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "meta.k8s.io/v1", Kind: "PartialObjectMetadata"}},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := path.Base(r.URL.Path)
		if name == "keys" && !strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadata") {
			t.Error("the unseal keys were requested")
		}
		w.Header().Set("Content-Type", "application/json")
		if objects[name] == nil {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		_ = json.NewEncoder(w).Encode(objects[name])
	}))
	defer server.Close()
	config := &rest.Config{Host: server.URL}
	vault := &target.Target{Config: config, Client: kubernetes.NewForConfigOrDie(config), Namespace: "vault", StatefulSet: "vault", Container: "vault"}
	f := &facts{container: "vault", pod: spec}
	if err := f.readNextStart(t.Context(), vault); err != nil || f.config["ConfigMap vault/raw, key vault.json"] != generatedConfig {
		t.Errorf("got the configuration %q (%v), want the template", f.config, err)
	}
	if len(f.pod.Volumes) != len(spec.Volumes) {
		t.Errorf("the volume that a PVC replaces is still among %v", f.pod.Volumes)
	}
	for name, readable := range map[string]bool{"tls": false, "keys": true} {
		if content, has := f.objects[podspec.Object{Kind: podspec.Secret, Namespace: "vault", Name: name}]; !has || (content.Err == nil) != readable {
			t.Errorf("Secret %s: looked up: %t, error: %v", name, has, content.Err)
		}
	}
}
