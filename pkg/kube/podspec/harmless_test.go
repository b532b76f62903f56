package podspec

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestCheckHarmless(t *testing.T) {
	template := func(edit func(*corev1.PodTemplateSpec)) step {
		return change(func(c *cluster) { edit(&c.set.Spec.Template) })
	}
	annotate := func(key string) step {
		return template(func(p *corev1.PodTemplateSpec) { p.Annotations = map[string]string{key: "true"} })
	}
	arguments := change(func(c *cluster) { c.vault().Args = []string{"-recovery"} })
	logLevel := change(func(c *cluster) { c.vault().Env[1].Value = "debug" })
	request := change(func(c *cluster) {
		c.vault().Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1")}
	})
	limit := change(func(c *cluster) {
		c.vault().Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("200Mi")}
	})
	ready := func(c *cluster) {
		c.pods[2].Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	}
	for name, c := range map[string]struct {
		steps []step
		want  string
	}{
		"nothing pending":            {nil, ""},
		"annotation":                 {[]step{annotate("example.com/team")}, ""},
		"log level":                  {[]step{logLevel}, ""},
		"request":                    {[]step{request}, ""},
		"sidecar injection":          {[]step{annotate("sidecar.istio.io/inject")}, "annotation sidecar.istio.io/inject"},
		"arguments":                  {[]step{arguments}, "containers"},
		"new memory limit":           {[]step{limit}, "memory limit of container vault"},
		"service account":            {[]step{template(func(p *corev1.PodTemplateSpec) { p.Spec.ServiceAccountName = "new" })}, "serviceAccountName"},
		"a Ready pod has the change": {[]step{arguments, replacePod(2, oldID), ready}, ""},
		"an unready pod has it":      {[]step{arguments, replacePod(2, oldID)}, "containers"},
		"an unreadable revision":     {[]step{annotate("example.com/team"), deny("get controllerrevisions")}, "forbidden"},
	} {
		cluster := newCluster()
		for _, apply := range c.steps {
			apply(cluster)
		}
		err := CheckHarmless(t.Context(), cluster.client(t), "vault", cluster.pods[0])
		if c.want == "" && err != nil {
			t.Errorf("%s: unexpected error: %v", name, err)
		}
		if c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want an error with %q", name, err, c.want)
		}
	}
}
