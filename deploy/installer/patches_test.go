package installer

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// loadPatched applies a settings file that has the patches on line 3. The file volume-size.yaml is next to it.
func loadPatched(t *testing.T, patches string) (Deployment, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"stack.yaml": "host: vault.example.com\ncustody: {project: p}\n" + patches,
		// As saved on Windows.
		"volume-size.yaml": "\ufeff- op: replace\r\n  path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage\r\n  value: 5Gi\r\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := Load(filepath.Join(dir, "stack.yaml"), nil)
	if err != nil {
		return Deployment{}, err
	}
	d, err := s.For(t.Context(), fake.NewClientset())
	if err != nil {
		t.Fatal(err)
	}
	_, err = Preview(d.Stack)
	return d, err
}

func TestDocumentedPatchesApply(t *testing.T) {
	_, commented, _ := strings.Cut(Example, "# patches:")
	examples := map[string]string{"example.yaml": "patches:" + strings.ReplaceAll(commented, "\n# ", "\n")}
	for _, page := range []string{"deploy/README.md", "bootstrap/README.md"} {
		text, err := os.ReadFile("../../" + page)
		if err != nil {
			t.Fatal(err)
		}
		examples[page] = regexp.MustCompile("(?m)^patches:\n[^`]+").FindString(string(text))
	}
	for name, patches := range examples {
		d, err := loadPatched(t, patches)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if len(d.Stack.Patches) == 0 {
			t.Errorf("%s has no patches", name)
		}
	}
}

func TestPatchErrorsNameTheirLine(t *testing.T) {
	for entry, want := range map[string]string{
		"{target: {kind: Service}}":           "patches[0]: set either patch or path",
		"{patch: a, path: b}":                 "patches[0] (b): set either patch or path",
		"{path: absent.yaml}":                 "patches[0] (absent.yaml): open ",
		"{path: volume-size.yaml}":            "patches[0] (volume-size.yaml): a JSON 6902 patch requires a target",
		"{patch: a, target: {kinds: a}}":      `unknown field "kinds" in patches[0].target`,
		"{patch: '{}', target: {name: none}}": "patches[0]: the patch matches no object",
	} {
		_, err := loadPatched(t, "patches:\n- "+entry)
		if !strings.Contains(fmt.Sprint(err), "stack.yaml: line 4: "+want) {
			t.Errorf("%s: got %v, want %q", entry, err, want)
		}
	}
}

func TestATrialUsesThePatchedPod(t *testing.T) {
	d, err := loadPatched(t, `patches:
- target: {kind: StatefulSet}
  patch: |
    spec:
      template:
        spec:
          imagePullSecrets: [{name: mirror}]
          affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1}]}}`)
	if err != nil {
		t.Fatal(err)
	}
	client := fake.NewClientset(&corev1.Namespace{
		Name: "vault", Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy}})
	pods, err := d.pods(t.Context(), nil, client)
	if err != nil {
		t.Fatal(err)
	}
	tr := &trial{client: client, name: "trial", like: pods[0]}
	if tr.namespace, err = d.trialNamespace(t.Context(), client, tr.like); err != nil {
		t.Fatal(err)
	}
	if err := tr.start(t.Context(), "listen"); err != nil {
		t.Fatal(err)
	}
	job, err := client.BatchV1().Jobs("vault").Get(t.Context(), "trial-listen", metav1.GetOptions{})
	if err != nil {
		t.Fatalf("the Job is not in the namespace of the pull secret: %v", err)
	}
	got := job.Spec.Template.Spec
	if want := []corev1.LocalObjectReference{{Name: "mirror"}}; !reflect.DeepEqual(got.ImagePullSecrets, want) {
		t.Errorf("got pull secrets %v, want %v", got.ImagePullSecrets, want)
	}
	if want := (&corev1.Affinity{NodeAffinity: pods[0].Affinity.NodeAffinity}); !reflect.DeepEqual(got.Affinity, want) {
		t.Errorf("got affinity %v, want %v", got.Affinity, want)
	}
}
