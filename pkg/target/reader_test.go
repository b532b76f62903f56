package target

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// forbid makes the API server deny one verb on the resources.
func forbid(client *fake.Clientset, verb string, resources ...string) {
	for _, resource := range resources {
		client.PrependReactor(verb, resource, func(kubetesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: resource}, "", nil)
		})
	}
}

// A namespace admin cannot list nodes, and may not be able to read the configuration. Discovery must still work.
func TestDiscoveryWithNamespacePermissionsOnly(t *testing.T) {
	labels := map[string]string{NameLabel: "vault"}
	spec := corev1.PodSpec{
		Containers: []corev1.Container{{Name: "vault", VolumeMounts: []corev1.VolumeMount{{Name: "config", MountPath: "/vault/config"}}}},
		Volumes:    []corev1.Volume{{Name: "config", ConfigMap: &corev1.ConfigMapVolumeSource{Name: "config"}}},
	}
	client := fake.NewClientset(
		vaultSet("secrets", "vault", labels, spec), serviceOf("secrets", "vault", "10.0.0.1", labels),
		&corev1.Pod{Namespace: "secrets", Name: "vault-0", Labels: labels, Spec: corev1.PodSpec{NodeName: "node-a"}},
	)
	forbid(client, "list", "nodes")
	forbid(client, "get", "configmaps", "secrets")
	found := &Target{
		Client: client, Config: &rest.Config{Host: "https://127.0.0.1:1"},
		dial: func(context.Context, string, int) (net.Conn, error) { return nil, errors.New("forbidden") },
	}
	if err := found.discover(t.Context(), File{}, Options{Namespace: "secrets"}); err != nil {
		t.Fatal(err)
	}
	unseen := found.Unseen()
	if !strings.Contains(unseen["CA"], "lacks permission to read ConfigMap vault-ca and Secret vault-ca") || !strings.Contains(unseen["custody"], "lacks permission to read ConfigMap vault-custody") {
		t.Errorf("the reasons for missing facts are %v", unseen)
	}
	states, err := found.State(t.Context())
	testutil.Must(t, err)
	if len(states) != 1 || states[0].Pod.Name != "vault-0" || states[0].Zone != "" {
		t.Errorf("the pods are %+v, want vault-0 in no zone", states)
	}

	forbid(client, "list", "statefulsets")
	if err := found.discover(t.Context(), File{}, Options{}); err == nil || !strings.Contains(err.Error(), "with --namespace") {
		t.Errorf("in all namespaces: %v, want an error with the fix", err)
	}
}

// Read-only discovery creates no service account, and continues without the key store if that requires one.
func TestReadOnlyDiscoveryCreatesNothing(t *testing.T) {
	client := fake.NewClientset(&corev1.ConfigMap{
		Namespace: "vault", Name: custodyName, Data: map[string]string{"project": "p", "endpoint": "custody.invalid:443"},
	})
	client.PrependReactor("create", "serviceaccounts", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewNotFound(schema.GroupResource{Resource: "serviceaccounts"}, RunnerAccount)
	})
	found := &Target{Client: client, Namespace: "vault"}
	if err := found.findCustody(t.Context(), File{}, Options{ReadOnly: true}); err != nil {
		t.Fatal(err)
	}
	if found.Custody != nil || !strings.Contains(found.CustodyReason, "a service account that the first run creates") {
		t.Errorf("custody %v, because %q", found.Custody, found.CustodyReason)
	}
	for _, action := range client.Actions() {
		if action.GetVerb() != "get" && action.GetSubresource() != "token" {
			t.Errorf("unexpected request: %s %s", action.GetVerb(), action.GetResource().Resource)
		}
	}
}

// If the key store is unreachable from where describe runs, everything else is still reported.
func TestReadOnlyDiscoveryToleratesAnUnusableKeyStore(t *testing.T) {
	client := fake.NewClientset(&corev1.ConfigMap{
		Namespace: "vault", Name: custodyName, Data: map[string]string{"project": "p", "endpoint": "no port"},
	}, &corev1.ServiceAccount{Namespace: SystemNamespace, Name: RunnerAccount})
	client.PrependReactor("create", "serviceaccounts", func(kubetesting.Action) (bool, runtime.Object, error) {
		return true, &authenticationv1.TokenRequest{Status: authenticationv1.TokenRequestStatus{Token: "t"}}, nil
	})
	for _, readOnly := range []bool{true, false} {
		found := &Target{Client: client, Namespace: "vault"}
		err := found.findCustody(t.Context(), File{}, Options{ReadOnly: readOnly})
		if (err == nil) != readOnly || readOnly != strings.Contains(found.CustodyReason, "is not host:port") {
			t.Errorf("reading only: %t: %v, custody is left out because %q", readOnly, err, found.CustodyReason)
		}
	}
}
