package probe

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// container is the name of the prober's container. A service mesh adds others.
	container = "prober"

	labelName = "app.kubernetes.io/name"
	labelRun  = "vaultproof.dev/run"
	// labelClient is the label that the stack's NetworkPolicies admit to Vault's API.
	labelClient = "vaultproof.dev/client"

	// podDeadline terminates a prober whose suite died without cleaning up. No run lasts longer.
	podDeadline = 13 * time.Hour

	scheduleTimeout = 6 * time.Minute // until a prober pod is scheduled; the cluster may have to add a node
	podStartTimeout = 2 * time.Minute // until the scheduled pod is running
)

func helpers(client kubernetes.Interface, namespace string) kube.Helpers {
	return kube.Helpers{Client: client, Namespace: namespace, Purpose: "prober"}
}

// pods returns the means to start the probers that the options describe.
func (o Options) pods(client kubernetes.Interface) Pods {
	pods := Pods{Helpers: helpers(client, o.Namespace), Config: o.cluster}
	pods.Placement = o.Placement
	return pods
}

// runPod creates the namespace and a pod in it, and waits until the pod is running. On error it deletes the pod.
func runPod(ctx context.Context, client kubernetes.Interface, opts Options) (string, error) {
	if err := opts.Placement.EnsureNamespace(ctx, client, opts.Namespace); err != nil {
		return "", err
	}
	return startPod(ctx, client, opts, podManifest(opts))
}

// startPod is runPod for any manifest, in a namespace that exists.
func startPod(ctx context.Context, client kubernetes.Interface, opts Options, pod *corev1.Pod) (_ string, err error) {
	// On a services node, a fault on a Vault node does not also hit the prober.
	pod.Spec.NodeSelector, err = opts.Placement.ServicesNode(ctx, client)
	if err != nil {
		return "", err
	}
	pod, err = opts.pods(client).CreatePod(ctx, pod)
	if err != nil {
		return "", err
	}
	if err := awaitRunning(ctx, opts.pods(client), pod.Name); err != nil {
		return "", errors.Join(err, deletePod(ctx, client, opts.Namespace, pod.Name))
	}
	return pod.Name, nil
}

// PodLabels returns the labels of the prober's pod.
func (o Options) PodLabels() map[string]string {
	return labels.Merge(o.Labels, labels.Set{
		kube.ManagedByLabel: kube.ManagedBy, labelName: container, labelRun: o.RunID, labelClient: "vault",
	})
}

func podManifest(opts Options) *corev1.Pod {
	args := opts.args
	if args == nil {
		args = []string{"run"}
	}
	return &corev1.Pod{
		GenerateName: "prober-", Namespace: opts.Namespace,
		Labels:      opts.PodLabels(),
		Annotations: labels.Merge(opts.Annotations, kube.MustStay()),
		Spec: corev1.PodSpec{
			// A prober keeps its records in memory and would lose them in a restart.
			RestartPolicy:                 corev1.RestartPolicyNever,
			ActiveDeadlineSeconds:         new(int64(podDeadline / time.Second)),
			TerminationGracePeriodSeconds: new(int64(1)),
			AutomountServiceAccountToken:  new(false),
			EnableServiceLinks:            new(false),
			Affinity:                      awayFrom(opts.Avoid),
			// The pod runs as the image's user, or as a UID from the range that OpenShift assigns to the namespace.
			SecurityContext: kube.RestrictedPod(nil),
			Containers: []corev1.Container{{
				Name: container, Image: opts.Image, ImagePullPolicy: corev1.PullIfNotPresent,
				// Only the subcommand is set, so the name of the image's entry point does not matter.
				Args: args,
				Env:  []corev1.EnvVar{{Name: "GOMAXPROCS", Value: strconv.Itoa(processors(opts.Rate))}},
				Resources: corev1.ResourceRequirements{
					// More than the prober uses, because waiting for CPU would be measured as Vault latency.
					Requests: corev1.ResourceList{
						corev1.ResourceCPU: resource.MustParse("250m"), corev1.ResourceMemory: resource.MustParse("64Mi"),
					},
					Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")},
				},
				SecurityContext: kube.RestrictedContainer(),
			}},
		},
	}
}

// processors returns the prober's GOMAXPROCS for a rate. One CPU is enough for thousands of operations per second.
// With more CPUs than needed, each response wakes a thread on another CPU, which is a quarter of an operation's cost.
func processors(rate float64) int { return 1 + int(max(rate, 0))/2000 }

// awayFrom returns an affinity that prefers all other nodes to the named ones.
func awayFrom(nodes []string) *corev1.Affinity {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(name string) bool { return name == "" }) // unscheduled pods have no node name
	if len(nodes) == 0 {
		return nil
	}
	return &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.PreferredSchedulingTerm{{Weight: 100, Preference: kube.OtherNodes(nodes)}},
	}}
}

// awaitRunning waits until the container is running and has the prober, and fails early if it never will.
func awaitRunning(ctx context.Context, probers Pods, name string) error {
	pod, err := probers.WaitPod(ctx, name, scheduleTimeout, func(pod *corev1.Pod) (bool, error) {
		if pod.Spec.NodeName != "" {
			return true, nil
		}
		return proberRunning(pod)
	})
	if err == nil {
		err = probers.Deliver(ctx, pod, podStartTimeout)
	}
	if err == nil {
		_, err = probers.WaitPod(ctx, name, podStartTimeout, proberRunning)
	}
	return err
}

// proberRunning reports whether the prober can send requests. It returns an error if the prober has exited.
func proberRunning(pod *corev1.Pod) (bool, error) {
	running, proxyReady := false, true
	for _, c := range pod.Status.ContainerStatuses {
		switch {
		case len(pod.Status.ContainerStatuses) > 1 && c.Name != container: // the proxy of a service mesh
			proxyReady = proxyReady && c.Ready
		case c.State.Terminated != nil:
			return false, errors.New(kube.DescribePod(pod))
		default:
			running = c.State.Running != nil
		}
	}
	return running && proxyReady, nil
}

// deletePod deletes the pod even if ctx has been canceled, so that an interrupted run leaves nothing behind.
func deletePod(ctx context.Context, client kubernetes.Interface, namespace, name string) error {
	return helpers(client, namespace).DeletePod(ctx, name)
}

// NoImage, as the prober's image, streams the prober into Vault's image even if the nodes have [DefaultImage].
const NoImage = "none"

// ChooseImage returns the prober image for a cluster, given the one that the user specified, if any. An empty result
// means that the prober is streamed into Vault's image. [DefaultImage] is in no registry of ours, so it is chosen only
// if it was loaded into the nodes.
func ChooseImage(specified string, nodes []corev1.Node) string {
	switch {
	case specified == NoImage:
		return ""
	case specified == "" && kube.Preloaded(nodes, DefaultImage):
		return DefaultImage
	}
	return specified
}
