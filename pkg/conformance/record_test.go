package conformance

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

func TestServicesNamedActive(t *testing.T) {
	pod := func(name string) *corev1.Pod {
		return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels.Set{"app": "vault", "pod": name}}}
	}
	for name, c := range map[string]struct {
		service  string
		selector labels.Set
		want     []string
	}{
		"pinned to one pod":      {"vault-active", labels.Set{"pod": "a"}, []string{"vault-active"}},
		"pinned, with the label": {"vault-active", labels.Set{"pod": "a", target.ActiveLabel: "true"}, []string{"vault-active"}},
		"all pods":               {"vault-active", labels.Set{"app": "vault"}, []string{"vault-active"}},
		"a Service per pod":      {"vault-a", labels.Set{"pod": "a"}, nil},
		"another Vault":          {"other-active", labels.Set{"app": "other"}, nil},
	} {
		service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: c.service}, Spec: corev1.ServiceSpec{Selector: c.selector}}
		got, err := servicesNamedActive(t.Context(), &target.Target{
			Client: fake.NewClientset(pod("a"), pod("b"), service), Selector: labels.Everything(), ActiveLabel: target.ActiveLabel,
		})
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestUnreadablePodsAreNoEvidence(t *testing.T) {
	for outage, want := range map[time.Duration][]timeline.Kind{
		time.Second:     {timeline.Suspended, timeline.Resumed},
		2 * pollTimeout: {timeline.Suspended, timeline.Unverifiable, timeline.Resumed},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &podPoller{session: &session{log: timeline.New(nil)}, read: time.Now()}
			for _, err := range []error{errors.New("timeout"), errors.New("timeout"), nil} {
				p.noteFailure(time.Now(), err)
				time.Sleep(outage)
			}
			var got []timeline.Kind
			for _, e := range p.log.Events() {
				got = append(got, e.Kind)
			}
			if !slices.Equal(slices.Compact(got), want) {
				t.Errorf("after %s: got %q, want %q", outage, got, want)
			}
		})
	}
}
