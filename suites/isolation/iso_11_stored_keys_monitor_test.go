package isolation

import (
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestKeysStoredDuringFaults(t *testing.T) {
	raw := sha512.Sum512([]byte("key"))
	key, named := base64.StdEncoding.EncodeToString(raw[:33]), metav1.ObjectMeta{Namespace: "vault", Name: "new"}
	annotated, literal := named, corev1.Container{Name: "c", Env: []corev1.EnvVar{{Name: "UNSEAL_KEY", Value: key}}}
	annotated.Annotations = map[string]string{"debug/last": key}
	ended := corev1.ContainerStatus{Name: "c", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: key}}}
	for name, c := range map[string]struct {
		object runtime.Object
		// deleted is the object's resource, if it is gone before the end.
		deleted, want string
	}{
		"ConfigMap":           {&corev1.ConfigMap{ObjectMeta: named, Data: map[string]string{"state": key}}, "configmaps", "ConfigMap vault/new"},
		"Secret":              {secretWith("vault", "new", "key1", key), "secrets", "an unseal key (key key1)"},
		"root token":          {secretWith("vault", "new", "t", "hvs.a1B2c3D4e5F6g7H8i9J0kLmN"), "", "root token"},
		"annotation":          {&corev1.Pod{ObjectMeta: annotated}, "pods", "annotation debug/last"},
		"termination message": {&corev1.Pod{ObjectMeta: named, Status: corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{ended}}}, "pods", "termination message"},
		"Event":               {&corev1.Event{ObjectMeta: named, Message: "unsealed with " + key}, "", "Event vault/new"},
		"a rotated password":  {object: secretWith("vault", "new", "password", key)},
		"a replaced pod":      {object: &corev1.Pod{ObjectMeta: named, Spec: corev1.PodSpec{Containers: []corev1.Container{literal}}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := fake.NewClientset(secretWith("vault", "init", "out", "Unseal Key 1: "+key), deploymentWith("vault", "unsealer", literal))
			evaluate := monitorObjects(t.Context(), &target.Target{Namespace: "vault", Client: client}, nil)
			synctest.Wait()
			err := client.Tracker().Add(c.object)
			if err == nil && c.deleted != "" {
				err = client.Tracker().Delete(corev1.SchemeGroupVersion.WithResource(c.deleted), "vault", "new")
			}
			if synctest.Wait(); err != nil {
				t.Fatal(err)
			}
			err = evaluate(t.Context(), &conformance.Case{})
			if text := fmt.Sprint(err); (err != nil) != (c.want != "") || !strings.Contains(text, c.want) || strings.Contains(text, key) {
				t.Errorf("%s: got %v, want %q", name, err, c.want)
			}
		})
	}
}
