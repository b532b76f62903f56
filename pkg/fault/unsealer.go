package fault

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// sealStatusTimeout is short, because an earlier fault may keep the pod from responding.
	sealStatusTimeout = 2 * time.Second
	// readinessLag is how long after a container's start the kubelet may report that its pod is not Ready.
	readinessLag = 5 * time.Second
)

// Unsealer limits a target.KeyHolder to the pods that a run restarted, and that have been sealed ever since. It keeps
// the restarts in the journal, so that [Recover] can finish after a killed run.
type Unsealer struct {
	env   *Env
	vault *target.Target

	mu       sync.Mutex
	ref      Ref       // the open journal entry
	restarts []restart // those whose pod has not been unsealed yet
	// managed has the pods that a live run has seen unsealed, and served the IDs of their containers at that time.
	managed map[types.UID]bool
	served  map[string]bool

	// beforeRecovery has the pods that existed before a killed run's faults were undone. It is nil in a live run.
	beforeRecovery map[types.UID]bool
	// from and until delimit a killed run of an earlier release, which recorded no restarts.
	from, until time.Time
}

// NewUnsealer sets the callbacks of keys, and makes the faults of e record their restarts. targetFile is the absolute
// path of the target file, if there is one. Call Done when no pod needs them any more.
func (e *Env) NewUnsealer(ctx context.Context, vault *target.Target, keys *target.KeyHolder, targetFile string) (*Unsealer, error) {
	u := newUnsealer(e, vault, keys)
	pods, err := vault.Pods(ctx)
	if err != nil {
		return nil, err
	}
	for i := range pods {
		status, _ := kube.ContainerStatus(&pods[i], e.Container)
		if status.State.Running != nil && !u.isSealed(ctx, &pods[i]) {
			u.managed[pods[i].UID], u.served[status.ContainerID] = true, true
		}
	}
	detail := unsealDetail{KeysFile: vault.KeysFile()}
	u.ref = Ref{Kind: kindUnseal, Namespace: vault.Namespace, Name: cmp.Or(targetFile, detail.KeysFile), Detail: detailOf(detail)}
	if err := e.Journal.Begin(u.ref); err != nil {
		return nil, err
	}
	e.unsealer = u
	return u, nil
}

func newUnsealer(env *Env, vault *target.Target, keys *target.KeyHolder) *Unsealer {
	u := &Unsealer{env: env, vault: vault, managed: map[types.UID]bool{}, served: map[string]bool{}}
	keys.Allow, keys.Unsealed = u.allow, u.unsealed
	return u
}

// Done closes the journal entry.
func (u *Unsealer) Done() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.env.Journal.Done(u.ref)
}

func (u *Unsealer) live() bool { return u.beforeRecovery == nil }

func (u *Unsealer) save() error {
	return u.env.Journal.amend(&u.ref, detailOf(unsealDetail{Restarts: u.restarts, KeysFile: u.vault.KeysFile()}))
}

// allow permits unsealing a container if there is proof, and records that container.
func (u *Unsealer) allow(ctx context.Context, pod *corev1.Pod) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	err := u.prove(ctx, pod)
	if owned.IsKept(err) && u.live() {
		u.managed[pod.UID] = false
		slog.Warn(err.Error())
	}
	if err != nil {
		return err
	}
	status, _ := kube.ContainerStatus(pod, u.env.Container)
	recorded := slices.ContainsFunc(u.restarts, func(r restart) bool { return r.Container == status.ContainerID })
	if !recorded {
		u.settle(pod, status.ContainerID)
		u.restarts = append(u.restarts, restart{
			Pod: pod.Name, UID: pod.UID, Container: status.ContainerID, Started: true, Until: time.Now().Add(readinessLag),
		})
		_ = u.save() // a full disk must not leave Vault sealed
	}
	return nil
}

// unsealed records that a container needs no more keys. From now on, its seal is an operator's.
func (u *Unsealer) unsealed(pod *corev1.Pod) {
	u.mu.Lock()
	defer u.mu.Unlock()
	status, _ := kube.ContainerStatus(pod, u.env.Container)
	u.served[status.ContainerID] = true
	u.settle(pod, status.ContainerID)
	_ = u.save() // without it, recovery still finds the unseal in Vault's log
}

// prove returns an *owned.Kept unless the run restarted Vault in a sealed pod, and no operator has sealed it since.
func (u *Unsealer) prove(ctx context.Context, pod *corev1.Pod) error {
	status, _ := kube.ContainerStatus(pod, u.env.Container)
	log, err := u.env.readSealLog(ctx, pod.Name, false)
	if log.unsealed || u.served[status.ContainerID] && !log.neverUnsealed() {
		return keptSealed(pod, u.env.Container, "it was sealed after it had been unsealed, as by `vault operator seal`")
	}
	if !u.restartedByRun(ctx, pod, status) {
		return keptSealed(pod, u.env.Container, noRestart)
	}
	if status.RestartCount > 0 {
		previous, _ := u.env.readSealLog(ctx, pod.Name, true) // the kubelet may have deleted it
		if previous.sealedByRequest() {
			return keptSealed(pod, u.env.Container, "it was sealed before its container restarted, as by `vault operator seal`")
		}
	}
	// A live run sees each container as it starts.
	if u.live() || log.neverUnsealed() || u.neverReady(pod, status) {
		return nil
	}
	if err != nil && !apierrors.IsForbidden(err) {
		return err
	}
	return keptSealed(pod, u.env.Container, "neither its log nor its readiness proves that it has been sealed since the run restarted it")
}

func (u *Unsealer) restartedByRun(ctx context.Context, pod *corev1.Pod, status corev1.ContainerStatus) bool {
	if u.live() && u.managed[pod.UID] { // any fault can make a container crash
		return true
	}
	if !u.until.IsZero() {
		stopped := pod.CreationTimestamp.Time
		if last := status.LastTerminationState.Terminated; last != nil {
			stopped = last.FinishedAt.Time
		}
		return !u.beforeRecovery[pod.UID] || stopped.After(u.from) && !stopped.After(u.until)
	}
	return slices.ContainsFunc(u.restarts, func(r restart) bool { return u.caused(ctx, r, pod, status) })
}

// neverReady reports whether a container's readiness probe shows that it has been sealed since it started.
func (u *Unsealer) neverReady(pod *corev1.Pod, status corev1.ContainerStatus) bool {
	probed := kube.Container(pod.Spec, status.Name).ReadinessProbe != nil
	running := status.State.Running
	return probed && running != nil && !status.Ready && u.downBy(pod, running.StartedAt.Add(readinessLag))
}

// isSealed reports whether a pod responds that it is sealed.
func (u *Unsealer) isSealed(ctx context.Context, pod *corev1.Pod) bool {
	ctx, cancel := context.WithTimeout(ctx, sealStatusTimeout)
	defer cancel()
	status, err := u.vault.SealStatus(ctx, pod.Name)
	return err == nil && status.Initialized && status.Sealed
}

const noRestart = "nothing proves that the run restarted it, so an operator may want it sealed"

func keptSealed(pod *corev1.Pod, container, reason string) error {
	return &owned.Kept{
		Object: "the sealed pod " + pod.Namespace + "/" + pod.Name, Reason: reason,
		Command: kubectl(pod.Namespace, "exec", "-it", pod.Name, "-c", container, "--", "vault", "operator", "unseal"),
	}
}
