package fault

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
)

const active = "vault-active"

func labelledPods(values ...string) *fake.Clientset {
	client := fake.NewClientset()
	for i, value := range values {
		pod := &corev1.Pod{ObjectMeta: labelled("vault-"+string(rune('0'+i)), map[string]string{active: value})}
		pod.ResourceVersion = "1"
		_ = client.Tracker().Add(pod)
	}
	return client
}

func labelOf(t *testing.T, client *fake.Clientset, pod string) string {
	t.Helper()
	p, err := client.CoreV1().Pods("vault").Get(t.Context(), pod, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return p.Labels[active]
}

// The API server closes the first watch and delivers the change to the second.
func TestLabelTamperIsWitnessedAndUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := labelledPods("true", "false")
		done, watches := make(chan struct{}), 0
		client.PrependWatchReactor("pods", func(k8stesting.Action) (bool, watch.Interface, error) {
			watches++
			w := watch.NewFake()
			if watches == 1 {
				w.Stop()
				return true, w, nil
			}
			go func() {
				<-done
				pod, err := client.Tracker().Get(corev1.SchemeGroupVersion.WithResource("pods"), "vault", "vault-1")
				if err != nil {
					t.Error(err)
					return
				}
				w.Modify(pod)
			}()
			return true, w, nil
		})
		env := &Env{Client: client, Namespace: "vault"}
		injected, err := (&LabelTamper{Env: env, Pod: "vault-1", Label: active}).Inject(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		close(done)
		if w, err := injected.Witness(t.Context()); err != nil || w.Evidence == "" {
			t.Errorf("witness %q (%v)", w.Evidence, err)
		}
		if err := injected.Recover(t.Context()); err != nil || labelOf(t, client, "vault-1") != "false" || labelOf(t, client, "vault-0") != "true" {
			t.Errorf("after the recovery vault-0 has %q, vault-1 %q (%v)", labelOf(t, client, "vault-0"), labelOf(t, client, "vault-1"), err)
		}
	})
}

// The API server keeps a short history, and refuses a watch that begins before it. The last change of a
// standby may be weeks old.
func TestLabelTamperIsSeenOnAPodThatHasLongBeenUnchanged(t *testing.T) {
	const now = "5000"
	client := labelledPods("true", "false")
	standby, err := client.CoreV1().Pods("vault").Get(t.Context(), "vault-1", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	client.PrependReactor("list", "pods", func(k8stesting.Action) (bool, runtime.Object, error) {
		return true, &corev1.PodList{ResourceVersion: now, Items: []corev1.Pod{*standby}}, nil
	})
	client.PrependWatchReactor("pods", func(action k8stesting.Action) (bool, watch.Interface, error) {
		w := watch.NewFakeWithOptions(watch.FakeOptions{ChannelSize: 1})
		if action.(k8stesting.WatchAction).GetWatchRestrictions().ResourceVersion != now {
			w.Error(&apierrors.NewResourceExpired("too old resource version").ErrStatus)
			return true, w, nil
		}
		changed := standby.DeepCopy()
		changed.ResourceVersion, changed.Labels[active] = "5001", "true"
		w.Modify(changed)
		return true, w, nil
	})
	injected, err := (&LabelTamper{Env: &Env{Client: client, Namespace: "vault"}, Pod: "vault-1", Label: active}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if w, err := injected.Witness(t.Context()); err != nil || !strings.Contains(w.Evidence, "5001") {
		t.Errorf("witness %q (%v), want the change at resource version 5001", w.Evidence, err)
	}
}

func TestLabelTamperReportsWatchErrors(t *testing.T) {
	seen := watch.NewFakeWithOptions(watch.FakeOptions{ChannelSize: 1})
	seen.Error(&apierrors.NewUnauthorized("the token has ended").ErrStatus)
	seen.Stop()
	refused := &tampered{fault: &LabelTamper{Pod: "vault-1", Label: active}, seen: seen}
	if _, err := refused.Witness(t.Context()); !errors.Is(err, ErrNoWitness) || !strings.Contains(err.Error(), "the token has ended") {
		t.Errorf("%v, want ErrNoWitness with the API server's error", err)
	}
}

func TestLabelTamperWithoutAChangeHasNoWitness(t *testing.T) {
	client := labelledPods("true", "false")
	seen, err := client.CoreV1().Pods("vault").Watch(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	silent := &tampered{fault: &LabelTamper{Pod: "vault-1", Label: active}, seen: seen}
	ctx, cancel := context.WithTimeout(t.Context(), pollEvery)
	defer cancel()
	if _, err := silent.Witness(ctx); !errors.Is(err, ErrNoWitness) {
		t.Errorf("nothing was changed: %v, want ErrNoWitness", err)
	}
	if _, err := (&LabelTamper{Env: &Env{Client: client, Namespace: "vault"}, Pod: "vault-0", Label: active}).Inject(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("a pod that has the label already: %v, want ErrUnavailable", err)
	}
}

// The label may have been set even though the response was lost.
func TestLabelIsUndoneAfterALostResponse(t *testing.T) {
	client := labelledPods("true", "false")
	lost, first := errors.New("the connection was reset"), true
	client.PrependReactor("patch", "pods", func(action k8stesting.Action) (bool, runtime.Object, error) {
		if !first {
			return false, nil, nil
		}
		first = false
		pod := &corev1.Pod{ObjectMeta: labelled("vault-1", map[string]string{active: "true"})}
		applied := metav1.UpdateOptions{FieldManager: action.(k8stesting.PatchActionImpl).PatchOptions.FieldManager}
		return true, nil, errors.Join(client.Tracker().Update(corev1.SchemeGroupVersion.WithResource("pods"), pod, "vault", applied), lost)
	})
	_, err := (&LabelTamper{Env: &Env{Client: client, Namespace: "vault"}, Pod: "vault-1", Label: active}).Inject(t.Context())
	if !errors.Is(err, lost) || labelOf(t, client, "vault-1") != "false" {
		t.Errorf("vault-1 has %q (%v), want the label reverted", labelOf(t, client, "vault-1"), err)
	}
}

// If only one pod has the label, that pod keeps it.
func TestUntamperKeepsTheOnlyLabeledPod(t *testing.T) {
	ref := Ref{Kind: kindLabel, Namespace: "vault", Name: "vault-1/" + active}
	client := labelledPods("false", "true")
	if did, err := untamper(t.Context(), client, ref); did || err != nil || labelOf(t, client, "vault-1") != "true" {
		t.Errorf("the only active pod lost its label (%v, %v)", did, err)
	}
	client = labelledPods("true", "true")
	if did, err := untamper(t.Context(), client, ref); !did || err != nil || labelOf(t, client, "vault-1") != "false" {
		t.Errorf("one of two kept its label (%v, %v)", did, err)
	}
}
