package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// stateTimeout limits the queries to one pod, so that a dead pod does not delay the state of the others.
const stateTimeout = 5 * time.Second

// electionTimeout is how long Active waits for an election to finish, or for pods that are slow to respond, as on a
// busy machine.
const electionTimeout = 20 * time.Second

// PodState is the state of one Vault pod, as reported by Vault and by Kubernetes.
type PodState struct {
	Pod         corev1.Pod
	Zone        string // empty if nodes may not be listed
	Initialized bool
	Sealed      bool
	// Removed is true if the pod was removed from the Raft cluster, which Vault reports since 1.19. It is then sealed.
	Removed bool
	// IsSelf is true if this pod is active: sys/leader reports is_self, or high availability is disabled.
	IsSelf    bool
	ClusterID string
	Version   string
	// RaftIndex is the last Raft log entry that the pod knows to be committed; 0 without Raft.
	RaftIndex uint64
	// OnlyActiveReady is true if the pod's readiness probe fails on a standby by design.
	OnlyActiveReady bool
	// Err is set if the pod did not respond. The fields that Vault reports are then empty.
	Err error
}

// Ready reports whether Kubernetes considers the pod Ready.
func (s PodState) Ready() bool { return PodReady(&s.Pod) }

// Unsealed reports whether the pod responded, is initialized and is not sealed.
func (s PodState) Unsealed() bool { return s.Err == nil && s.Initialized && !s.Sealed }

// PodReady reports whether a pod is Ready and not being deleted.
func PodReady(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp == nil && kube.HasCondition(pod, corev1.PodReady)
}

// Pods lists the Vault pods, sorted by name. It omits test pods that a run creates with the same labels, such as that
// of the anti-affinity check.
func (t *Target) Pods(ctx context.Context) ([]corev1.Pod, error) {
	list, err := t.Client.CoreV1().Pods(t.Namespace).List(ctx, metav1.ListOptions{LabelSelector: t.Selector.String()})
	if err != nil {
		return nil, fmt.Errorf("listing the Vault pods in namespace %s: %w", t.Namespace, err)
	}
	pods := slices.DeleteFunc(list.Items, func(p corev1.Pod) bool {
		// A Deployment keeps pods that were evicted, next to their replacements.
		return p.Labels[RunLabel] != "" || t.Deployment != "" && kube.PodEnded(&p) && p.DeletionTimestamp == nil
	})
	slices.SortFunc(pods, func(a, b corev1.Pod) int { return cmp.Compare(a.Name, b.Name) })
	return t.objects.replacements(pods), nil
}

// Nodes lists the nodes of the cluster.
func (t *Target) Nodes(ctx context.Context) ([]corev1.Node, error) {
	nodes, err := kube.ListPaged(ctx, t.Client.CoreV1().Nodes().List, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("listing the nodes of the cluster: %w", err)
	}
	return nodes.Items, nil
}

// Zones maps node names to their zones.
func (t *Target) Zones(ctx context.Context) (map[string]string, error) {
	nodes, err := t.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	zones := make(map[string]string, len(nodes))
	for _, n := range nodes {
		zones[n.Name] = n.Labels[ZoneLabel]
	}
	return zones, nil
}

// State queries all Vault pods concurrently. A pod that does not respond has Err set. State itself fails only if it
// cannot list the pods or nodes.
func (t *Target) State(ctx context.Context) ([]PodState, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	zones, err := t.Zones(ctx)
	if err != nil && !apierrors.IsForbidden(err) { // a namespace admin may not be allowed to list nodes
		return nil, err
	}
	states := make([]PodState, len(pods))
	var wait sync.WaitGroup
	for i := range pods {
		wait.Go(func() {
			states[i] = t.podState(ctx, pods[i])
			states[i].Zone = zones[pods[i].Spec.NodeName]
		})
	}
	wait.Wait()
	return states, nil
}

func (t *Target) podState(ctx context.Context, pod corev1.Pod) PodState {
	state := PodState{Pod: pod, OnlyActiveReady: t.OnlyActiveReady(&pod)}
	ctx, cancel := context.WithTimeout(ctx, stateTimeout)
	defer cancel()
	client, closeClient, err := t.statusClient(&pod)
	if err != nil {
		state.Err = err
		return state
	}
	defer closeClient()
	health, err := client.Sys().HealthWithContext(ctx)
	if err != nil {
		state.Err = fmt.Errorf("querying %s for sys/health: %w", pod.Name, err)
		return state
	}
	state.Initialized, state.Sealed = health.Initialized, health.Sealed
	state.Removed = health.RemovedFromCluster != nil && *health.RemovedFromCluster
	state.ClusterID, state.Version = health.ClusterID, health.Version
	if health.Sealed {
		return state // sys/leader returns 503 on a sealed pod
	}
	leader, err := client.Sys().LeaderWithContext(ctx)
	if err != nil {
		state.Err = fmt.Errorf("querying %s for sys/leader: %w", pod.Name, err)
		return state
	}
	state.IsSelf, state.RaftIndex = isActive(leader), leader.RaftCommittedIndex
	return state
}

// ErrNoActive is returned by [Target.Active] if no pod, or more than one, reports that it is active.
var ErrNoActive = errors.New("there is not exactly one active Vault pod")

// Active returns the pod that is active according to its own sys/leader. If there is not exactly one, it retries for
// up to 20 seconds, because an election may be in progress or the active pod may be slow. It does not retry if all pods
// are sealed, or after a certificate error.
func (t *Target) Active(ctx context.Context) (PodState, error) { return activeOf(ctx, t.State) }

func activeOf(ctx context.Context, queryStatus func(context.Context) ([]PodState, error)) (PodState, error) {
	for end := time.Now().Add(electionTimeout); ; {
		states, err := queryStatus(ctx)
		if err != nil {
			return PodState{}, err
		}
		active, err := OnlyActive(states)
		mayElect := slices.ContainsFunc(states, func(s PodState) bool { return s.Err != nil || s.Unsealed() })
		if err == nil || !mayElect || certificateError(states) != nil || !time.Now().Before(end) {
			return active, err
		}
		if timeline.Sleep(ctx, time.Second) != nil {
			return PodState{}, err
		}
	}
}

// OnlyActive returns the only active pod in states, or [ErrNoActive].
func OnlyActive(states []PodState) (PodState, error) {
	var active []PodState
	var names, unresponsive []string
	var noResponse error
	for _, s := range states {
		switch {
		case s.Err != nil:
			unresponsive = append(unresponsive, s.Pod.Name)
			noResponse = cmp.Or(noResponse, s.Err)
		case s.IsSelf:
			active = append(active, s)
			names = append(names, s.Pod.Name)
		}
	}
	if len(active) == 1 {
		return active[0], nil
	}
	err := fmt.Errorf("%w: sys/leader reports is_self on %d of %d pods %v", ErrNoActive, len(active), len(states), names)
	if noResponse != nil {
		err = fmt.Errorf("%w, and %s did not respond: %w", err, strings.Join(unresponsive, ", "),
			cmp.Or(certificateError(states), noResponse))
	}
	return PodState{}, err
}

// PodNames returns the names of the pods, in order.
func PodNames(states []PodState) (names []string) {
	for _, s := range states {
		names = append(names, s.Pod.Name)
	}
	return names
}

// statusIdleTimeout closes a status connection soon after polling ends, so that a Target needs no Close method.
const statusIdleTimeout = 5 * time.Second

// statusClients lets consecutive calls of State share connections. Each new one costs a port-forward and three TLS
// handshakes, which takes CPU time from the failover that is being observed.
type statusClients struct {
	mu    sync.Mutex
	byPod map[string]statusClient
}

type statusClient struct {
	*api.Client
	// instance changes when the pod is replaced, one of its containers restarts, or the TLS settings change.
	instance string
}

// statusClient returns a client without a token, and a function to call when the requests are done.
func (t *Target) statusClient(pod *corev1.Pod) (*api.Client, func(), error) {
	// A Vault that is shutting down refuses new connections, but still responds on open ones.
	if t.status == nil || pod.DeletionTimestamp != nil {
		return t.podClient(pod.Name, statusIdleTimeout, t.readsOnly)
	}
	instance := string(pod.UID) + t.ServerName + string(t.CA)
	for _, c := range pod.Status.ContainerStatuses {
		instance += fmt.Sprint("/", c.RestartCount)
	}
	t.status.mu.Lock()
	defer t.status.mu.Unlock()
	shared, found := t.status.byPod[pod.Name]
	if !found || shared.instance != instance {
		client, _, err := t.podClient(pod.Name, statusIdleTimeout, t.readsOnly)
		if err != nil {
			return nil, nil, err
		}
		shared = statusClient{client, instance}
		t.status.byPod[pod.Name] = shared
	}
	return shared.Client, func() {}, nil
}

func newStatusClients() *statusClients { return &statusClients{byPod: map[string]statusClient{}} }

// Exec runs a program in the Vault container of a pod, and copies its output to stdout. stdin may be nil.
func (t *Target) Exec(ctx context.Context, pod string, stdin io.Reader, stdout io.Writer, args ...string) error {
	command := kube.Command{Namespace: t.Namespace, Pod: pod, Container: t.Container, Args: args, Stdin: stdin}
	return command.Run(ctx, t.Config, t.Client, stdout)
}

// ExecOutput is like [Target.Exec], but returns the output. Output over 64 MiB is an error.
func (t *Target) ExecOutput(ctx context.Context, pod string, args ...string) (string, error) {
	command := kube.Command{Namespace: t.Namespace, Pod: pod, Container: t.Container, Args: args}
	return command.Output(ctx, t.Config, t.Client)
}
