//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// followDelay keeps the logs, which include the audit records, from taking CPU time during the handover. The former
	// leader runs for longer than this.
	followDelay = 4 * time.Second
	// logLines limits the lines of each container.
	logLines = 80
)

// followLogs collects the logs of a pod that is about to be deleted, because they are deleted with it. The returned
// function stops that, and returns the logs.
func (s *scene) followLogs(t *testing.T, pod string, since time.Time) func() string {
	ctx, cancel := context.WithTimeout(s.ctx, stepTimeout)
	t.Cleanup(cancel)
	containers := []string{s.vault.Container, s.vault.SidecarContainer}
	logs := make([]string, len(containers))
	var following sync.WaitGroup
	for i, container := range containers {
		following.Go(func() {
			time.Sleep(followDelay)
			logs[i] = s.readLog(ctx, pod, &corev1.PodLogOptions{Container: container, Follow: true}, since)
		})
	}
	return func() string {
		// If the pod was replaced within followDelay, its replacement's logs would not end.
		time.AfterFunc(time.Second, cancel)
		following.Wait()
		return "the deleted pod:\n" + strings.Join(logs, "\n")
	}
}

// raftTimeout matches the messages with which hashicorp/raft starts an election that no leader requested.
var raftTimeout = regexp.MustCompile(`heartbeat timeout reached|Election timeout reached`)

// electedAfterTimeout reports whether the active pod had to wait for a timeout of Raft since the given time.
func (s *scene) electedAfterTimeout(t *testing.T, since time.Time) bool {
	t.Helper()
	active := s.waitHealthy(t).Pod.Name
	return raftTimeout.MatchString(s.readLog(s.ctx, active, &corev1.PodLogOptions{Container: s.vault.Container}, since))
}

// logPods logs the status and the recent logs of the Vault pods.
func (s *scene) logPods(t *testing.T, since time.Time) {
	t.Helper()
	pods, err := s.vault.Pods(s.ctx)
	if err != nil {
		t.Log(err)
	}
	for _, pod := range pods {
		t.Logf("pod %s on node %s: %s", pod.Name, pod.Spec.NodeName, kube.DescribePod(&pod))
		for _, c := range pod.Status.ContainerStatuses {
			if c.RestartCount > 0 && c.State.Running != nil {
				t.Log(s.readLog(s.ctx, pod.Name, &corev1.PodLogOptions{Container: c.Name, Previous: true}, since))
			}
			t.Log(s.readLog(s.ctx, pod.Name, &corev1.PodLogOptions{Container: c.Name}, since))
		}
	}
}

// readLog returns the first lines of a container's log since a time, without audit records.
func (s *scene) readLog(ctx context.Context, pod string, options *corev1.PodLogOptions, since time.Time) string {
	options.SinceTime = new(metav1.NewTime(since))
	lines := []string{fmt.Sprintf("log of %s/%s:", pod, options.Container)}
	stream, err := s.client.CoreV1().Pods(s.vault.Namespace).GetLogs(pod, options).Stream(ctx)
	if err != nil {
		return lines[0] + " " + err.Error()
	}
	defer stream.Close()
	scanner := bufio.NewScanner(stream)
	for len(lines) <= logLines && scanner.Scan() {
		line := scanner.Text()
		if !strings.Contains(line, `"type":"request"`) && !strings.Contains(line, `"type":"response"`) {
			lines = append(lines, line)
		}
	}
	if err := scanner.Err(); err != nil {
		lines = append(lines, "reading the log: "+err.Error())
	}
	return strings.Join(lines, "\n")
}
