package standby

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

const (
	// crashes is after how many ends of a container there is no hope that the next start goes well.
	crashes = 3
	// explainTimeout bounds the look for a reason.
	explainTimeout = 10 * time.Second
	// lastLines and longestLog are how much of a log is read: a panic prints hundreds of lines.
	lastLines  = 400
	longestLog = 256 << 10
	// longestQuote is how much of a line of a log is quoted.
	longestQuote = 300
)

// crashLoops reports whether a container of a pod ends again and again, not counting its restarts from before.
func crashLoops(pod *corev1.Pod, before map[string]int32) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.RestartCount-before[c.Name] >= crashes && c.State.Running == nil
	})
}

// shortLife is how long a container runs at most that ends by itself when it starts.
const shortLife = time.Minute

// neverStarts reports whether a pod that is there for longer crashes when it starts. Its restarts alone do
// not tell: faults of earlier runs count as well, and one may have ended it a moment ago.
func neverStarts(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		last := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
		return c.RestartCount >= crashes && c.State.Running == nil && last != nil && last.FinishedAt.Sub(last.StartedAt.Time) < shortLife
	})
}

// Crashing is the error of a Vault pod that ends again and again, with what its log says of it; nil if
// there is none.
func Crashing(ctx context.Context, t *target.Target) error {
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil // whoever needs them will find out
	}
	for i := range pods {
		if neverStarts(&pods[i]) {
			return fmt.Errorf("pod %s fails to start (%s)", pods[i].Name, explain(ctx, t, pods[i].Name))
		}
	}
	return nil
}

// trouble says what keeps a pod from running, as Kubernetes tells it; empty if nothing does.
func trouble(pod *corev1.Pod) string {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return "the pod cannot be scheduled: " + c.Message
		}
	}
	for _, c := range pod.Status.ContainerStatuses {
		ended := c.State.Terminated
		if ended == nil {
			ended = c.LastTerminationState.Terminated
		}
		switch {
		case c.State.Running != nil:
		case ended != nil:
			return fmt.Sprintf("container %s exited %d times, most recently with exit code %d", c.Name, max(c.RestartCount, 1), ended.ExitCode)
		case c.State.Waiting != nil:
			return strings.TrimSpace(fmt.Sprintf("container %s is waiting: %s %s", c.Name, c.State.Waiting.Reason, c.State.Waiting.Message))
		}
	}
	return ""
}

// cures are what mends a Vault that does not start, by words of its log. The first one counts of
// which a line has all words.
var cures = []struct {
	words []string
	cure  string
}{
	{[]string{"was already set"}, "remove the duplicate setting from Vault's configuration"},
	{[]string{"error loading configuration"}, "fix Vault's configuration; the running pods loaded it before it was changed"},
	{[]string{"seal configuration"}, sealed},
	{[]string{"seal", "403"}, sealed},
	{[]string{"seal", "permission denied"}, sealed},
	{[]string{"panic", "page"}, damaged},
	{[]string{"panic", "freelist"}, damaged},
	{[]string{"invalid database"}, damaged},
	{[]string{"checksum error"}, damaged},
}

const (
	sealed  = "check that Vault can still reach its auto-unseal key, and renew the seal's credentials"
	damaged = "the pod's data is corrupt; delete its PVC and the pod so that it replicates the data from the other servers"
)

// telling finds the line of a log that says why a program ended, and what mends that if it is known.
func telling(log string) (line, cure string) {
	for text := range strings.Lines(log) {
		text = strings.TrimSpace(text)
		lower := strings.ToLower(text)
		for _, c := range cures {
			if hasAll(lower, c.words) {
				return quote(text), c.cure
			}
		}
		if line == "" && (strings.HasPrefix(lower, "panic:") || strings.HasPrefix(lower, "fatal error:") || strings.HasPrefix(lower, "error ")) {
			line = text
		}
	}
	if line == "" {
		lines := strings.Split(strings.TrimSpace(log), "\n")
		line = strings.TrimSpace(lines[len(lines)-1])
	}
	return quote(line), ""
}

func hasAll(text string, words []string) bool {
	for _, w := range words {
		if !strings.Contains(text, w) {
			return false
		}
	}
	return true
}

// quote is a line, cut if it is long.
func quote(line string) string {
	line = vaulthcl.RedactLog(line)
	if runes := []rune(line); len(runes) > longestQuote {
		return string(runes[:longestQuote]) + "…"
	}
	return line
}

// explain tells why a pod does not come back, as far as that can be seen.
func explain(ctx context.Context, t *target.Target, name string) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), explainTimeout)
	defer cancel()
	pod, err := t.Client.CoreV1().Pods(t.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return "cannot read the pod's status: " + err.Error()
	}
	why := trouble(pod)
	if why == "" && stillSealed(ctx, t, name) {
		who, _ := t.Unsealer(ctx)
		return unopened(who)
	}
	// The container that waits for its next start has the log of its last life.
	lines := int64(lastLines)
	log, err := kube.ReadLog(ctx, t.Client, t.Namespace, name, &corev1.PodLogOptions{Container: t.Container, TailLines: &lines}, longestLog)
	if err != nil {
		return why
	}
	return reason(why, log)
}

// stillSealed reports whether the Vault of a pod answers, and waits for its keys.
func stillSealed(ctx context.Context, t *target.Target, name string) bool {
	client, done, err := t.Pod(ctx, name)
	if err != nil {
		return false
	}
	defer done()
	seal, err := client.Sys().SealStatusWithContext(ctx)
	return err == nil && seal.Initialized && seal.Sealed
}

// unopened is the reason of a pod that waits for its keys. who unseals Vault; empty if that is not known.
func unopened(who string) string {
	return fmt.Sprintf("Vault is running but sealed, and %s did not unseal it: check that the unseal keys still exist and belong to this Vault", cmp.Or(who, "the unsealer"))
}

// reason puts together what Kubernetes and the log of Vault say.
func reason(why, log string) string {
	line, cure := telling(log)
	if line != "" {
		why = strings.TrimPrefix(fmt.Sprintf("%s; Vault logged %q", why, line), "; ")
	}
	if cure != "" {
		why += ": " + cure
	}
	return why
}
