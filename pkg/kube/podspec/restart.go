package podspec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// ChangeKind classifies a [PendingChange].
type ChangeKind uint8

const (
	// OtherImage means that a replaced pod, or the next active pod, would run another Vault image.
	OtherImage ChangeKind = iota + 1
	// FloatingTag means that the tag does not determine the image, so a restart may run another one.
	FloatingTag
	// OtherSealOrStorage means that the pod template selects another seal, storage or volume.
	OtherSealOrStorage
)

// PendingChange is the error for a restart that would also apply a change that cannot be rolled back.
type PendingChange struct {
	Kind ChangeKind
	// What describes the change.
	What string
}

// Fix returns what the operator must do before Vault can be restarted.
func (c *PendingChange) Fix() string {
	switch c.Kind {
	case OtherImage:
		return "take a snapshot and finish the upgrade, for example with `vaultproof upgrade run`, or revert the image"
	case FloatingTag:
		return "pin the image to the digest that Vault runs"
	}
	return "finish that change as a planned migration, or revert the pod template"
}

func (c *PendingChange) Error() string { return c.What + ": " + c.Fix() }

func pending(kind ChangeKind, format string, args ...any) error {
	return &PendingChange{Kind: kind, What: fmt.Sprintf(format, args...)}
}

// CheckReplacement verifies that deleting or evicting pods only restarts Vault. It returns a [PendingChange] if it does
// more, [ErrWaitsForStandby] if a pod might not be recreated, and another error if that cannot be determined. It ignores
// pods without the container. If container is empty, it checks the one named after the product, or else all of them.
func CheckReplacement(ctx context.Context, client kubernetes.Interface, container string, pods ...corev1.Pod) error {
	return checkRestarts(ctx, client, container, pods, func(r restart, ctx context.Context) error {
		return cmp.Or(r.checkReplacement(ctx), r.checkOrder())
	})
}

// CheckContainerRestart is like [CheckReplacement] for a restart of Vault's container, which keeps the pod's spec.
func CheckContainerRestart(ctx context.Context, client kubernetes.Interface, container string, pod corev1.Pod) error {
	err := checkRestarts(ctx, client, container, []corev1.Pod{pod}, restart.checkContainer)
	if errors.Is(err, errUnknownController) {
		return restart{pod: &pod, container: container}.checkContainer(ctx)
	}
	return err
}

// restart is the restart of one Vault container.
type restart struct {
	pod       *corev1.Pod
	container string
	// controller is nil if no template can change the pod.
	controller *controller
	siblings   []corev1.Pod
}

// checkRestarts returns the first change of the image, or else the first other error.
func checkRestarts(
	ctx context.Context, client kubernetes.Interface, container string, pods []corev1.Pod, check func(restart, context.Context) error,
) (first error) {
	workloads := map[string]restart{}
	for i := range pods {
		pod := &pods[i]
		for _, name := range vaultContainers(pod, container) {
			r, known := workloads[workloadOf(pod)]
			if !known {
				var err error
				r, err = readWorkload(ctx, client, pod)
				if err != nil {
					return cmp.Or(first, undetermined(pod, err))
				}
				workloads[workloadOf(pod)] = r
			}
			r.pod, r.container = pod, name
			err := check(r, ctx)
			change, isChange := errors.AsType[*PendingChange](err)
			if isChange && change.Kind == OtherImage {
				return err
			}
			first = cmp.Or(first, err)
		}
	}
	return first
}

func readWorkload(ctx context.Context, client kubernetes.Interface, pod *corev1.Pod) (r restart, err error) {
	r.controller, err = readController(ctx, client, pod)
	if r.controller != nil {
		r.siblings, err = r.controller.siblings(ctx, pod)
	}
	return r, err
}

func undetermined(pod *corev1.Pod, err error) error {
	return fmt.Errorf("cannot verify that pod %s would restart with the same Vault image: %w", pod.Name, err)
}

func vaultContainers(pod *corev1.Pod, container string) []string {
	var names []string
	for _, c := range pod.Spec.Containers {
		if c.Name == container || container == "" && (c.Name == "vault" || c.Name == "openbao") {
			return []string{c.Name}
		}
		if container == "" {
			names = append(names, c.Name)
		}
	}
	return names
}

func (r restart) checkContainer(context.Context) error {
	return cmp.Or(r.checkSiblings(), r.checkPull(kube.Container(r.pod.Spec, r.container), false))
}

func (r restart) checkReplacement(ctx context.Context) error {
	if r.controller == nil {
		return nil
	}
	template, current, err := r.controller.nextTemplate(ctx, r.pod)
	if err != nil {
		return cmp.Or(r.checkSiblings(), undetermined(r.pod, err))
	}
	if template == nil {
		return cmp.Or(r.checkSiblings(), r.checkPull(kube.Container(r.pod.Spec, r.container), true))
	}
	next := r.controller.replacement(r.pod, template)
	vault, err := r.checkImage(ctx, next, current)
	err = cmp.Or(err, r.checkSiblings(), r.checkPull(vault, true))
	if err != nil || current {
		return err
	}
	return cmp.Or(r.checkVariables(next), r.checkVolumes(next))
}

func (r restart) checkOrder() error {
	if r.controller == nil || r.controller.set == nil {
		return nil
	}
	return CheckOrderedStart(r.controller.set, r.container)
}

// checkSiblings reports pods with different images, because a restart can make any of them the active pod.
func (r restart) checkSiblings() error {
	own := runningImage(r.pod, r.container)
	for i, sibling := range r.siblings {
		other := runningImage(&r.siblings[i], r.container)
		if other.text == "" || !own.runsOtherThan(other) {
			continue
		}
		if own.text == other.text {
			return pending(FloatingTag, "image %s is %s in pod %s and %s in pod %s, so a restart or a failover can change Vault's version",
				own.text, own.runningDigest(), r.pod.Name, other.runningDigest(), sibling.Name)
		}
		return pending(OtherImage, "pod %s runs image %s and pod %s runs %s, so a failover can upgrade or downgrade Vault",
			r.pod.Name, own.text, sibling.Name, other.text)
	}
	return nil
}

// checkImage compares the running image with that of the replacement, and returns the latter's container. The pod can
// differ from its template although nothing is pending, because admission can rewrite the registry or add a digest.
func (r restart) checkImage(ctx context.Context, next *corev1.Pod, current bool) (corev1.Container, error) {
	vault := kube.Container(next.Spec, r.container)
	running, wanted := runningImage(r.pod, r.container), parseImage(vault.Image)
	if running.matches(wanted) {
		return vault, nil
	}
	changed := func(to string) error {
		return pending(OtherImage, "pod %s runs image %s, but %s would replace it with %s, and Vault does not support downgrades",
			r.pod.Name, running.text, r.controller.name, to)
	}
	if vault.Name == "" {
		return vault, changed("a pod without container " + r.container)
	}
	if !current {
		original := r.controller.originalImage(ctx, r.pod, r.container)
		current = original == vault.Image
		if !current && original != "" && running.contradicts(wanted) {
			return vault, changed(wanted.text)
		}
	}
	if current && running.sameExceptName(wanted) {
		return vault, nil
	}

	dryRun := metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
	admitted, err := r.controller.client.CoreV1().Pods(next.Namespace).Create(ctx, next, dryRun)
	if err == nil {
		vault = kube.Container(admitted.Spec, r.container)
		wanted = parseImage(vault.Image)
	}
	switch conflict := running.contradicts(wanted); {
	case running.matches(wanted):
		return vault, nil
	case current && !conflict && wanted.digest == "": // admission may treat the controller's request differently
		return vault, nil
	case err == nil, conflict && !current:
		return vault, changed(wanted.text)
	}
	return vault, undetermined(r.pod, fmt.Errorf("it runs %s, its template has %s, and the dry run of a new pod failed: %w",
		running.text, wanted.text, err))
}

// checkPull reports a floating tag that the kubelet may pull again. A new pod can get a node without the image.
func (r restart) checkPull(next corev1.Container, newPod bool) error {
	policy := next.ImagePullPolicy
	pulls := policy == corev1.PullAlways || newPod && policy != corev1.PullNever && runningImage(r.pod, r.container).pulled()
	if !pulls || !parseImage(next.Image).floats() {
		return nil
	}
	return pending(FloatingTag, "image %s has a floating tag, so a restart of pod %s can pull another version of Vault",
		next.Image, r.pod.Name)
}

// selectsSealOrStorage matches the variables that select the seal, its key, or the Raft data. None is a credential. The
// key of awskms is not included, because Vault supports changing it.
var selectsSealOrStorage = regexp.MustCompile(`^(VAULT|BAO)_(SEAL_TYPE|RAFT_PATH|RAFT_NODE_ID|` +
	`TRANSIT_SEAL_(KEY_NAME|MOUNT_PATH)|GCPCKMS_SEAL_(KEY_RING|CRYPTO_KEY)|AZUREKEYVAULT_(VAULT|KEY)_NAME)$`)

// checkVariables reports what the two specs prove. The effect of a variable that is added or removed depends on Vault's
// configuration, which check OPS-18 evaluates.
func (r restart) checkVariables(next *corev1.Pod) error {
	running, vault := kube.Container(r.pod.Spec, r.container), kube.Container(next.Spec, r.container)
	for _, v := range vault.Env {
		if !selectsSealOrStorage.MatchString(v.Name) {
			continue
		}
		before, after := LiteralVariable(running, v.Name), LiteralVariable(vault, v.Name)
		if before != after && before != "" && after != "" && Literal(before) && Literal(after) {
			return pending(OtherSealOrStorage, "pod %s runs with %s=%q, but %s would replace it with one that has %q",
				r.pod.Name, v.Name, before, r.controller.name, after)
		}
	}
	return nil
}

// checkVolumes reports a directory that moves from a PVC to another volume, and a replacement without any PVC.
func (r restart) checkVolumes(next *corev1.Pod) error {
	vault := kube.Container(next.Spec, r.container)
	hasClaim := slices.ContainsFunc(vault.VolumeMounts, func(m corev1.VolumeMount) bool { return claimOf(next, m) != "" })
	for _, before := range kube.Container(r.pod.Spec, r.container).VolumeMounts {
		claim := claimOf(r.pod, before)
		moved := slices.ContainsFunc(vault.VolumeMounts, func(after corev1.VolumeMount) bool {
			return after.MountPath == before.MountPath && (claimOf(next, after) != claim || after.SubPath != before.SubPath)
		})
		if claim != "" && (moved || !hasClaim) {
			return pending(OtherSealOrStorage, "pod %s has %s on PVC %s, but %s would replace it with one that lacks those files",
				r.pod.Name, before.MountPath, claim, r.controller.name)
		}
	}
	return nil
}

// claimOf returns the name of a mount's PVC, or "".
func claimOf(pod *corev1.Pod, mount corev1.VolumeMount) string {
	return cmp.Or(VolumeNamed(pod.Spec, mount.Name).PersistentVolumeClaim, &corev1.PersistentVolumeClaimVolumeSource{}).ClaimName
}
