package standby

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

const (
	// crashLoopRestarts is the number of restarts after which a container is not expected to recover.
	crashLoopRestarts = 3
	// explainTimeout limits the diagnosis of a pod.
	explainTimeout = 10 * time.Second
	// lastLines and maxLogBytes limit how much of a log is read. A panic prints hundreds of lines.
	lastLines   = 400
	maxLogBytes = 256 << 10
	// maxQuoteLength limits the characters quoted from a log line.
	maxQuoteLength = 300
)

// crashLoops reports whether a container of the pod is in a crash loop, ignoring the restarts counted in before.
func crashLoops(pod *corev1.Pod, before map[string]int32) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.RestartCount-before[c.Name] >= crashLoopRestarts && c.State.Running == nil
	})
}

// startupCrashWindow is the longest run time that counts as a crash at startup.
const startupCrashWindow = time.Minute

// neverStarts reports whether an existing pod crashes at startup. The restart count is not enough evidence: it
// includes the faults of earlier runs, and one of them may have just killed the container.
func neverStarts(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		last := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
		return c.RestartCount >= crashLoopRestarts && c.State.Running == nil && last != nil && last.FinishedAt.Sub(last.StartedAt.Time) < startupCrashWindow
	})
}

// Crashing returns an error with the relevant log line if a Vault pod is in a crash loop.
func Crashing(ctx context.Context, t *target.Target) error {
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil // callers that need the pods report this error
	}
	for i := range pods {
		if neverStarts(&pods[i]) {
			return fmt.Errorf("pod %s fails to start (%s)", pods[i].Name, explain(ctx, t, pods[i].Name, ""))
		}
	}
	return nil
}

// notRunningReason returns the reason in a pod's status why it is not running, or "" if there is none.
func notRunningReason(pod *corev1.Pod) string {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return "the pod cannot be scheduled: " + c.Message
		}
	}
	for _, c := range pod.Status.ContainerStatuses {
		ended := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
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

// remediations maps startup errors in Vault's log to their fixes. The first entry whose words are all in a line wins.
var remediations = []struct {
	words       []string
	remediation string
}{
	{[]string{"was already set"}, "remove the duplicate setting from Vault's configuration"},
	{[]string{"error loading configuration"}, "fix Vault's configuration; the running pods loaded it before it was changed"},
	{[]string{"error", "seal configuration"}, sealed},
	{[]string{"seal", " 403"}, sealed},
	{[]string{"seal", "permission denied"}, sealed},
	{[]string{"panic", "page"}, damaged},
	{[]string{"panic", "freelist"}, damaged},
	{[]string{"invalid database"}, damaged},
	{[]string{"checksum error"}, damaged},
}

const (
	cannotJoin = "check the address, the CA file and the server name in retry_join, and that the pods can reach each other"
	sealed     = "check that Vault can still reach its auto-unseal key, and renew the seal's credentials"
	damaged    = "the pod's data is corrupt; delete its PVC and the pod so that it replicates the data from the other servers"
)

// routine matches the log levels that report no problem. Any empty pod logs "seal configuration missing" at one of them.
var routine = regexp.MustCompile(`\[(info|debug|trace)\]|"@level":"(info|debug|trace)"`)

// diagnoseLog returns the log line that explains why Vault exited or did not join, and the remediation if one is known.
func diagnoseLog(log string) (line, remediation string) {
	var join string // a pod that later exits for another reason can log this too
	for text := range strings.Lines(log) {
		text = strings.TrimSpace(text)
		lower := strings.ToLower(text)
		if routine.MatchString(lower) {
			continue
		}
		if hasAll(lower, []string{"failed to", "raft", "join"}) || strings.Contains(lower, "raft challenge") {
			join = cmp.Or(join, text)
		}
		for _, c := range remediations {
			if hasAll(lower, c.words) {
				return quote(text), c.remediation
			}
		}
		if line == "" && (strings.HasPrefix(lower, "panic:") || strings.HasPrefix(lower, "fatal error:") || strings.HasPrefix(lower, "error ")) {
			line = text
		}
	}
	if line == "" && join != "" {
		return quote(join), cannotJoin
	}
	if line == "" {
		lines := strings.Split(strings.TrimSpace(log), "\n")
		line = strings.TrimSpace(lines[len(lines)-1])
	}
	return quote(line), ""
}

func hasAll(text string, words []string) bool {
	return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) })
}

// quote redacts a log line and truncates it.
func quote(line string) string {
	line = leak.RedactText(vaulthcl.RedactLog(line))
	if runes := []rune(line); len(runes) > maxQuoteLength {
		return string(runes[:maxQuoteLength]) + "…"
	}
	return line
}

// explain returns the available evidence of why a pod does not recover. exit is the result of trial.RepeatedExit.
func explain(ctx context.Context, t *target.Target, name, exit string) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), explainTimeout)
	defer cancel()
	pod, err := t.Client.CoreV1().Pods(t.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return "cannot read the pod's status: " + err.Error()
	}
	why := notRunningReason(pod)
	if why == "" {
		seal, err := t.SealStatus(ctx, name)
		if err == nil && seal.Initialized && seal.Sealed {
			who, _ := t.Unsealer(ctx)
			return sealedReason(seal, who, exit)
		}
	}
	why = strings.Trim(why+"; "+exit, "; ")
	return reason(why, relevantLog(pod, t.Container, func(previous bool) string {
		options := &corev1.PodLogOptions{Container: t.Container, TailLines: new(int64(lastLines)), Previous: previous}
		log, _ := kube.ReadLog(ctx, t.Client, t.Namespace, name, options, maxLogBytes) // the status alone is a diagnosis
		return log
	}))
}

// relevantLog returns the container's log. While the container waits to restart, the kubelet serves the log of the
// instance that exited. Once it has created the next one, which has not logged its error yet, that is the previous log.
func relevantLog(pod *corev1.Pod, container string, read func(previous bool) string) string {
	log := read(false)
	crashed := slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.Name == container && c.State.Running == nil && c.LastTerminationState.Terminated != nil
	})
	if !crashed || hasRemediation(log) {
		return log
	}
	previous := read(true)
	if log == "" || hasRemediation(previous) {
		return previous
	}
	return log
}

func hasRemediation(log string) bool {
	_, remediation := diagnoseLog(log)
	return remediation != ""
}

// sealedReason describes a pod that stays sealed. who names the unsealer, and is empty if that is unknown.
func sealedReason(seal *api.SealStatusResponse, who, exit string) string {
	const sealed = "Vault is running but sealed, and "
	who = cmp.Or(who, "the unsealer")
	switch {
	case seal.RemovedFromCluster != nil && *seal.RemovedFromCluster:
		return "it " + wasRemoved
	case exit != "":
		return sealed + exit
	case seal.Progress > 0:
		return fmt.Sprintf(sealed+"has received only %d of %d unseal keys from %s: give it as many as the threshold requires", seal.Progress, seal.T, who)
	}
	return sealed + who + " did not unseal it: read in its log whether it reached the pod, and whether Vault accepted its keys"
}

// reason combines the pod's status with the diagnosis of Vault's log.
func reason(why, log string) string {
	line, remediation := diagnoseLog(log)
	if line != "" {
		why = strings.TrimPrefix(fmt.Sprintf("%s; Vault logged %q", why, line), "; ")
	}
	if remediation != "" {
		why += ": " + remediation
	}
	return why
}
