package routing

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func cutOffWith(t *testing.T, events ...timeline.Event) partitionTrial {
	t.Helper()
	taken := []timeline.Event{leader("vault-0", "standby", 2.6), label("vault-1", "true", 3), leader("vault-1", "active", 3.2)}
	cut, err := newPartitionTrial(crash(append(taken, events...)...))
	if err != nil {
		t.Fatal(err)
	}
	return cut
}

func TestNewCutOff(t *testing.T) {
	cut := cutOffWith(t)
	if cut.pod != "vault-1" || !cut.labeled.Equal(sec(3.2)) || !cut.until.Equal(sec(30)) {
		t.Errorf("successor %s from %v until %v, want vault-1 from 3.2 s to 30 s", cut.pod, cut.labeled, cut.until)
	}
	_, err := newPartitionTrial(crash(leader("vault-1", "active", 3.2)))
	if err == nil || !strings.Contains(err.Error(), "was still not labeled") {
		t.Errorf("a successor without label: %v", err)
	}
}

func TestEndpointsOfACutOffPod(t *testing.T) {
	for name, c := range map[string]struct {
		events []timeline.Event
		want   string
	}{
		"let go in time":    {[]timeline.Event{endpoints("vault-0,vault-1", 3.3), endpoints("vault-1", 4)}, ""},
		"let go before":     {[]timeline.Event{endpoints("", 2), endpoints("vault-1", 3.3)}, ""},
		"back when healed":  {[]timeline.Event{endpoints("vault-1", 3.3), endpoints("vault-0,vault-1", 31)}, ""},
		"kept":              {[]timeline.Event{endpoints("vault-0,vault-1", 3.3)}, "list the partitioned pod vault-0 as ready until 12:00:30.000, 26.8s after its successor vault-1 was labeled"},
		"back while it was": {[]timeline.Event{endpoints("vault-1", 3.3), endpoints("vault-0,vault-1", 20), endpoints("vault-1", 21)}, "until 12:00:21.000"},
	} {
		err := mismatch(t, cutOffWith(t, c.events...), leaveService("vault-active", time.Second))
		testutil.WantError(t, name, err, c.want)
	}
	if err := mismatch(t, cutOffWith(t, endpoints("vault-1", 3.3)), leaveService("vault-active", 0)); err == nil {
		t.Error("without a budget everything passes")
	}
}

func TestResponsesOfAPartitionedPod(t *testing.T) {
	r := &conformance.Case{}
	through := func(route string, op history.Op) probe.Operation { return probe.Operation{Route: route, Op: op} }
	for name, c := range map[string]struct {
		op   history.Op
		want string
	}{
		"before the successor": {answer("vault-0", 1, 1.1, history.OK), ""},
		"an old connection":    {answer("vault-0", 5, 5.1, history.Unknown), ""},
		"the successor":        {answer("vault-1", 9, 9.1, history.OK), ""},
		"when healed":          {answer("vault-0", 31, 31.1, history.OK), ""},
		"a stale success":      {answer("vault-0", 3.5, 3.6, history.OK), "served a request (read) at 12:00:03.500, 300ms after"},
		"routed there still":   {answer("vault-0", 9, 9.1, history.Fail), "still reached the partitioned pod vault-0, 5.8s after"},
	} {
		served := answer("vault-1", 5, 5.1, history.OK)
		err := mismatch(t, cutOffWith(t), receiveNoTraffic(r, []probe.Operation{through(probe.RouteService, served), through(probe.RouteService, c.op)}, time.Second))
		testutil.WantError(t, name, err, c.want)
	}
	// By default, responses do not name their pod, so the direct requests to the pod decide.
	unnamed := through(probe.RouteService, answer("", 5, 5.1, history.OK))
	for name, c := range map[string]struct {
		op     history.Op
		want   string
		unsure bool
	}{
		"it is silent":      {answer("", 6, 8, history.Unknown), "", false},
		"it answers":        {answer("", 6, 6.1, history.OK), "partitioned pod vault-0 served a request (read) at 12:00:06.000", false},
		"no direct request": {answer("", 31, 31.1, history.OK), "cannot verify", true},
	} {
		err := mismatch(t, cutOffWith(t), receiveNoTraffic(r, []probe.Operation{unnamed, through("vault-0", c.op)}, time.Second))
		testutil.WantError(t, name, err, c.want)
		if err != nil && conformance.IsFailure(err) == c.unsure {
			t.Errorf("%s: %v, want inconclusive=%t", name, err, c.unsure)
		}
	}
	// A standby that serves reads itself may do so while it is cut off.
	cut := cutOffWith(t)
	cut.res.Vault.StandbyReads = true
	read := answer("vault-0", 6, 6.1, history.OK)
	if err := mismatch(t, cut, receiveNoTraffic(r, []probe.Operation{through(probe.RouteService, read)}, time.Second)); err != nil {
		t.Errorf("a read by a standby that serves them: %v", err)
	}
	read.Kind = history.Write
	if err := mismatch(t, cut, receiveNoTraffic(r, []probe.Operation{through(probe.RouteService, read)}, time.Second)); !conformance.IsFailure(err) {
		t.Errorf("a write by a pod that is cut off: %v, want it to fail", err)
	}
}

// The partition includes the API server, whether it isolates a zone or a single pod.
func TestIsolation(t *testing.T) {
	state := func(name, zone string) target.PodState {
		return target.PodState{Zone: zone, Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}}
	}
	client := fake.NewClientset(&corev1.Service{
		Namespace: "default", Name: "kubernetes", Spec: corev1.ServiceSpec{ClusterIPs: []string{"10.96.0.1"}},
	})
	r := &conformance.Case{Faults: &fault.Env{Client: client}}
	for want, states := range map[string][]target.PodState{
		"a (vault-0)": {state("vault-0", "a"), state("vault-1", "b"), state("vault-2", "c")},
		"vault-0":     {state("vault-0", "a"), state("vault-1", "a"), state("vault-2", "c")},
	} {
		f, err := isolation(t.Context(), r, states, states[0])
		if err != nil || f.Target() != want || !slices.Equal(f.(*fault.ZonePartition).External, []string{"10.96.0.1"}) {
			t.Errorf("%+v is hit (%v), want %s cut off from 10.96.0.1 too", f, err, want)
		}
	}
	two := []target.PodState{state("vault-0", "a"), state("vault-1", "b")}
	if _, err := isolation(t.Context(), r, two, two[0]); err == nil || !strings.Contains(err.Error(), "no majority") {
		t.Errorf("two pods: %v", err)
	}
}
