package trial

import (
	"context"
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestRoutingOfAServiceThatTheLoadDoesNotUse(t *testing.T) {
	states := threePods("b")
	for i := range states {
		pod := &states[i].Pod
		pod.Labels = labels.Merge(pod.Labels, labels.Set{"app": "vault", "pod": pod.Name})
	}
	for name, c := range map[string]struct {
		service  string
		selector labels.Set
		err      error
		want     report.Status
	}{
		"pinned to a standby":    {"vault-active", labels.Set{"pod": "a"}, nil, report.Failed},
		"pinned, with the label": {"vault-active", labels.Set{"pod": "a", target.ActiveLabel: "true"}, nil, report.Failed},
		"moved to the leader":    {"vault-active", labels.Set{"pod": "b"}, nil, report.Passed},
		"all pods":               {"vault-active", labels.Set{"app": "vault"}, nil, report.Passed},
		"a Service per pod":      {"vault-a", labels.Set{"pod": "a"}, nil, report.Passed},
		"another Vault":          {"other-active", labels.Set{"app": "other"}, nil, report.Passed},
		"a failed request":       {"", nil, errors.New("timeout"), report.Inconclusive},
	} {
		r := simulatedCase(1)
		r.Target = &target.Target{ActiveService: "vault", ActiveLabel: target.ActiveLabel}
		service := corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: c.service}, Spec: corev1.ServiceSpec{Selector: c.selector}}
		err := routingWait{r: r,
			endpoints: func(context.Context) ([]target.Endpoint, error) { return []target.Endpoint{{Pod: states[1].Pod}}, nil },
			services: func(context.Context, metav1.ListOptions) (*corev1.ServiceList, error) {
				return &corev1.ServiceList{Items: []corev1.Service{service}}, c.err
			},
		}.compare(t.Context(), states)
		if statusOf(err) != c.want || c.want == report.Failed && !strings.Contains(err.Error(), "vault-active can select only a") {
			t.Errorf("%s: %s (%v), want %s", name, statusOf(err), err, c.want)
		}
	}
}
