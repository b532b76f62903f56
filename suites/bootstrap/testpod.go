package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/custody"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// twinStart is how long a twin's containers may take to start. Their images are already on the nodes.
	twinStart = 90 * time.Second
	// twinEnd is how long a twin may take to be deleted.
	twinEnd = 30 * time.Second
	// instanceLabel is removed from a twin so that Services, the PodDisruptionBudget and the StatefulSet do not
	// select it. Network policies do not use this label, so they still apply.
	instanceLabel = "app.kubernetes.io/instance"
)

// twin is a test pod created from the target's pod template. It has the same images, arguments and certificates, but
// empty storage, no peers, and its own secrets in the key store. It lets a check observe a first start without
// affecting the real Vault. No client or peer connects to it.
type twin struct {
	target *target.Target
	pod    *corev1.Pod
	// prefix is the name prefix of this twin's secrets, and run is the prefix shared by all twins of this run.
	prefix, run string
	erase       eraser
}

// eraser deletes a twin's secrets from the key store.
type eraser interface {
	Delete(ctx context.Context, id string) error
}

// twins returns the secret name prefix shared by all twins of a Vault.
func twins(t *target.Target) string { return t.CustodyPrefix + "-twin-" }

// twinPrefix returns the secret name prefix of a check's twin. Other checks may run twins concurrently.
func twinPrefix(r *conformance.Case) string {
	return twins(r.Target) + r.ID + "-" + strings.ToLower(r.Check.ID)
}

// startTwin creates a twin, with edit applied to its spec, and waits until its containers are running. The twin is
// deleted when the check ends.
func startTwin(ctx context.Context, r *conformance.Case, edit func(*corev1.PodSpec)) (*twin, error) {
	if r.Target.SidecarContainer == "" {
		return nil, r.Skip("the pods of StatefulSet %s have no bootstrap container", r.Target.StatefulSet)
	}
	tw := &twin{target: r.Target, prefix: twinPrefix(r), run: twins(r.Target) + r.ID + "-"}
	if err := tw.mayErase(ctx, r); err != nil {
		return nil, err
	}
	template, err := r.Target.Template(ctx)
	if err != nil {
		return nil, r.ObservationError(err)
	}
	tw.pod = tw.manifest(template, "vaultproof-"+strings.ToLower(r.Check.ID)+"-"+r.ID, r.ID)
	edit(&tw.pod.Spec)
	if err := tw.verifyUnselected(ctx); err != nil {
		return nil, r.Inconclusive("%w", err)
	}
	configs, err := tw.configs(ctx)
	if err != nil {
		return nil, r.Inconclusive("%w", err)
	}
	r.DeferCleanup(tw.remove)
	if err := tw.create(ctx, configs); err != nil {
		return nil, r.ObservationError(err)
	}
	if err := (probe.Pods{Helpers: tw.helpers(), Config: r.Target.Config}).Deliver(ctx, tw.pod, twinStart); err != nil {
		return nil, r.ObservationError(err)
	}
	_, err = tw.helpers().WaitPod(ctx, tw.pod.Name, twinStart, func(pod *corev1.Pod) (bool, error) { return kube.ContainersRunning(pod), nil })
	return tw, r.ObservationError(err)
}

// mayErase verifies, before anything is written, that the runner can delete the twin's secrets.
func (tw *twin) mayErase(ctx context.Context, r *conformance.Case) error {
	if tw.target.Custody == nil {
		return r.ObservationError(fmt.Errorf("%w: %s", target.ErrNoCustody, tw.target.CustodyReason))
	}
	var can bool
	if tw.erase, can = tw.target.Custody.(eraser); !can {
		return r.Skip("this key store cannot delete secrets, so a test pod would leave its secrets behind")
	}
	switch err := tw.erase.Delete(ctx, tw.prefix+"-none"); {
	case err == nil, errors.Is(err, custody.ErrNotFound):
		return nil
	case errors.Is(err, custody.ErrDenied):
		return r.Skip("a test pod would leave its secrets in the key store: allow service account %s/%s to delete secrets whose names start with %s-twin- (%v)",
			target.SystemNamespace, target.RunnerAccount, tw.target.CustodyPrefix, err)
	default:
		return r.ObservationError(err)
	}
}

// manifest builds the pod. Its name ends in ordinal 0, because only that ordinal initializes Vault.
func (tw *twin) manifest(template corev1.PodTemplateSpec, name, run string) *corev1.Pod {
	marks := maps.Clone(template.Labels)
	delete(marks, instanceLabel)
	marks[target.ManagedBy], marks[target.RunLabel] = target.ManagedByValue, run
	spec := template.Spec.DeepCopy()
	// The twin may share a node with a Vault pod, and must not preempt other pods.
	spec.Affinity, spec.TopologySpreadConstraints, spec.PriorityClassName = nil, nil, ""
	grace := int64(1)
	spec.TerminationGracePeriodSeconds = &grace
	for _, volume := range target.Unclaimed(*spec) {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: volume, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
	}
	for i := range spec.InitContainers { // includes native sidecars
		tw.makeStandalone(&spec.InitContainers[i])
	}
	for i := range spec.Containers {
		tw.makeStandalone(&spec.Containers[i])
	}
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name + "-0", Namespace: tw.target.Namespace, Labels: marks, Annotations: maps.Clone(template.Annotations)},
		Spec:       *spec,
	}
}

// makeStandalone configures a container for a single-server Vault.
func (tw *twin) makeStandalone(c *corev1.Container) {
	switch c.Name {
	case tw.target.Container:
		// The twin is empty, and the node may have no room for a second Vault of full size.
		for name, small := range map[corev1.ResourceName]string{corev1.ResourceCPU: "250m", corev1.ResourceMemory: "128Mi"} {
			if request := c.Resources.Requests[name]; request.Cmp(resource.MustParse(small)) > 0 {
				c.Resources.Requests[name] = resource.MustParse(small)
			}
		}
		// A single server does not need an address that peers can resolve.
		setEnv(c, "VAULT_API_ADDR", "https://127.0.0.1:8200")
		setEnv(c, "VAULT_CLUSTER_ADDR", "https://127.0.0.1:8201")
	case tw.target.SidecarContainer:
		c.Args = without(without(without(without(c.Args, "peers"), "fence"), "custody-prefix"), "snapshot-url")
		setEnv(c, "PEERS", "")
		setEnv(c, "SNAPSHOT_URL", "") // a restore would mistake the twin's snapshot for the real Vault's latest
		setEnv(c, "FENCE", "false")   // the twin must not change the labels of the real pods
		setEnv(c, "CUSTODY_PREFIX", tw.prefix)
	}
}

// setEnv sets an environment variable, replacing any existing definition.
func setEnv(c *corev1.Container, name, value string) {
	c.Env = slices.DeleteFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == name })
	c.Env = append(c.Env, corev1.EnvVar{Name: name, Value: value})
}

// without removes a flag from args, including its value if that is a separate argument.
func without(args []string, name string) []string {
	var kept []string
	for i := 0; i < len(args); i++ {
		flag, _, joined := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		if !strings.HasPrefix(args[i], "-") || flag != name {
			kept = append(kept, args[i])
			continue
		}
		if !joined && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
			i++
		}
	}
	return kept
}

// verifyUnselected returns an error if a Service or the StatefulSet would select the twin.
func (tw *twin) verifyUnselected(ctx context.Context) error {
	services, err := tw.target.Client.CoreV1().Services(tw.target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("listing the Services that could select the test pod: %w", err)
	}
	return noSelectorMatches(labels.Set(tw.pod.Labels), services.Items, tw.target.Selector)
}

// noSelectorMatches verifies that neither the StatefulSet's selector nor a Service's matches the twin's labels.
func noSelectorMatches(twin labels.Set, services []corev1.Service, own labels.Selector) error {
	if own.Matches(twin) {
		return fmt.Errorf("the test pod would match the StatefulSet, whose selector %s does not include %s", own, instanceLabel)
	}
	for _, s := range services {
		// Vault could set the active label later.
		selector := labels.Set(maps.Clone(s.Spec.Selector))
		delete(selector, target.ActiveLabel)
		if len(selector) > 0 && labels.SelectorFromSet(selector).Matches(twin) {
			return fmt.Errorf("the test pod would become an endpoint of Service %s, whose selector %s does not include %s", s.Name, selector, instanceLabel)
		}
	}
	return nil
}

// create creates the pod and then its ConfigMaps, which the pod owns so that they are garbage collected with it.
// The kubelet waits for the ConfigMaps.
func (tw *twin) create(ctx context.Context, configs []corev1.ConfigMap) error {
	core := tw.target.Client.CoreV1()
	made, err := tw.helpers().CreatePod(ctx, tw.pod)
	if err != nil {
		return err
	}
	for _, config := range configs {
		config.Labels = map[string]string{target.ManagedBy: target.ManagedByValue, target.RunLabel: tw.pod.Labels[target.RunLabel]}
		config.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: made.Name, UID: made.UID}}
		if _, err := core.ConfigMaps(tw.target.Namespace).Create(ctx, &config, metav1.CreateOptions{}); err != nil {
			return fmt.Errorf("creating ConfigMap %s/%s for the test pod: %w", tw.target.Namespace, config.Name, err)
		}
	}
	return nil
}

func (tw *twin) helpers() kube.Helpers {
	return kube.Helpers{Client: tw.target.Client, Namespace: tw.target.Namespace, Purpose: "test"}
}

// remove deletes the pod and waits until it is gone. It then deletes the twin's secrets from the key store, and any
// that an aborted run left behind.
func (tw *twin) remove(ctx context.Context) error {
	if err := tw.helpers().DeletePod(ctx, tw.pod.Name); err != nil {
		return err
	}
	if err := tw.helpers().WaitPodDeleted(ctx, tw.pod.Name, twinEnd); err != nil {
		return err
	}
	names, err := tw.target.CustodySecrets(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		// Keep only the secrets of this run's other twins, which are in use.
		ours, others := strings.HasPrefix(name, tw.prefix+"-"), strings.HasPrefix(name, tw.run)
		if !strings.HasPrefix(name, twins(tw.target)) || others && !ours {
			continue
		}
		if err := tw.erase.Delete(ctx, name); err != nil && !errors.Is(err, custody.ErrNotFound) {
			return fmt.Errorf("deleting a secret of the test pod: %w", err)
		}
	}
	return nil
}
