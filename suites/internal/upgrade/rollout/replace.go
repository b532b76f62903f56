package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

const (
	// RehearseStep names a rollout on kind in its report and its evidence.
	RehearseStep = "rehearse"
	// RehearseID is the check of such a rollout. Its failure cannot be accepted.
	RehearseID = "upgrade-" + RehearseStep
)

const (
	// replaceTimeout is how long a replaced pod may take to recover.
	replaceTimeout = 3 * time.Minute
	// crashLimit allows for a container that exits until a Service or a DNS name is ready.
	crashLimit = 5
	// newPod takes the place of the image of a pod that was created after the change, which may keep the image.
	newPod = "new"
)

var (
	// ErrRejected means that the API server does not accept a change.
	ErrRejected = errors.New("the new manifests cannot be applied")
	errCrashes  = errors.New("a container keeps exiting")
)

// NewRehearsal returns the result of a rehearsal that has found no objection yet.
func NewRehearsal() *Result {
	return &Result{step: RehearseStep, started: time.Now(), From: "the old manifests", To: "the new manifests", Answer: report.Go}
}

// Replace calls apply under load and then replaces every pod, the active one last. It is for a Vault in a sandbox, so it
// undoes nothing. It adds its findings to r, and reports whether all pods recovered.
func Replace(ctx context.Context, v *measure.Vault, r *Result, apply func(context.Context) error, logf func(format string, args ...any)) (recovered bool, _ error) {
	traits, err := v.Traits(ctx)
	if err != nil {
		return false, err
	}
	rolling, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	pods := &byAge{live: newLive(v.Target, traits), abort: abort}
	u := &running{result: r, opts: Options{Logf: logf}}
	roll := &roller{vault: pods, replicas: v.Replicas, image: newPod, podTimeout: replaceTimeout, step: u.step}
	if pods.old, err = roll.awaitHealthy(ctx, member{}); err != nil {
		return false, fmt.Errorf("Vault is unhealthy before the change: %w", err)
	}
	logf("starting read and write clients")
	var ends cleanups
	defer ends.run(r)
	load, err := measure.StartLoad(ctx, &ends, v.WithoutChecks())
	if err != nil {
		return false, err
	}
	logf("applying the new manifests")
	if err := apply(ctx); errors.Is(err, ErrRejected) {
		r.Object(report.No, errortext.Why(err))
		return false, nil
	} else if err != nil {
		return false, err
	}
	if v.Deployment != "" {
		roll.verify = pods.rolledOut
	}
	if err := roll.roll(rolling); err != nil {
		if err := errors.Join(ctx.Err(), v.Reach(ctx)); err != nil {
			return false, err
		}
		r.Object(pods.diagnose(ctx, err))
		load.Abandon()
		return false, nil
	}
	members, err := roll.awaitHealthy(ctx, member{})
	if err != nil {
		return false, err
	}
	r.judgeVersions(traits.Version, members[0].version)
	logf("verifying the clients' writes")
	// A restart with the old manifests has the same outage, so the failover profile evaluates its length.
	r.judgeLoad(ctx, load, restartBudget)
	return true, ctx.Err()
}

func (r *Result) judgeVersions(from, to string) {
	r.From, r.To = from, to
	if vaultversion.IsOlder(to, from) {
		r.Object(report.No, fmt.Sprintf("%s is older than %s, and Vault does not support downgrades: "+
			"to roll back, restore a snapshot taken before the upgrade", to, from))
	}
}

// byAge presents the pods that were created after a change as those with the new image.
type byAge struct {
	*live
	// old are the pods from before the change; nil until they are known.
	old []member
	// abort ends the wait for a pod that will not recover.
	abort context.CancelCauseFunc
}

func (b *byAge) isNew(uid string) bool {
	return b.old != nil && !slices.ContainsFunc(b.old, func(m member) bool { return m.uid == uid })
}

func (b *byAge) members(ctx context.Context) ([]member, error) {
	members, err := b.live.members(ctx)
	for i, m := range members {
		members[i].image = ""
		if !b.isNew(m.uid) {
			continue
		}
		members[i].image = newPod
		if m.problem != "" && m.restarts >= crashLimit {
			b.abort(errCrashes)
		}
	}
	return members, err
}

// rolledOut returns an error while a Deployment is replacing its pods itself.
func (b *byAge) rolledOut(ctx context.Context) error {
	d, err := b.Client.AppsV1().Deployments(b.Namespace).Get(ctx, b.Deployment, metav1.GetOptions{})
	if err == nil && (int(d.Status.UpdatedReplicas) != b.Replicas || int(d.Status.Replicas) != b.Replicas) {
		return fmt.Errorf("%s has %d pods, of which %d are up to date", b.Workload(), d.Status.Replicas, d.Status.UpdatedReplicas)
	}
	return err
}

// diagnose decides whether the new manifests or the sandbox stopped the rollout.
func (b *byAge) diagnose(ctx context.Context, stop error) (report.Answer, string) {
	pods, err := b.Pods(ctx)
	if err != nil {
		return report.CannotTell, errortext.Why(errors.Join(stop, err))
	}
	for _, pod := range pods {
		if !b.isNew(string(pod.UID)) {
			continue
		}
		for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			if !c.Ready && c.RestartCount > 0 {
				return judgeCrash(pod.Name, c, errortext.LastWords(ctx, b.Client, b.Namespace, pod.Name, c.Name))
			}
		}
		if why := sandboxLimit(&pod); why != "" {
			return report.CannotTell, fmt.Sprintf("pod %s cannot start on the kind cluster: %s", pod.Name, why)
		}
	}
	return report.No, errortext.Why(stop) + b.lastWarning(ctx)
}

// blockedEgress are the errors of a connection or a DNS query that would leave the kind cluster.
var blockedEgress = []string{"no such host", "no route to host", "network is unreachable", "server misbehaving"}

func judgeCrash(pod string, c corev1.ContainerStatus, log string) (report.Answer, string) {
	crash := fmt.Sprintf("container %s of pod %s keeps exiting with the new manifests", c.Name, pod)
	if ended := c.LastTerminationState.Terminated; ended != nil {
		crash += fmt.Sprintf(" (%s, exit code %d)", strings.TrimSpace(ended.Reason+" "+ended.Message), ended.ExitCode)
	}
	if slices.ContainsFunc(blockedEgress, func(text string) bool { return strings.Contains(log, text) }) {
		return report.CannotTell, crash + ", possibly because the kind cluster cannot reach a service that it needs; " + log
	}
	return report.No, crash + "; " + log
}

// sandboxLimit returns why the kind cluster, unlike another one, cannot start a pod; empty if there is no such reason.
func sandboxLimit(pod *corev1.Pod) string {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return c.Message
		}
	}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if w := c.State.Waiting; w != nil && (w.Reason == "ErrImagePull" || w.Reason == "ImagePullBackOff") {
			return "the nodes do not have image " + c.Image
		}
	}
	return ""
}

// lastWarning returns Kubernetes's latest warning about Vault's namespace, such as a volume that cannot be mounted.
func (b *byAge) lastWarning(ctx context.Context) string {
	events, err := b.Client.CoreV1().Events(b.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "type=Warning"})
	if err != nil || len(events.Items) == 0 {
		return ""
	}
	last := slices.MaxFunc(events.Items, func(a, b corev1.Event) int { return a.LastTimestamp.Compare(b.LastTimestamp.Time) })
	return fmt.Sprintf("; last warning, for %s %s: %.300q", last.InvolvedObject.Kind, last.InvolvedObject.Name, last.Message)
}
