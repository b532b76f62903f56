package vaulttest

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

var shop = subject{tenants: []Tenant{{Namespace: "shop", ServiceAccount: "app"}}}

// observing returns an observer of the tenant shop.
func observing(before, after inventory) *observer {
	o := &observer{pods: map[string]*podHistory{"shop": newPodHistory()}, stopPods: func() {}}
	o.before, o.after = map[string]inventory{"shop": before}, map[string]inventory{"shop": after}
	o.inspect = func() map[string]inventory { return o.after }
	return o
}

func shopPod(name string, ready corev1.ConditionStatus, restarts int32) *corev1.Pod {
	return &corev1.Pod{
		Name: name, Namespace: "shop", Labels: map[string]string{"pod-template-hash": "1"},
		OwnerReferences: []metav1.OwnerReference{{Kind: "ReplicaSet", Name: "web-1", Controller: new(true)}},
		Spec:            corev1.PodSpec{ServiceAccountName: "app"},
		Status: corev1.PodStatus{
			Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}},
			ContainerStatuses: []corev1.ContainerStatus{{Name: "app", RestartCount: restarts}},
		},
	}
}

func TestPodsAreObserved(t *testing.T) {
	g, o := NewWithT(t), observing(inventory{}, inventory{})
	see := func(a, b corev1.ConditionStatus, restarts int32) Result {
		o.pods["shop"].update(t.Context(), fake.NewClientset(shopPod("a", a, restarts), shopPod("b", b, 2)), "shop")
		r := Result{Calls: 1}
		o.addPods(&r, shop, false)
		return r
	}
	g.Expect(problems(see("True", "True", 2))).To(BeEmpty(), "earlier restarts")
	g.Expect(problems(see("False", "True", 2))).To(ConsistOf(Unready), "one replica has not recovered")
	g.Expect(o.pods["shop"].leftService("a")).To(BeTrue())
	g.Expect(problems(see("True", "True", 2))).To(BeEmpty(), "the other one served meanwhile")
	g.Expect(problems(see("False", "False", 2))).To(ConsistOf(Unready))
	restarted := see("True", "True", 3)
	g.Expect(problems(restarted)).To(ConsistOf(Restarted))
	g.Expect(restarted.Unready).To(ConsistOf(HaveField("Open", false)))
	g.Expect(restarted.String()).To(ContainSubstring("container app of pod a exited after logging:\n    fake logs"))

	var other, unlabeled Result
	o.addPods(&other, subject{tenants: shop.tenants, workload: "deployment/other"}, true)
	g.Expect(other).To(BeZero())
	o.addPods(&unlabeled, shop, true)
	g.Expect(unlabeled.missed).To(ContainSubstring("needs the label"))
}

func TestPartitionMayReachAPodThroughItsProxy(t *testing.T) {
	o, proxy := observing(inventory{}, inventory{}), shopPod("proxy", "True", 0)
	proxy.Labels[clientLabel] = "vault"
	o.pods["shop"].update(t.Context(), fake.NewClientset(shopPod("a", "True", 0), proxy), "shop")
	for _, direct := range []bool{false, true} {
		var r Result
		o.addPods(&r, subject{tenants: shop.tenants, direct: direct}, true)
		NewWithT(t).Expect(r.missed != "").To(Equal(direct))
	}
}

func TestReplacementAndPendingRestartAreRestarts(t *testing.T) {
	replaced, crashed := shopPod("a", "True", 0), shopPod("a", "False", 0)
	replaced.UID = "new"
	crashed.Status.ContainerStatuses[0].State.Terminated = &corev1.ContainerStateTerminated{ExitCode: 2}
	for _, pod := range []*corev1.Pod{replaced, crashed} {
		h := newPodHistory()
		h.update(t.Context(), fake.NewClientset(shopPod("a", "True", 0)), "shop")
		h.update(t.Context(), fake.NewClientset(pod), "shop")
		NewWithT(t).Expect(h.restarts["deployment/web"]).To(HaveLen(1))
	}
}

func TestTenantsAreObserved(t *testing.T) {
	short, long := []lease{{ttl: 10 * time.Second, age: time.Minute, renewed: true}}, []lease{{ttl: time.Hour}}
	loggedIn := inventory{tokens: short}
	key := func(version int) inventory { return inventory{tokens: short, secrets: map[string]int{"key": version}} }
	for name, c := range map[string]struct {
		observer *observer
		want     []Problem
	}{
		"unchanged":       {observing(key(1), key(1)), nil},
		"new secret":      {observing(loggedIn, key(1)), nil},
		"overwritten":     {observing(key(1), key(2)), []Problem{SecretChanged}},
		"deleted":         {observing(key(1), loggedIn), []Problem{SecretChanged}},
		"token expired":   {observing(loggedIn, inventory{}), []Problem{LeaseLost}},
		"lease expired":   {observing(inventory{tokens: short, leases: short}, loggedIn), []Problem{LeaseLost}},
		"long token":      {observing(inventory{tokens: long}, inventory{tokens: long}), []Problem{NotTested}},
		"never logged in": {observing(inventory{}, inventory{}), []Problem{NotReached}},
		"logged in once":  {observing(inventory{tokens: []lease{{ttl: time.Second}}}, inventory{}), []Problem{NotReached}},
		"denied":          {&observer{err: errors.New("permission denied")}, []Problem{NotTested}},
	} {
		r := Result{Calls: 1}
		c.observer.addTenants(&r, shop, true)
		NewWithT(t).Expect(problems(r)).To(Equal(c.want), name)
	}
}

func TestObservationOutlastsALease(t *testing.T) {
	inBubble(t, func(t *testing.T, g Gomega) {
		s := &simulated{down: failoverTime, held: inventory{leases: []lease{{ttl: time.Minute}, {ttl: time.Hour}}}}
		result := s.run(t, Scenario{}, s.failing(61*time.Second, forever, forever, refuse))
		g.Expect(result).NotTo(ResumeWithin(10 * time.Second))
		g.Expect(result.Observed).To(BeNumerically("<", 2*time.Minute))
	})
}

func TestLeaseTTLCountsFromItsRenewal(t *testing.T) {
	vault := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, map[string]string{
			"shop":  `{"data":{"keys":["login/"]}}`,
			"login": `{"data":{"keys":["h1"]}}`,
			"lookup": `{"data":{"issue_time":"2020-01-01T00:00:00Z","last_renewal":"2020-01-01T00:05:00Z",
				"expire_time":"2020-01-01T00:05:10Z","ttl":4}}`,
		}[path.Base(r.URL.Path)])
	}))
	defer vault.Close()
	g := NewWithT(t)
	client, err := api.NewClient(&api.Config{Address: vault.URL})
	g.Expect(err).NotTo(HaveOccurred())
	leases, err := readLeases(t.Context(), client, "auth/shop/", time.Time{})
	g.Expect(leases, err).To(HaveLen(1))
	g.Expect(leases[0].ttl).To(Equal(10 * time.Second))
	g.Expect(readLeases(t.Context(), client, "auth/shop/", time.Now())).To(BeEmpty(), "the token of Tenant.Client")
}

func TestClientGetsTimeToLogInAfterARecentOutage(t *testing.T) {
	loggedIn := inventory{tokens: []lease{{renewed: true}}}
	for sinceOutage, lost := range map[time.Duration]string{time.Second: "", time.Minute: "token"} {
		inBubble(t, func(t *testing.T, g Gomega) {
			o := observing(loggedIn, inventory{})
			login := time.Now().Add(8 * time.Second)
			o.inspect = func() map[string]inventory {
				if time.Now().Before(login) {
					return nil
				}
				return o.before
			}
			outages := []Outage{{End: time.Now().Add(-sinceOutage)}}
			g.Expect(o.finish(t.Context(), outages, defaultResumeLimit)).To(Succeed())
			g.Expect(o.lost("shop")).To(Equal(lost))
		})
	}
}
