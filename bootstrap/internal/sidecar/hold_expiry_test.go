package sidecar

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
)

// annotatedPod records which annotations the sidecar removes.
type annotatedPod struct {
	Self
	annotations, removed map[string]string
}

func (p *annotatedPod) Annotations(context.Context) (map[string]string, error) {
	return p.annotations, nil
}

func (p *annotatedPod) RemoveAnnotations(_ context.Context, annotations map[string]string) error {
	p.removed = annotations
	return nil
}

func TestOnlyTheHoldOfAKilledRunExpires(t *testing.T) {
	const run, beat = "vaultproof run r1", "vaultproof run r1 at 2001-01-01T00:00:00Z"
	for name, c := range map[string]struct {
		hold, heartbeat    string
		interval, duration time.Duration
		renewed, expires   bool
	}{
		"killed run":                {hold: run, heartbeat: beat, interval: holdEvery, duration: heartbeatTimeout, expires: true},
		"late heartbeat":            {hold: run, heartbeat: beat, interval: holdEvery, duration: heartbeatTimeout - holdEvery},
		"live run":                  {hold: run, heartbeat: beat, interval: holdIdle, duration: time.Hour, renewed: true},
		"API server outage":         {hold: run, heartbeat: beat, interval: time.Hour, duration: time.Hour},
		"run of an earlier release": {hold: run, interval: holdIdle, duration: time.Hour},
		"operator":                  {hold: "incident 7", interval: holdIdle, duration: time.Hour},
		"operator after a run":      {hold: "incident 7", heartbeat: beat, interval: holdIdle, duration: time.Hour},
	} {
		pod := &annotatedPod{annotations: map[string]string{machine.HoldAnnotation: c.hold, heartbeatAnnotation: c.heartbeat}}
		h, start := &holder{self: pod}, time.Now()
		for elapsed := time.Duration(0); elapsed <= c.duration; elapsed += c.interval {
			if c.renewed {
				pod.annotations[heartbeatAnnotation] = run + " at " + elapsed.String()
			}
			<-h.refresh(t.Context(), start.Add(elapsed), 0)
		}
		if held, _ := h.get(); held == c.expires {
			t.Errorf("%s: held is %t", name, held)
		}
		if maps.Equal(pod.removed, pod.annotations) != c.expires {
			t.Errorf("%s: the sidecar removed %v", name, pod.removed)
		}
	}
}
