package conformance

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"
)

// used is the cumulative CPU usage of a pod's containers at a point in time.
type used struct {
	at  time.Time
	cpu time.Duration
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
