package stack

import (
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/deploy"
)

// existing returns a StatefulSet with the given image and one pod that runs the given version.
func existing(template, running string) []runtime.Object {
	set := &appsv1.StatefulSet{Name: statefulSetName, Namespace: "vault"}
	set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", Image: template}}
	pod := vaultPod("vault-0", true)
	pod.Labels[labelVersion], pod.Spec.Containers = running, []corev1.Container{{Name: "vault", Image: "hashicorp/vault:" + running}}
	return []runtime.Object{set, pod}
}

// loaded returns a kind node that has these versions of Vault.
func loaded(versions ...string) []runtime.Object {
	node := &corev1.Node{Name: "kind", Annotations: map[string]string{}}
	for _, v := range versions {
		node.Annotations[deploy.VaultBuildAnnotation+v] = "official image"
	}
	return []runtime.Object{node}
}

func TestWhichVersionIsDeployed(t *testing.T) {
	const digest = "sha256:1a"
	pushed := func(versions ...string) map[string]string {
		objects := rendered(t)
		sidecar := typed(t, objects, "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec.Containers[1].Image
		digests := map[string]string{sidecar: digest}
		for _, v := range versions {
			digests["hashicorp/vault:"+v] = digest
		}
		return digests
	}
	for name, c := range map[string]struct {
		requested string
		digests   map[string]string
		cluster   []runtime.Object
		want      string
	}{
		"new":                        {want: "hashicorp/vault:2.0.4"},
		"new, requested":             {requested: "1.19.0", want: "hashicorp/vault:1.19.0"},
		"only the fallback pushed":   {digests: pushed("1.21.1"), want: "r.example/hashicorp/vault:1.21.1@" + digest},
		"both pushed":                {digests: pushed("1.21.1", "2.0.4"), want: "r.example/hashicorp/vault:2.0.4@" + digest},
		"kind with the default":      {cluster: loaded("1.21.1", "2.0.4", "2.1.0"), want: "hashicorp/vault:2.0.4"},
		"kind without it":            {cluster: loaded("1.19.0", "1.21.1", "2.1.0"), want: "hashicorp/vault:1.21.1"},
		"kind with an earlier patch": {cluster: loaded("1.21.4", "2.0.1"), want: "hashicorp/vault:2.0.1"},
		"the previous default":       {cluster: existing("hashicorp/vault:1.21.4", "1.21.4"), want: "hashicorp/vault:1.21.4"},
		"kept":                       {cluster: existing("hashicorp/vault:1.21.1", "1.21.1"), want: "hashicorp/vault:1.21.1"},
		"kept after drift":           {cluster: existing("typo", "1.21.1"), want: "hashicorp/vault:1.21.1"},
		"upgraded":                   {requested: "2.0.2", cluster: existing("hashicorp/vault:1.21.1", "1.21.1"), want: "hashicorp/vault:2.0.2"},
	} {
		opts := testOptions()
		if opts.VaultVersion, opts.Digests = c.requested, c.digests; c.digests != nil {
			opts.Registry = "r.example"
		}
		objects, err := RenderFor(t.Context(), client("", c.cluster...), opts)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, err := vaultImageOf(objects); err != nil || got != c.want {
			t.Errorf("%s: the image is %s (%v), want %s", name, got, err, c.want)
		}
		if drill, err := objects.Find("CronJob", drillName).MarshalJSON(); err != nil || !strings.Contains(string(drill), `"`+c.want+`"`) {
			t.Errorf("%s: the restore drill has another image (%v)", name, err)
		}
	}
}

func TestADowngradeIsRefused(t *testing.T) {
	opts := testOptions()
	opts.VaultVersion = "1.21.1"
	// The second is an upgrade that was interrupted after one pod.
	for _, template := range []string{"hashicorp/vault:1.21.4", "hashicorp/vault:1.21.1"} {
		if err := preflight(t.Context(), client("", existing(template, "1.21.4")...), opts); !errors.Is(err, ErrDowngrade) {
			t.Errorf("StatefulSet with %s: %v", template, err)
		}
	}
}

func TestOnlyTheOfficialImageNeedsIPCLock(t *testing.T) {
	for build, refused := range map[string]bool{"": true, "conda-forge's build": false} {
		opts := testOptions()
		opts.VaultVersion, opts.VaultBuild = "2.0.1", build
		if err := preflight(t.Context(), client(""), opts); (err != nil && strings.Contains(err.Error(), "IPC_LOCK")) != refused {
			t.Errorf("build %q: %v", build, err)
		}
	}
}

func TestAnInvalidVersionIsRefused(t *testing.T) {
	for _, version := range []string{"latest", "1.21", "v1.21.4", " 1.21.4", "1.21.4+ent"} {
		opts := testOptions()
		opts.VaultVersion = version
		if _, err := Render(opts); err == nil || !strings.Contains(err.Error(), "MAJOR.MINOR.PATCH") {
			t.Errorf("%q: %v", version, err)
		}
	}
}
