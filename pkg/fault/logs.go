package fault

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// lastLogged returns the time of the last log line of Vault's container in a pod, or zero if none exists. The time
// is from the node's clock, which may differ from the local one.
func (e *Env) lastLogged(ctx context.Context, pod string) (time.Time, error) {
	var last time.Time
	err := e.readLog(ctx, pod, corev1.PodLogOptions{TailLines: new(int64(1))}, func(at time.Time, _ []byte) { last = at })
	return last, err
}

// loggedAfter returns the lines that Vault's current or previous container logged after a time on the node's clock.
func (e *Env) loggedAfter(ctx context.Context, pod string, previous bool, after time.Time) (io.Reader, error) {
	options := corev1.PodLogOptions{Previous: previous}
	if !after.IsZero() {
		options.SinceTime = &metav1.Time{Time: after} // in whole seconds
	}
	var later bytes.Buffer
	err := e.readLog(ctx, pod, options, func(at time.Time, text []byte) {
		if at.After(after) {
			later.Write(append(text, '\n'))
		}
	})
	return &later, err
}

// readLog calls each with every log line and its timestamp from the node.
func (e *Env) readLog(ctx context.Context, pod string, options corev1.PodLogOptions, each func(at time.Time, text []byte)) error {
	options.Container, options.Timestamps = e.Container, true
	log, err := e.Client.CoreV1().Pods(e.Namespace).GetLogs(pod, &options).Stream(ctx)
	if err != nil {
		return fmt.Errorf("reading the log of pod %s/%s: %w", e.Namespace, pod, err)
	}
	defer log.Close()
	for line, err := range bounded.Lines(log, bounded.LongestLine) {
		if err != nil {
			return fmt.Errorf("reading the log of pod %s/%s: %w", e.Namespace, pod, err)
		}
		stamp, text, _ := bytes.Cut(line.Text, []byte(" "))
		if at, err := time.Parse(time.RFC3339Nano, string(stamp)); err == nil {
			each(at, text)
		}
	}
	return nil
}
