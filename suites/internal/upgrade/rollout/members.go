package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
)

// queryTimeout limits the requests to one pod.
const queryTimeout = 5 * time.Second

// live implements vault for a real cluster.
type live struct {
	*target.Target
	gate  *restartGate
	raft  bool
	given revisions
	// votersUnknown is why the Raft voters cannot be read, or nil if they can.
	votersUnknown error
	// spares is true if the cluster may have non-voters. votes is the initial voter count, or 0 until it is read.
	spares bool
	votes  int
}

func newLive(t *target.Target, traits target.Traits) *live {
	return &live{Target: t, raft: traits.Raft() && !traits.Standalone, given: revisions{}, spares: traits.MayHaveSpares()}
}

func (l *live) members(ctx context.Context) ([]member, error) {
	pods, err := l.Pods(ctx)
	if err != nil {
		return nil, err
	}
	images := make([]string, len(pods))
	for i := range pods {
		if images[i], err = l.given.imageOf(ctx, l.Target, &pods[i]); err != nil {
			return nil, err
		}
	}
	members := make([]member, len(pods))
	var requests sync.WaitGroup
	for i := range pods {
		requests.Go(func() { members[i] = l.queryPod(ctx, &pods[i], images[i]) })
	}
	requests.Wait()
	return members, nil
}

func (l *live) queryPod(ctx context.Context, pod *corev1.Pod, image string) member {
	m := member{name: pod.Name, uid: string(pod.UID), image: image}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		m.restarts = max(m.restarts, c.RestartCount)
	}
	if why := waiting(pod, l.Container); why != "" {
		m.problem = "is not running: " + why
		return m
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	client, done, err := l.Pod(ctx, pod.Name)
	if err != nil {
		m.problem = "is unreachable: " + errortext.Why(err)
		return m
	}
	defer done()
	health, err := client.Sys().HealthWithContext(ctx)
	if err != nil {
		m.problem = "is not responding: " + errortext.Why(err)
		return m
	}
	m.version = health.Version
	switch {
	case health.RemovedFromCluster != nil && *health.RemovedFromCluster:
		m.problem = "was removed from the Raft cluster and cannot rejoin with its existing data"
	case !health.Initialized:
		m.problem = "is not initialized"
	case health.Sealed:
		m.problem = "is sealed"
	}
	if m.problem != "" {
		return m // sys/leader would return 503
	}
	leader, err := client.Sys().LeaderWithContext(ctx)
	if err != nil {
		m.problem = "does not report a leader: " + errortext.Why(err)
		return m
	}
	m.active = leader.IsSelf || !leader.HAEnabled
	m.applied, m.committed = leader.RaftAppliedIndex, leader.RaftCommittedIndex
	state := target.PodState{Pod: *pod, IsSelf: m.active, OnlyActiveReady: l.OnlyActiveReady(pod)}
	if !state.ReadyAsDesigned() {
		m.problem = "is not Ready"
	}
	return m
}

// waiting returns why a container is not running, or "" if it is.
func waiting(pod *corev1.Pod, container string) string {
	c, _ := kube.ContainerStatus(pod, container)
	switch {
	case c.State.Waiting != nil:
		return strings.TrimSpace(c.State.Waiting.Reason + " " + c.State.Waiting.Message)
	case c.State.Terminated != nil:
		return fmt.Sprintf("it exited with code %d", c.State.Terminated.ExitCode)
	}
	return ""
}

func (l *live) replace(ctx context.Context, m member) error {
	pod := &corev1.Pod{Namespace: l.Namespace, Name: m.name, UID: types.UID(m.uid)}
	err := l.gate.permit.Delete(ctx, pod)
	if kube.IgnoreReplaced(err) != nil {
		return fmt.Errorf("deleting pod %s/%s: %w", l.Namespace, m.name, err)
	}
	return nil
}

// history reports whether Vault's version history includes a release.
func (l *live) history(ctx context.Context, release string) (bool, error) {
	has := false
	err := l.WithProvisioner(ctx, func(client *api.Client) error {
		versions, err := vaultclient.List(ctx, client, "sys/version-history")
		has = slices.ContainsFunc(versions, func(v string) bool { return sameRelease(release, v) })
		return err
	})
	return has, err
}

// revisions caches the template image of each StatefulSet revision.
type revisions map[string]string

// imageOf returns the image in the pod's StatefulSet revision. The pod's own image may differ, because admission can
// add a digest or a mirror. It is the fallback if the revision cannot be read.
func (r revisions) imageOf(ctx context.Context, t *target.Target, pod *corev1.Pod) (string, error) {
	own, name := t.ImageIn(pod.Spec), pod.Labels[appsv1.ControllerRevisionHashLabelKey]
	if image, known := r[name]; known || name == "" {
		return cmp.Or(image, own), nil
	}
	revision, err := t.Client.AppsV1().ControllerRevisions(t.Namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err) || apierrors.IsNotFound(err):
		return own, nil
	case err != nil:
		return "", fmt.Errorf("reading the revision of StatefulSet %s/%s used by pod %s: %w", t.Namespace, t.StatefulSet, pod.Name, err)
	}
	var of appsv1.StatefulSet // a revision holds only the pod template
	if err := json.Unmarshal(revision.Data.Raw, &of); err != nil {
		return "", fmt.Errorf("revision %s/%s is not a valid StatefulSet revision: %w", t.Namespace, name, err)
	}
	r[name] = t.ImageIn(of.Spec.Template.Spec)
	return cmp.Or(r[name], own), nil
}
