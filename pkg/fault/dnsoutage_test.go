package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestDNSAddresses(t *testing.T) {
	labels := map[string]string{"k8s-app": "kube-dns"}
	service := &corev1.Service{
		Namespace: dnsNamespace, Name: "kube-dns", Labels: labels,
		Spec: corev1.ServiceSpec{ClusterIPs: []string{"10.96.0.10"}},
	}
	headless := &corev1.Service{
		Namespace: dnsNamespace, Name: "dns-metrics", Labels: labels,
		Spec: corev1.ServiceSpec{ClusterIPs: []string{corev1.ClusterIPNone}},
	}
	slice := func(service, address string) *discoveryv1.EndpointSlice {
		return &discoveryv1.EndpointSlice{
			Namespace: dnsNamespace, Name: service, Labels: map[string]string{discoveryv1.LabelServiceName: service},
			Endpoints: []discoveryv1.Endpoint{{Addresses: []string{address}}},
		}
	}
	client := fake.NewClientset(service, headless, slice("kube-dns", "10.244.0.2"), slice("something-else", "10.244.0.9"))
	got, err := (&Env{Client: client}).dnsAddresses(t.Context())
	if want := []string{"10.244.0.2", "10.96.0.10"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("addresses %v (%v), want %v", got, err, want)
	}
	if _, err := (&Env{Client: fake.NewClientset()}).dnsAddresses(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("in a cluster without DNS: %v, want ErrUnavailable", err)
	}
}

func TestDNSOutageRequiresPods(t *testing.T) {
	if _, err := (&DNSOutage{Env: &Env{}}).Inject(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("%v, want ErrUnavailable", err)
	}
}

// A Vault with established connections sends no DNS queries, so the witness has to send its own.
func TestDNSOutageIsWitnessedByALookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := &corev1.Service{
			Namespace: dnsNamespace, Name: "kube-dns", Labels: map[string]string{"k8s-app": "kube-dns"},
			Spec: corev1.ServiceSpec{ClusterIPs: []string{"10.96.0.10"}},
		}
		var dropped atomic.Int64
		dropped.Store(7)
		reaches, lacks := false, false // lookups succeed despite the fault; the resolver is missing
		env := aCluster(t, func(output string, c kube.Command) (string, error) {
			switch {
			case output == resolver && lacks:
				return "", errors.New(`exec: "nslookup": executable file not found in $PATH`)
			case output == resolver && c.Args[1] == "-version":
				return "", errors.New("usage: nslookup HOST")
			case output == resolver && !reaches:
				dropped.Add(2)
				return "", errors.New("no servers could be reached")
			}
			return strings.Replace(saved, "[7:420]", fmt.Sprintf("[%d:420]", dropped.Load()), 1), nil
		}, service)
		f := &DNSOutage{Env: env, Pods: []string{"vault-0"}, Duration: time.Minute}
		mustHit(t, f, env, "in the network namespace of pod vault-0 rule")
		reaches = true
		mustMiss(t, f, 4*pollEvery)
		lacks = true
		if _, err := f.Inject(t.Context()); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "has no nslookup") {
			t.Errorf("without a resolver: %v, want ErrUnavailable with the reason", err)
		}
		var list v1alpha1.NetworkChaosList
		if err := env.Chaos.List(t.Context(), &list); err != nil || len(list.Items) > 0 {
			t.Errorf("%d objects are left (%v), want none", len(list.Items), err)
		}
	})
}
