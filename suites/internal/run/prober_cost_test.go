package run

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/provision"
)

const (
	// costRate is the number of operations per second at which the prober's CPU usage is measured.
	costRate = 1000
	// costGood is the fraction of operations that must succeed. A Vault that shares two cores with the prober cannot
	// serve all of them. Failed operations also use CPU, which is attributed to the successful ones.
	costGood = 0.8
	// costTime is the duration of the measurement. The kubelet samples its containers every 10 to 20 s.
	costTime = 90 * time.Second
)

// used is the cumulative CPU usage of a pod's containers at a point in time.
type used struct {
	at  time.Time
	cpu time.Duration
}

// podUse reads a pod's CPU usage from the kubelet of its node.
func podUse(ctx context.Context, vault *target.Target, namespace, name string) (used, error) {
	pod, err := vault.Client.CoreV1().Pods(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return used{}, fmt.Errorf("reading pod %s: %w", name, err)
	}
	raw, err := vault.Client.CoreV1().RESTClient().Get().Resource("nodes").Name(pod.Spec.NodeName).
		SubResource("proxy").Suffix("stats/summary").DoRaw(ctx)
	if err != nil {
		return used{}, fmt.Errorf("reading the pod statistics of node %s: %w", pod.Spec.NodeName, err)
	}
	return parseUse(raw, namespace, name)
}

// parseUse finds a pod in a kubelet's summary.
func parseUse(raw []byte, namespace, name string) (used, error) {
	var summary struct {
		Pods []struct {
			PodRef struct{ Name, Namespace string }
			CPU    struct {
				Time                 time.Time
				UsageCoreNanoSeconds int64
			}
		}
	}
	if err := json.Unmarshal(raw, &summary); err != nil {
		return used{}, fmt.Errorf("reading a kubelet's summary: %w", err)
	}
	for _, p := range summary.Pods {
		if p.PodRef.Name == name && p.PodRef.Namespace == namespace && p.CPU.UsageCoreNanoSeconds > 0 {
			return used{p.CPU.Time, time.Duration(p.CPU.UsageCoreNanoSeconds)}, nil
		}
	}
	return used{}, fmt.Errorf("the kubelet's summary has no CPU usage for pod %s/%s", namespace, name)
}

// TestProberOnACluster verifies that the prober uses less than a quarter of a core at 1,000 operations per second
// against a real Vault. It uses the same environment variables as TestOutageClockAgainstPackets.
func TestProberOnACluster(t *testing.T) {
	vault := realVault(t)
	ctx := t.Context()
	access, err := provision.Load(ctx, vault, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := access.Remove(context.WithoutCancel(ctx)); err != nil {
			t.Error(err)
		}
	})
	prober, err := probe.Start(ctx, vault.Config, probe.Options{
		RunID: "cost", Address: vault.Address(), ServerName: vault.ServerName, CA: vault.CA,
		Token: access.Token, Mount: provision.Name, Rate: costRate, Mix: probe.Mix{Registers: costRate},
		// Use few writes, so that two cores can keep up: each timeout costs a new connection.
		WriteShare: 0.01,
		Seed:       1, Log: timeline.New(nil),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := prober.Stop(context.WithoutCancel(ctx)); err != nil {
			t.Error(err)
		}
	})
	pass := func(d time.Duration) {
		select {
		case <-time.After(d):
		case <-ctx.Done():
			t.Fatal(ctx.Err())
		}
	}
	pass(costTime / 3) // exclude the startup
	from, err := podUse(ctx, vault, probe.DefaultNamespace, prober.Pod())
	if err != nil {
		t.Fatal(err)
	}
	before := len(prober.Ops())
	pass(costTime)
	to, err := podUse(ctx, vault, probe.DefaultNamespace, prober.Pod())
	if err != nil {
		t.Fatal(err)
	}
	ops := prober.Ops()[before:]
	why := map[string]int{}
	for _, op := range ops {
		if op.Outcome != history.OK {
			why[op.Error]++
		}
	}
	cores := (to.cpu - from.cpu).Seconds() / to.at.Sub(from.at).Seconds()
	failed := 0
	for _, n := range why {
		failed += n
	}
	good := 1 - float64(failed)/float64(len(ops))
	most := cores / good
	t.Logf("%.0f operations a second, of which %.1f %% succeeded, cost %.3f cores, by the kubelet's count over %s: %.3f if all had",
		float64(len(ops))/costTime.Seconds(), 100*good, cores, to.at.Sub(from.at), most)
	if good < costGood {
		t.Fatalf("too few operations succeeded to measure the prober by: %v", why)
	}
	if most > 0.25 {
		t.Errorf("the prober may cost %.3f cores at %d operations a second, want less than 0.25", most, costRate)
	}
}

func TestParseUse(t *testing.T) {
	const summary = `{"pods":[{"podRef":{"name":"a","namespace":"x"},"cpu":{"time":"2026-05-01T12:00:00Z","usageCoreNanoSeconds":1500000000}}]}`
	if got, err := parseUse([]byte(summary), "x", "a"); err != nil || got.cpu != 1500*time.Millisecond || got.at.Hour() != 12 {
		t.Errorf("%+v (%v), want 1.5 s at noon", got, err)
	}
	for _, c := range [][2]string{{"x", "b"}, {"y", "a"}} {
		if _, err := parseUse([]byte(summary), c[0], c[1]); err == nil {
			t.Errorf("pod %s/%s was found", c[0], c[1])
		}
	}
}
