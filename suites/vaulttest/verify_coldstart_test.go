package vaulttest

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/fault"
)

func TestColdStartReplacesOnlyTheApplicationsPods(t *testing.T) {
	g := NewWithT(t)
	bare := func(name string) *corev1.Pod {
		pod := shopPod(name, corev1.ConditionTrue, 0)
		pod.OwnerReferences, pod.UID = nil, "old"
		return pod
	}
	client := fake.NewClientset(shopPod("web-a", corev1.ConditionTrue, 0), shopPod("web-b", corev1.ConditionTrue, 0),
		bare("worker"), bare("postgres"))
	pods, err := listPods(t.Context(), client, "shop")
	g.Expect(err).NotTo(HaveOccurred())
	tenant := Tenant{Namespace: "shop", state: &tenantState{}}
	apps := []*App{{Tenant: tenant, Pod: "web-a"}, {Tenant: tenant, Pod: "worker"}}
	apps[0].findWorkload(pods)
	g.Expect(apps[0].restartable).To(BeFalse(), "the test did not create this namespace")
	tenant.state.names.Namespace = "shop"
	for _, a := range apps {
		a.findWorkload(pods)
		g.Expect(a.restartable).To(BeTrue())
	}

	g.Expect(restartApps(t.Context(), client, apps)).To(Succeed())
	pods, err = listPods(t.Context(), client, "shop")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(pods).To(ConsistOf(
		And(HaveField("Name", "postgres"), HaveField("UID", BeEquivalentTo("old"))),
		And(HaveField("Name", "worker"), HaveField("UID", BeEmpty())),
	))
}

func TestEveryReadyReplicaIsRequested(t *testing.T) {
	g := NewWithT(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.URL.Path)
	}))
	defer server.Close()
	terminating := shopPod("web-old", corev1.ConditionTrue, 0)
	terminating.DeletionTimestamp = new(metav1.Now())
	sampler := &podSampler{
		client: fake.NewClientset(terminating, shopPod("web-a", corev1.ConditionTrue, 0),
			shopPod("web-b", corev1.ConditionTrue, 0), shopPod("web-c", corev1.ConditionFalse, 0)),
		dial: func(ctx context.Context, _ *corev1.Pod, _ int) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
		},
		transports: map[podPort]*http.Transport{},
	}
	defer sampler.closeConnections()
	a := &App{Tenant: Tenant{Namespace: "shop"}, Port: 80, Paths: []string{"price"}, workload: "deployment/web", replicas: 3}

	s := sampler.sample(t.Context(), []*App{a})[0]
	bodies := map[string]string{"price": "/price"}
	g.Expect(s.replicas).To(ConsistOf(replica{"web-a", bodies, nil}, replica{"web-b", bodies, nil}))
	g.Expect(a.unavailable(s)).To(Equal("pod web-c: container app is not ready"))
}

func TestFaultLastsUntilTheApplicationsHaveStarted(t *testing.T) {
	inBubble(t, func(t *testing.T, g Gomega) {
		s := &simulated{down: forever}
		m := &measurement{
			calls: Apps{"": succeed}, interval: callInterval, timeout: 2 * time.Minute, awaitsDuring: true,
			unreachable: &s.unreachable, observer: observing(inventory{}, inventory{}),
		}
		m.Fault = choosing(&fault.PodDelete{})
		m.During = func(context.Context) { time.Sleep(17 * time.Second) }
		results, err := m.run(t.Context(), func(context.Context) (faultLoad, error) { return s, nil })
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(results[""].Held).To(BeNumerically("~", 17*time.Second, time.Second))
	})
}
