package ops

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

// sealedPeriods lists when one pod was sealed, according to its sidecar's log.
type sealedPeriods struct {
	from  time.Time // time of the first log line; nothing is known before it
	spans []span
	// keyless means that Vault unseals itself. The spans are then those in which the sidecar stored the recovery keys.
	keyless bool
}

// span is a period of time. A zero end means that it is ongoing.
type span struct{ from, to time.Time }

func (s span) holds(t time.Time) bool {
	return !t.Before(s.from.Add(-skew)) && (s.to.IsZero() || !t.After(s.to.Add(skew)))
}

// readSealedPeriods reads the previous and current logs of a pod's sidecar.
func readSealedPeriods(ctx context.Context, t *target.Target, pod *corev1.Pod, keyless bool) (sealedPeriods, error) {
	closed := sealedPeriods{keyless: keyless}
	err := sidecar.ReadLogs(ctx, t, pod, t.SidecarContainer, closed.read)
	return closed, err
}

// read parses one log, whose lines have a kubelet timestamp followed by the sidecar's JSON.
func (c *sealedPeriods) read(r io.Reader) error {
	for line, err := range bounded.Lines(r, maxLineBytes) {
		if err != nil {
			return err
		}
		stamp, text, _ := bytes.Cut(line.Text, []byte(" "))
		var entry struct {
			Message string `json:"msg"`
		}
		at, err := time.Parse(time.RFC3339Nano, string(stamp))
		if err == nil && json.Unmarshal(text, &entry) == nil {
			c.line(at, entry.Message)
		}
	}
	return nil
}

// keylessStates are the states in which the sidecar needs no unseal keys, because Vault is unsealed or held sealed.
// It may need them in every other state and during startup.
var keylessStates = []string{"unsealed", "provisioned", "serving", "held"}

func (c *sealedPeriods) line(at time.Time, message string) {
	if c.from.IsZero() {
		c.from = at
	}
	state, transition := strings.CutPrefix(message, "state ")
	switch {
	case message == "tested the unseal keys", // before the sidecar stops a degraded Vault
		message == "accessing the keys in the key store": // to check or to rotate them
		c.spans = slices.Insert(c.spans, 0, span{at, at}) // the last span may be ongoing
	case c.keyless && state == "initialised":
		c.begin(at)
	case c.keyless && transition:
		c.end(at)
	case c.keyless:
	case message == "vault unsealed", transition && slices.Contains(keylessStates, state):
		c.end(at)
	case transition, message == "bootstrap sidecar started":
		c.begin(at)
	}
}

func (c *sealedPeriods) begin(at time.Time) {
	if n := len(c.spans); n == 0 || !c.spans[n-1].to.IsZero() {
		c.spans = append(c.spans, span{from: at})
	}
}

func (c *sealedPeriods) end(at time.Time) {
	if n := len(c.spans); n > 0 && c.spans[n-1].to.IsZero() {
		c.spans[n-1].to = at
	}
}

// drillTimes returns the periods in which restore drill pods ran. CronJob vault-restore-drill keeps its pods for
// longer than the check looks back.
func drillTimes(ctx context.Context, t *target.Target) ([]span, error) {
	pods, err := t.Client.CoreV1().Pods(t.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "component=" + target.DrillComponent})
	if err != nil {
		return nil, fmt.Errorf("listing the pods of restore drills: %w", err)
	}
	var spans []span
	for _, pod := range pods.Items {
		spans = append(spans, drillTime(&pod))
	}
	return spans, nil
}

// drillTime returns the period from the pod's creation to the exit of its last container.
func drillTime(pod *corev1.Pod) span {
	s := span{from: pod.CreationTimestamp.Time}
	for _, c := range pod.Status.ContainerStatuses {
		if c.State.Terminated == nil {
			return span{from: s.from}
		}
		s.to = timeline.Later(s.to, c.State.Terminated.FinishedAt.Time)
	}
	return s
}
