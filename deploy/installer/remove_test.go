package installer

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestSandboxIsNotRemovedAsADeployment(t *testing.T) {
	client := fake.NewClientset(&corev1.Namespace{Name: "team", Labels: map[string]string{target.SandboxLabel: "team"}})
	r := &remover{client: client, Namespace: "team", Data: true, Keys: true}
	if _, err := r.run(t.Context()); err == nil || !strings.Contains(err.Error(), "is a sandbox") || len(client.Actions()) != 1 {
		t.Errorf("got %v after the requests %v", err, client.Actions())
	}
}

func TestOnlyADiscoveredKeyStoreEndpointIsGuarded(t *testing.T) {
	for override, want := range map[string]string{"": "store.example.org:443", "127.0.0.1:8443": "127.0.0.1:8443"} {
		r := &remover{client: fake.NewClientset(), Namespace: "vault", Custody: override}
		config := r.keyStoreConfig(map[string]string{"project": "p", "endpoint": "store.example.org:443"})
		if config.Endpoint != want || (config.Dial != nil) != (override == "") {
			t.Errorf("--custody-endpoint %q: got endpoint %s, guarded: %t", override, config.Endpoint, config.Dial != nil)
		}
	}
}

// Two Vaults with the same keys would wait for each other forever.
func TestAnotherVaultsKeysAreNoticed(t *testing.T) {
	client := fake.NewClientset(&corev1.ConfigMap{
		Namespace: "a", Name: custodyMap, Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy},
		Data: map[string]string{"project": "p", "prefix": "vault"},
	}, &corev1.ConfigMap{
		Namespace: "a-copy", Name: custodyMap, Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy},
		Data: map[string]string{"project": "p", "prefix": "vault"},
	})
	for name, c := range map[string]struct {
		own    stack.Options
		shared bool
	}{
		"the same names":      {stack.Options{Namespace: "b", Custody: stack.Custody{Project: "p"}}, true},
		"other names":         {stack.Options{Namespace: "b", Custody: stack.Custody{Project: "p", Prefix: "b"}}, false},
		"another project":     {stack.Options{Namespace: "b", Custody: stack.Custody{Project: "q"}}, false},
		"another server":      {stack.Options{Namespace: "b", Custody: stack.Custody{Project: "p", Endpoint: "x:1"}}, false},
		"for a restore":       {stack.Options{Namespace: "b", Custody: stack.Custody{Project: "p"}, ForRestore: true}, false},
		"the same deployment": {stack.Options{Namespace: "a", Custody: stack.Custody{Project: "p"}}, false},
	} {
		problem, err := Deployment{Stack: c.own}.sharesKeys(t.Context(), client)
		if err != nil || (problem != nil) != c.shared {
			t.Errorf("%s: %v (%v), want it noticed: %t", name, problem, err, c.shared)
		}
	}
}

func TestDataIsNotLeftWithoutItsKeys(t *testing.T) {
	if _, err := Remove(t.Context(), &rest.Config{}, Removal{Namespace: "vault", Keys: true}); err == nil || !strings.Contains(err.Error(), "add --data") {
		t.Errorf("got %v, want that the data would be lost too", err)
	}
}

// An object that cannot be listed would remain, although the removal reports success.
func TestRemovalRequiresListPermissions(t *testing.T) {
	r := &remover{Namespace: "vault"}
	for kind, needed := range map[string]bool{
		"statefulsets.apps": true, "secrets": true, "networkpolicies.networking.k8s.io": true, "rolebindings.rbac.authorization.k8s.io": true,
		"certificates.example.org": false, "metrics.k8s.io/v1beta1": false,
	} {
		if err := r.requireListable([]string{kind}); (err != nil) != needed || err != nil && !strings.Contains(err.Error(), "without permission to list "+kind) {
			t.Errorf("without %s: %v, want it refused: %t", kind, err, needed)
		}
	}
}

func TestKeptObjects(t *testing.T) {
	objects, err := kube.Decode([]byte(`
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-vault-0}}
---
{apiVersion: v1, kind: Secret, metadata: {name: vault-ca-key}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: vault-custody}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: vault-config}}
`))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what Removal
		want string
	}{
		{Removal{}, "data-vault-0 vault-ca-key vault-custody"},
		{Removal{Data: true}, "vault-ca-key vault-custody"},
		{Removal{Data: true, Keys: true}, ""},
	} {
		r := &remover{Removal: c.what}
		var kept []string
		for _, object := range objects {
			if r.kept(object) {
				kept = append(kept, object.GetName())
			}
		}
		if got := strings.Join(kept, " "); got != c.want {
			t.Errorf("%+v keeps %q, want %q", c.what, got, c.want)
		}
	}
}

// The user is informed of the volumes that a Retain policy leaves behind.
func TestRetainedVolumesAreNamed(t *testing.T) {
	claim := func(name, volume string) *corev1.PersistentVolumeClaim {
		return &corev1.PersistentVolumeClaim{
			Namespace: "vault", Name: name, Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy},
			Spec: corev1.PersistentVolumeClaimSpec{VolumeName: volume},
		}
	}
	volume := func(name string, policy corev1.PersistentVolumeReclaimPolicy) *corev1.PersistentVolume {
		return &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{PersistentVolumeReclaimPolicy: policy}}
	}
	client := fake.NewClientset(claim("a", "kept"), claim("b", "deleted"), claim("c", "gone"), claim("d", ""), claim("e", "unseen"),
		volume("kept", corev1.PersistentVolumeReclaimRetain), volume("deleted", corev1.PersistentVolumeReclaimDelete))
	client.PrependReactor("get", "persistentvolumes", func(a clienttesting.Action) (bool, runtime.Object, error) {
		unseen := a.(clienttesting.GetAction).GetName() == "unseen"
		return unseen, nil, apierrors.NewForbidden(corev1.Resource("persistentvolumes"), "unseen", nil)
	})
	for _, data := range []bool{true, false} {
		r := &remover{Namespace: "vault", Data: data, client: client}
		err := r.retained(t.Context())
		messages := strings.Join(r.messages, "\n")
		if err != nil || data != strings.HasPrefix(messages, "PersistentVolume kept was kept") || data != strings.Contains(messages, "\nPersistentVolume unseen may remain") || strings.Count(messages, "PersistentVolume") > 2 {
			t.Errorf("data deleted %t: got messages %q (%v)", data, messages, err)
		}
	}
}

func TestMonitorsUseTheNamespace(t *testing.T) {
	objects, err := monitors("secrets")
	if err != nil {
		t.Fatal(err)
	}
	text, err := objects.YAML()
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(text), "vault.svc") || strings.Contains(string(text), "namespace: vault\n") || strings.Count(string(text), "serverName: vault-active.secrets.svc") != 2 {
		t.Errorf("the monitors look elsewhere:\n%s", text)
	}
	for _, object := range objects {
		if !kube.Managed(object) {
			t.Errorf("%s has no label, and would stay", kube.String(object))
		}
	}
}

// An operator's backup of a Secret or PVC has the labels of the original.
func TestCopiesOfSecretsAndVolumesAreKept(t *testing.T) {
	for _, c := range []struct {
		kind, name, manager string
		kept                bool
	}{
		{"Secret", "vault-ca-key-backup", "kubectl-create", true},
		{"PersistentVolumeClaim", "data-vault-0-clone", "kubectl-client-side-apply", true},
		{"PersistentVolumeClaim", "data-vault-0", "kubectl-patch", false},
		{"PersistentVolumeClaim", "audit-vault-0", "kube-controller-manager", false},
		{"Secret", "vault-server-tls", "kubectl-edit", false},
		{"StatefulSet", "vault", "argocd-controller", false},
	} {
		object := &unstructured.Unstructured{}
		object.SetKind(c.kind)
		object.SetName(c.name)
		object.SetLabels(map[string]string{kube.ManagedByLabel: kube.ManagedBy})
		object.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: c.manager}})
		if err := proveNoCopy(object); owned.IsKept(err) != c.kept {
			t.Errorf("%s %s by %s: got %v, want it kept: %t", c.kind, c.name, c.manager, err, c.kept)
		}
	}
}
