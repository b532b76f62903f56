package isolation

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	runreport "github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestCustodyOfObjects(t *testing.T) {
	raw, digest := sha512.Sum512([]byte("key")), sha256.Sum256([]byte("config"))
	key, named := base64.StdEncoding.EncodeToString(raw[:33]), metav1.ObjectMeta{Namespace: "vault", Name: "new"}
	annotated, summed := named, named
	annotated.Annotations, summed.Annotations = map[string]string{"debug/last": key}, map[string]string{}
	for i, sum := range []string{hex.EncodeToString(digest[:]), base64.StdEncoding.EncodeToString(digest[:])} {
		for _, name := range []string{"checksum/config", "checksum/unseal-keys", "unsealer/config", "state"} {
			summed.Annotations[fmt.Sprint(name, i)] = sum
		}
		summed.Annotations[fmt.Sprint("image", i)] = "unsealer@sha256:" + sum
	}
	ended := corev1.ContainerStatus{Name: "c", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: key}}}
	configMap := func(namespace, field string) *corev1.ConfigMap {
		return &corev1.ConfigMap{Namespace: namespace, Name: "new", Data: map[string]string{field: key}}
	}
	for name, c := range map[string]struct {
		object runtime.Object
		atRest bool
		// deleted is the object's resource, if it is gone before the end.
		deleted string
		status  runreport.PromiseStatus
		text    string
	}{
		"ConfigMap":  {configMap("vault", "state"), false, "configmaps", runreport.Violated, "at 00:01:00 UTC, ConfigMap vault/new"},
		"Secret":     {secretWith("vault", "new", "key1", key), false, "secrets", runreport.Violated, "an unseal key (key key1)"},
		"root token": {secretWith("vault", "new", "t", "hvs.a1B2c3D4e5F6g7H8i9J0kLmN"), false, "", runreport.Violated, "root token"},
		"annotation": {&corev1.Pod{ObjectMeta: annotated}, false, "pods", runreport.Violated, "annotation debug/last"},
		"termination message": {
			&corev1.Pod{ObjectMeta: named, Status: corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{ended}}},
			false, "pods", runreport.Violated, "termination message",
		},
		"Event":                    {&corev1.Event{ObjectMeta: named, Message: "unsealed with " + key}, false, "", runreport.Violated, "Event vault/new"},
		"seen by both searches":    {configMap("vault", "unseal-key"), false, "", runreport.Violated, "ConfigMap vault/new"},
		"only at rest":             {configMap("vault", "unseal-key"), true, "configmaps", runreport.Violated, "ConfigMap vault/new"},
		"unlabeled at rest":        {configMap("vault", "state"), true, "", runreport.NotVerified, "ConfigMap vault/new"},
		"the unsealer's namespace": {configMap("other", "state"), false, "configmaps", runreport.Violated, "ConfigMap other/new"},
		"there at rest":            {configMap("other", "unseal-key"), true, "", runreport.Violated, "ConfigMap other/new"},
		"the unsealer's Secret":    {secretWith("other", "keys", "unseal-key", key), true, "", runreport.Held, "warning about Secret other/keys"},
		"another Vault's":          {configMap("third", "unseal-key"), false, "", runreport.Held, "warning about ConfigMap third/new"},
		"a rotated password":       {secretWith("vault", "new", "password", key), false, "", runreport.Held, ""},
		"checksums":                {&corev1.Pod{ObjectMeta: summed}, false, "", runreport.Held, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client := fake.NewClientset(deploymentWith("other", "unsealer", corev1.Container{Name: "c"}))
				if c.atRest {
					requireNoError(t, client.Tracker().Add(c.object))
				}
				p := custodyAfter(t, client, func() {
					if !c.atRest {
						requireNoError(t, client.Tracker().Add(c.object))
					}
					if c.deleted != "" {
						resource := corev1.SchemeGroupVersion.WithResource(c.deleted)
						requireNoError(t, client.Tracker().Delete(resource, c.object.(metav1.Object).GetNamespace(), "new"))
					}
				})
				if p.Status != c.status {
					t.Errorf("custody is %s (%s), want %s", p.Status, p.Text, c.status)
				}
				if !strings.Contains(p.Text, c.text) {
					t.Errorf("got %q, want %q in it", p.Text, c.text)
				}
				if len(p.Violations) > 1 {
					t.Errorf("one leak has several findings: %+v", p.Violations)
				}
				if strings.Contains(fmt.Sprint(p), key) {
					t.Error("the result contains the key")
				}
			})
		})
	}
}

func TestCustodyWithUnreadSecrets(t *testing.T) {
	for want, failure := range map[runreport.PromiseStatus]error{
		runreport.Held:        apierrors.NewForbidden(corev1.Resource("secrets"), "", errors.New("no")),
		runreport.NotVerified: apierrors.NewInternalError(errors.New("etcd")),
	} {
		synctest.Test(t, func(t *testing.T) {
			client := fake.NewClientset(deploymentWith("other", "unsealer", corev1.Container{Name: "c"}))
			client.PrependReactor("list", "secrets", func(k8stesting.Action) (bool, runtime.Object, error) { return true, nil, failure })
			p := custodyAfter(t, client, func() {})
			if p.Status != want {
				t.Errorf("after %v, custody is %s, want %s", failure, p.Status, want)
			}
			if !strings.Contains(fmt.Sprint(p.OutOfReach), "listing secrets in namespace vault") {
				t.Errorf("after %v, only %q is out of reach", failure, p.OutOfReach)
			}
		})
	}
}

func TestVolumesAreOutOfReachWithoutExec(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := custodyAfter(t, fake.NewClientset(deploymentWith("other", "unsealer", corev1.Container{Name: "c"})), func() {})
		if want := "out of reach: Vault's volumes, without pods/exec"; !strings.Contains(p.String(), want) {
			t.Errorf("custody is %s, want %q in it", p, want)
		}
	})
}

// custodyAfter records the objects while faults runs. The unsealer is in the namespace other.
func custodyAfter(t *testing.T, client *fake.Clientset, faults func()) runreport.Promise {
	t.Helper()
	r := &conformance.Case{Log: timeline.New(nil), Target: &target.Target{Namespace: "vault", Client: client}}
	r.Traits.UnsealerWorkload = target.WorkloadName{Namespace: "other", Name: "unsealer"}
	r.Log.Append(timeline.Search{During: true, Read: 1}.Event(timeline.Logs))
	stop := recordObjects(t.Context(), r, nil)
	time.Sleep(time.Minute)
	faults()
	time.Sleep(time.Minute)
	requireNoError(t, stop(t.Context(), r))
	return promisecheck.Custody(r.Log.Events())
}

func requireNoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
