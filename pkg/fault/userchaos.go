package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

var _ = madeOf(v1alpha1.KindStressChaos)

// ChaosScope limits the pods that a Chaos Mesh object may select.
type ChaosScope struct {
	// Vault names Vault's pods.
	Vault []string
	// IsApplication, if set, reports whether a pod belongs to the application under test.
	IsApplication func(corev1.Pod) bool
	// Ignored, if set, selects pods that no selector matches, because they belong to the test itself.
	Ignored labels.Selector
}

// Chaos is the fault that your own Chaos Mesh object describes. Create it with [NewChaos].
type Chaos struct {
	// Duration is the object's spec.duration. It is 0 for a kill.
	Duration time.Duration

	env    *Env
	scope  ChaosScope
	action string
	delay  time.Duration // of a NetworkChaos
	// object selects its pods by name.
	object v1alpha1.InnerObject
	// pods are the selected pods, and peers those of the target of a NetworkChaos.
	pods, peers []corev1.Pod
}

// NewChaos returns the fault for a *v1alpha1.PodChaos, NetworkChaos or StressChaos. It returns ErrUnavailable if the
// object has no duration of at most LongestDuration, unless it is a kill, or if a selector matches a pod outside scope.
//
// The fault creates a copy of the object's spec in Vault's namespace. That copy names the pods that the selectors and
// their modes choose now, so that Chaos Mesh cannot choose others.
func NewChaos(ctx context.Context, env *Env, object v1alpha1.InnerObject, scope ChaosScope) (*Chaos, error) {
	f := &Chaos{env: env, scope: scope}
	var err error
	switch o := object.(type) {
	case *v1alpha1.PodChaos:
		err = f.usePodChaos(ctx, o)
	case *v1alpha1.NetworkChaos:
		err = f.useNetworkChaos(ctx, o)
	case *v1alpha1.StressChaos:
		err = f.useStressChaos(ctx, o)
	default:
		err = fmt.Errorf("%T is not supported: use a PodChaos, NetworkChaos or StressChaos", object)
	}
	if err != nil {
		return nil, unavailable(err)
	}
	return f, nil
}

// CheckChaos returns the errors of [NewChaos] that do not depend on the cluster.
func CheckChaos(object v1alpha1.InnerObject) error {
	_, err := NewChaos(context.Background(), nil, object, ChaosScope{})
	return err
}

var errNilChaos = errors.New("the Chaos Mesh object is nil")

func (f *Chaos) usePodChaos(ctx context.Context, o *v1alpha1.PodChaos) (err error) {
	if o == nil {
		return errNilChaos
	}
	copied := &v1alpha1.PodChaos{Spec: *o.Spec.DeepCopy()}
	spec := &copied.Spec
	f.object, f.action = copied, string(spec.Action)
	switch spec.Action {
	case v1alpha1.PodFailureAction:
		err = f.useDuration(spec.Duration)
	case v1alpha1.PodKillAction:
	case v1alpha1.ContainerKillAction:
		if len(spec.ContainerNames) == 0 {
			err = errors.New("a container-kill requires spec.containerNames")
		}
	default:
		err = fmt.Errorf("spec.action is %q: set it to pod-kill, container-kill or pod-failure", spec.Action)
	}
	if err != nil {
		return err
	}
	return f.useSelector(ctx, &spec.PodSelector, o.Namespace, spec.RemoteCluster)
}

func (f *Chaos) useNetworkChaos(ctx context.Context, o *v1alpha1.NetworkChaos) error {
	if o == nil {
		return errNilChaos
	}
	copied := &v1alpha1.NetworkChaos{Spec: *o.Spec.DeepCopy()}
	spec := &copied.Spec
	f.object, f.action = copied, "network-"+string(spec.Action)
	if spec.Action != v1alpha1.PartitionAction && schedulerFor[spec.Action] == "" {
		return fmt.Errorf("spec.action is %q: set it to partition, delay, loss, duplicate, corrupt, netem or bandwidth",
			spec.Action)
	}
	if err := cmp.Or(f.useDuration(spec.Duration), f.useDelay(spec)); err != nil {
		return err
	}
	err := f.useSelector(ctx, &spec.PodSelector, o.Namespace, spec.RemoteCluster)
	if err != nil || spec.Target == nil {
		return err
	}
	f.peers, err = f.pin(ctx, "spec.target", spec.Target, o.Namespace)
	return err
}

// useDelay converts latency and jitter to microseconds, because Chaos Mesh 2.8.3 drops a value that starts with "0.".
func (f *Chaos) useDelay(spec *v1alpha1.NetworkChaosSpec) error {
	if spec.Delay == nil || schedulerFor[spec.Action] != schedulerDelay {
		return nil
	}
	latency, latencyErr := time.ParseDuration(spec.Delay.Latency)
	jitter, jitterErr := time.ParseDuration(cmp.Or(spec.Delay.Jitter, "0"))
	if latencyErr != nil || jitterErr != nil || min(latency, jitter) < 0 {
		return fmt.Errorf("spec.delay has the latency %q and the jitter %q: use durations such as 500ms", spec.Delay.Latency, spec.Delay.Jitter)
	}
	f.delay = latency
	spec.Delay.Latency, spec.Delay.Jitter = fmt.Sprintf("%dus", latency.Microseconds()), fmt.Sprintf("%dus", jitter.Microseconds())
	return nil
}

func (f *Chaos) useStressChaos(ctx context.Context, o *v1alpha1.StressChaos) error {
	if o == nil {
		return errNilChaos
	}
	copied := &v1alpha1.StressChaos{Spec: *o.Spec.DeepCopy()}
	spec := &copied.Spec
	f.object, f.action = copied, "stress"
	if len(stressPrograms(spec)) == 0 {
		return errors.New("a StressChaos requires spec.stressors with cpu or memory")
	}
	if spec.StressngStressors != "" || spec.Stressors.CPUStressor != nil && len(spec.Stressors.CPUStressor.Options) > 0 {
		return errors.New("arguments of stress-ng can exhaust the node's memory or disk: " +
			"remove spec.stressngStressors and spec.stressors.cpu.options")
	}
	if err := f.useDuration(spec.Duration); err != nil {
		return err
	}
	return f.useSelector(ctx, &spec.PodSelector, o.Namespace, spec.RemoteCluster)
}

// useDuration requires that the fault ends by itself if the test is killed.
func (f *Chaos) useDuration(text *string) (err error) {
	if text == nil {
		return fmt.Errorf("the object has no spec.duration, so it would outlast a killed test: set one of at most %s",
			LongestDuration)
	}
	f.Duration, err = time.ParseDuration(*text)
	if err != nil || f.Duration <= 0 || f.Duration > LongestDuration {
		return fmt.Errorf("spec.duration is %q: set a positive duration of at most %s", *text, LongestDuration)
	}
	return nil
}

func (f *Chaos) useSelector(ctx context.Context, s *v1alpha1.PodSelector, namespace, remoteCluster string) (err error) {
	if remoteCluster != "" {
		return errors.New("spec.remoteCluster selects pods outside Vault's cluster: remove it")
	}
	f.pods, err = f.pin(ctx, "spec", s, namespace)
	return err
}

// Kind returns the object's action, such as "chaos-pod-kill" or "chaos-network-delay".
func (f *Chaos) Kind() string { return "chaos-" + f.action }

// Target returns the names of the selected pods, and of those on the other side of a NetworkChaos.
func (f *Chaos) Target() string {
	names := func(pods []corev1.Pod) string {
		var all []string
		for _, pod := range pods {
			all = append(all, strings.TrimPrefix(pod.Namespace+"/"+pod.Name, f.env.Namespace+"/"))
		}
		return strings.Join(all, ", ")
	}
	if len(f.peers) > 0 {
		return names(f.pods) + " (target " + names(f.peers) + ")"
	}
	return names(f.pods)
}

// AffectsApplication reports whether the object selects a pod of the application under test.
func (f *Chaos) AffectsApplication() bool {
	return slices.ContainsFunc(slices.Concat(f.pods, f.peers), func(pod corev1.Pod) bool { return !f.isVault(pod) })
}

func (f *Chaos) isVault(pod corev1.Pod) bool {
	return pod.Namespace == f.env.Namespace && slices.Contains(f.scope.Vault, pod.Name)
}

func (f *Chaos) vaultPods(pods []corev1.Pod) (names []string) {
	for _, pod := range pods {
		if f.isVault(pod) {
			names = append(names, pod.Name)
		}
	}
	return names
}

// Terminates reports whether the object selects p, and kills it, its Vault container, or can exhaust its memory.
func (f *Chaos) Terminates(p corev1.Pod) bool {
	if !slices.Contains(f.vaultPods(f.pods), p.Name) {
		return false
	}
	switch o := f.object.(type) {
	case *v1alpha1.PodChaos:
		return o.Spec.Action != v1alpha1.ContainerKillAction || slices.Contains(o.Spec.ContainerNames, f.env.Container)
	case *v1alpha1.StressChaos:
		return stressesMemory(&o.Spec)
	}
	return false
}

// Obstacles depends on whether the selected Vault pods may lose their process, the API server or the key store.
func (f *Chaos) Obstacles() Obstacle {
	blocks := false
	switch o := f.object.(type) {
	case *v1alpha1.PodChaos:
		blocks = o.Spec.Action == v1alpha1.PodFailureAction
	case *v1alpha1.NetworkChaos:
		blocks = o.Spec.Target == nil || len(o.Spec.ExternalTargets) > 0
	case *v1alpha1.StressChaos:
		blocks = stressesMemory(&o.Spec)
	}
	if !blocks || len(f.vaultPods(f.pods)) == 0 {
		return 0
	}
	return StaleLabel | NoUnseal
}

// Inject verifies that the fault is safe and can work on each pod's node, and creates the object.
func (f *Chaos) Inject(ctx context.Context) (Injected, error) {
	var observe observer
	var err error
	switch o := f.object.(type) {
	case *v1alpha1.PodChaos:
		observe, err = f.preparePodChaos(ctx, &o.Spec)
	case *v1alpha1.NetworkChaos:
		observe, err = f.prepareNetworkChaos(ctx, &o.Spec)
	case *v1alpha1.StressChaos:
		observe, err = f.prepareStressChaos(ctx, &o.Spec)
	default:
		err = fmt.Errorf("%w: create a Chaos with NewChaos", ErrUnavailable)
	}
	if err != nil {
		return nil, err
	}
	object := f.object.DeepCopyObject().(v1alpha1.InnerObject)
	meta := f.env.objectMeta("own", f.action)
	object.SetName(meta.Name)
	object.SetNamespace(meta.Namespace)
	object.SetLabels(meta.Labels)
	created, err := f.env.create(ctx, object)
	if err != nil {
		return nil, err
	}
	return &chaosCreated{chaosObject: created, observe: observe, duration: f.Duration, at: time.Now()}, nil
}

type chaosCreated struct {
	*chaosObject
	observe  observer
	duration time.Duration
	at       time.Time
}

// Patience covers the time that Chaos Mesh takes for several pods, and the grace period of a pod.
func (c *chaosCreated) Patience() time.Duration { return applyTimeout + witnessTimeout }

// Witness waits for evidence from the kubelet, the API server or the node's kernel.
func (c *chaosCreated) Witness(ctx context.Context) (Witness, error) {
	if c.duration == 0 {
		return witnessPoll{diagnostics: c.diagnostics}.await(ctx, c.observe)
	}
	expiry := c.at.Add(c.duration)
	ctx, cancel := context.WithDeadline(ctx, expiry)
	defer cancel()
	var witness Witness
	err := c.awaitApplied(ctx)
	if err == nil {
		witness, err = witnessPoll{diagnostics: c.diagnostics}.await(ctx, c.observe)
	} else {
		err = fmt.Errorf("%w: %w", ErrNoWitness, err)
	}
	if err != nil && !time.Now().Before(expiry) {
		err = fmt.Errorf("%w; its spec.duration of %s has expired", err, c.duration)
	}
	return witness, err
}

// forPod returns the environment for a container of any pod. An empty name selects Vault's container in Vault's
// namespace, and otherwise the first one.
func (e *Env) forPod(pod *corev1.Pod, container string) *Env {
	_, hasVault := kube.ContainerStatus(pod, e.Container)
	if container == "" && !(hasVault && pod.Namespace == e.Namespace) && len(pod.Spec.Containers) > 0 {
		container = pod.Spec.Containers[0].Name
	}
	env := *e
	env.Namespace, env.Container = pod.Namespace, cmp.Or(container, e.Container)
	return &env
}
