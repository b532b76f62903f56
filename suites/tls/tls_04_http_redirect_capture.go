package tls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

const (
	// captureNamespace is the prefix of the namespace's name, which ends with the run ID.
	captureNamespace = "vaultproof-capture-"
	// captureStart is how long the capture pods may take to start.
	captureStart = 60 * time.Second
	// captureDelay is how long a packet may take to appear in the counts.
	captureDelay = 20 * time.Second
	// captureDeadline is the deadline of a capture pod, in seconds, in case it is never deleted.
	captureDeadline = int64(240)

	// The names of the search patterns: the server name in a ClientHello, which is unencrypted, and the token.
	findHello, findToken = "hello", "token"
)

// captured is the output of "prober capture".
type captured struct {
	Interface string         `json:"interface"`
	Packets   int64          `json:"packets"`
	Found     map[string]int `json:"found"`
}

// capture runs a pod on the node of each Vault pod to capture packets on that pod's interface. The pods need the host
// network and CAP_NET_RAW, which no pod of the stack has, so they run in a temporary namespace.
type capture struct {
	target    *target.Target
	image     string // the prober image; empty if the prober is streamed
	namespace string
	pods      map[string]string // maps each Vault pod to its capture pod
}

// startCapture starts a packet capture for every Vault pod.
func startCapture(ctx context.Context, r *conformance.Case, routes []ingress.Route, token string) (*capture, error) {
	c := &capture{target: r.Target, image: r.ProberImage, namespace: captureNamespace + r.ID, pods: map[string]string{}}
	vaults, err := r.Target.Pods(ctx)
	if err != nil {
		return nil, err
	}
	helpers, err := r.HelperPods(ctx, c.namespace, "packet capture")
	if err != nil {
		return nil, err
	}
	namespace := &corev1.Namespace{Name: c.namespace, Labels: map[string]string{
		kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: r.ID, "pod-security.kubernetes.io/enforce": "privileged",
	}}
	namespace, err = r.Target.Client.CoreV1().Namespaces().Create(ctx, namespace, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("creating namespace %s for the packet capture: %w", c.namespace, err)
	}
	r.DeferCleanup(func(ctx context.Context) error { return c.remove(ctx, namespace, helpers.Helpers) })
	var pods []*corev1.Pod
	for i := range vaults {
		pod, err := createCapturePod(ctx, helpers, c.manifest(&vaults[i], routes, token))
		if err != nil {
			return nil, err
		}
		c.pods[vaults[i].Name], pods = pod.Name, append(pods, pod)
	}
	var deliveries errgroup.Group
	for _, pod := range pods {
		deliveries.Go(func() error { return helpers.Deliver(ctx, pod, captureStart) })
	}
	if err := deliveries.Wait(); err != nil {
		return c, fmt.Errorf("the packet capture did not start: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, captureStart)
	defer cancel()
	// A capture that exits explains why in its log, which await reports.
	started := func(pod *corev1.Pod) (bool, error) { return pod.Status.Phase != corev1.PodPending, nil }
	for _, pod := range c.pods {
		if _, err := helpers.WaitPod(ctx, pod, 0, started); err != nil {
			return c, fmt.Errorf("the packet capture did not start: %w", err)
		}
	}
	return c, c.await(ctx, captureStart, "the packet capture did not start", func(map[string]captured) error { return nil })
}

// errHostAccessRefused means that the cluster admits no pod that could capture packets, as on GKE Autopilot.
var errHostAccessRefused = errors.New("the cluster refuses pods on the host network")

// createCapturePod creates a pod. It returns errHostAccessRefused if the pod is refused both before and after a dry run
// admits it without its privileges. A missing permission or an exceeded quota also fails that dry run.
func createCapturePod(ctx context.Context, helpers probe.Pods, pod *corev1.Pod) (*corev1.Pod, error) {
	created, err := helpers.CreatePod(ctx, pod)
	if !kube.Refused(err) {
		return created, err
	}
	control := pod.DeepCopy()
	spec := &control.Spec
	spec.HostNetwork, spec.NodeName, spec.Tolerations, spec.SecurityContext.RunAsNonRoot = false, "", nil, new(true)
	spec.Containers[0].SecurityContext.RunAsUser, spec.Containers[0].SecurityContext.Capabilities.Add = nil, nil
	probe.PrepareStream(spec, helpers.Placement.Image)
	if _, refusal := kube.CreatePod(ctx, helpers.Client.CoreV1().Pods(helpers.Namespace), control, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}); refusal != nil {
		return nil, err
	}
	// The first refusal may have been transient, such as for the service account of the new namespace.
	created, err = helpers.CreatePod(ctx, pod)
	if kube.Refused(err) {
		return nil, fmt.Errorf("%w (%w)", errHostAccessRefused, err)
	}
	return created, err
}

// manifest builds the capture pod for one Vault pod.
func (c *capture) manifest(vault *corev1.Pod, routes []ingress.Route, token string) *corev1.Pod {
	security := kube.RestrictedContainer()
	// Run as root, because a non-root process gains a capability only through file capabilities.
	security.RunAsUser, security.Capabilities.Add = new(int64(0)), []corev1.Capability{"NET_RAW"}
	args := []string{"capture", "-ip", vault.Status.PodIP, "-find", findToken + "=" + token}
	for i, name := range namesFor(routes) {
		args = append(args, "-find", fmt.Sprintf("%s%d=%s", findHello, i, name))
	}
	return &corev1.Pod{
		Name: "at-" + vault.Name, Namespace: c.namespace, Labels: map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: strings.TrimPrefix(c.namespace, captureNamespace)},
		Spec: corev1.PodSpec{
			NodeName: vault.Spec.NodeName, HostNetwork: true, RestartPolicy: corev1.RestartPolicyNever,
			Tolerations:                  []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
			AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
			TerminationGracePeriodSeconds: new(int64(0)), ActiveDeadlineSeconds: new(captureDeadline),
			SecurityContext: &corev1.PodSecurityContext{SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}},
			Containers: []corev1.Container{{
				Name: "capture", Image: c.image, ImagePullPolicy: corev1.PullIfNotPresent, Args: args,
				Resources:       corev1.ResourceRequirements{Requests: kube.SmallRequests().Requests, Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("128Mi")}},
				SecurityContext: security,
			}},
		},
	}
}

// namesFor returns the distinct hostnames of the routes. TLS-03 reports routes without a hostname.
func namesFor(routes []ingress.Route) []string {
	var names []string
	for _, d := range routes {
		if name := d.Name(); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// verifyCapture verifies that the capture works: it sends a handshake through every entry point of every route, and
// waits until all of them are counted.
func (c *capture) verifyCapture(ctx context.Context, routes []ingress.Route) error {
	names := namesFor(routes)
	if len(names) == 0 {
		return errors.New("no ingress route specifies a host, so handshakes cannot be identified in the packet capture")
	}
	before, err := c.counts(ctx)
	if err != nil {
		return err
	}
	if err := sendControlTraffic(ctx, routes, c.target.Plaintext); err != nil {
		return err
	}
	return c.await(ctx, captureDelay, "the packet capture did not see the test traffic from the ingress", func(now map[string]captured) error {
		for i, name := range names {
			hello := fmt.Sprintf("%s%d", findHello, i)
			if seen, want := total(now, hello)-total(before, hello), controlHandshakes(routes, name); seen < want {
				return fmt.Errorf("sent %d handshakes for %s, but captured %d at the Vault pods", want, name, seen)
			}
		}
		return nil
	})
}

// controlHandshakes returns the number of handshakes that sendControlTraffic sends for a name.
func controlHandshakes(routes []ingress.Route, name string) int {
	n := 0
	for _, d := range routes {
		if d.Name() == name {
			n += len(d.Entries)
		}
	}
	return n
}

func total(seen map[string]captured, name string) int {
	n := 0
	for _, c := range seen {
		n += c.Found[name]
	}
	return n
}

// await polls the counts until satisfied accepts them.
func (c *capture) await(ctx context.Context, within time.Duration, failed string, satisfied func(map[string]captured) error) error {
	retry := kube.Retry{Interval: 500 * time.Millisecond, Timeout: within, Pending: "no capture results were read"}
	err := retry.Do(ctx, func(ctx context.Context) error {
		seen, err := c.counts(ctx)
		if err != nil {
			return err
		}
		return satisfied(seen)
	})
	if err != nil {
		return fmt.Errorf("%s within %s: %w", failed, within, err)
	}
	return nil
}

// counts returns the latest counts of every capture, by Vault pod.
func (c *capture) counts(ctx context.Context) (map[string]captured, error) {
	seen := map[string]captured{}
	for vault, pod := range c.pods {
		text, err := kube.ReadLog(ctx, c.target.Client, c.namespace, pod, &corev1.PodLogOptions{}, math.MaxInt64)
		if err != nil {
			return nil, fmt.Errorf("reading the packet capture for pod %s: %w", vault, err)
		}
		last, err := lastCaptured(text)
		if err != nil {
			return nil, fmt.Errorf("pod %s: %w", vault, err)
		}
		seen[vault] = last
	}
	return seen, nil
}

// lastCaptured returns the last counts in a log, ignoring other lines.
func lastCaptured(log string) (captured, error) {
	var last *captured
	for line := range strings.Lines(log) {
		var c captured
		if json.Unmarshal([]byte(line), &c) == nil && c.Found != nil {
			last = &c
		}
	}
	if last == nil {
		return captured{}, fmt.Errorf("the packet capture has printed no counters: %q", strings.TrimSpace(log))
	}
	return *last, nil
}

// remove deletes the namespace, including the capture pods. If the namespace must be kept, it deletes only the pods.
func (c *capture) remove(ctx context.Context, namespace *corev1.Namespace, helpers kube.Helpers) error {
	err := kube.DeleteNamespace(ctx, c.target.Client, namespace)
	if owned.IsKept(err) {
		for _, pod := range c.pods {
			err = errors.Join(err, helpers.DeletePod(ctx, pod))
		}
	}
	if err := owned.Warn(err); err != nil {
		return fmt.Errorf("deleting namespace %s: %w", c.namespace, err)
	}
	return nil
}
