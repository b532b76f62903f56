package isolation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// clientLabel and clientValue identify a client of the stack.
	clientLabel = "vaultproof.dev/client"
	clientValue = "vault"
	// scraperLabel and scraperValue identify a metrics scraper.
	scraperLabel = "vaultproof.dev/scraper"
	scraperValue = "true"
	// probePodLabel distinguishes the probe pods of a run.
	probePodLabel = "vaultproof.dev/guest"

	// probePodTimeout limits a probe pod's run, including its start. The node may have to pull its image.
	probePodTimeout = 4 * time.Minute
	// probeLogLimit is the number of bytes read from its log, which has a line for each endpoint.
	probeLogLimit = 1 << 20
)

// probePod is a test pod that tries to connect to endpoints.
type probePod struct {
	role      string // part of its name
	who       string // for messages
	namespace string
	labels    map[string]string
	// outbound gives the pod a policy that allows all egress, so that only the destination's policies can block it.
	outbound  bool
	endpoints []endpoint
}

// probeSet manages the probe pods of one check.
type probeSet struct {
	client    kubernetes.Interface
	config    *rest.Config
	placement kube.Placement
	cleanup   func(func(context.Context) error)
	check     string // the check's ID in lower case
	run       string
	image     string // the prober image; empty if the prober is streamed
	away      string // a namespace that is not Vault's
}

// elsewhere returns a namespace other than Vault's: the one for helper pods, or else one that exists in every cluster.
func elsewhere(vault, helpers string) string {
	switch {
	case helpers != "" && helpers != vault:
		return helpers
	case vault == metav1.NamespaceDefault:
		return metav1.NamespacePublic
	}
	return metav1.NamespaceDefault
}

func newProbeSet(ctx context.Context, r *conformance.Case) (*probeSet, error) {
	placement, err := r.Target.HelperPlacement(ctx)
	return &probeSet{
		client: r.Target.Client, config: r.Target.Config, placement: placement, cleanup: r.DeferCleanup,
		check: strings.ToLower(r.Check.ID), run: r.ID, image: r.ProberImage, away: elsewhere(r.Target.Namespace, placement.Namespace),
	}, err
}

// requireProbePermissions skips the check if the user is not allowed to run probe pods.
func requireProbePermissions(ctx context.Context, r *conformance.Case) error {
	ns := r.Target.Namespace
	away := elsewhere(ns, r.Target.HelperNamespace())
	needed := []target.Permission{
		{Verb: "create", Resource: "pods", Namespace: away},
		{Verb: "delete", Resource: "pods", Namespace: away},
		{Verb: "get", Resource: "pods", Subresource: "log", Namespace: away},
		{Verb: "create", Resource: "pods", Namespace: ns},
		{Verb: "delete", Resource: "pods", Namespace: ns},
		{Verb: "get", Resource: "pods", Subresource: "log", Namespace: ns},
		{Verb: "create", Group: networkingv1.GroupName, Resource: "networkpolicies", Namespace: ns},
		{Verb: "list", Group: networkingv1.GroupName, Resource: "networkpolicies", Namespace: ns},
		{Verb: "list", Group: "policy", Resource: "poddisruptionbudgets", Namespace: ns},
	}
	if r.ProberImage == "" { // every run has this permission in Vault's namespace
		needed = append(needed, target.Permission{Verb: "create", Resource: "pods", Subresource: "exec", Namespace: away})
	}
	missing, err := r.Target.Missing(ctx, needed)
	if err != nil {
		return r.ObservationError(err)
	}
	if len(missing) == 0 {
		return nil
	}
	var words []string
	for _, p := range missing {
		words = append(words, p.String())
	}
	return r.Skip("network access is tested from temporary pods, but the kubeconfig user lacks these permissions: %s", strings.Join(words, "; "))
}

// host starts a pod in another namespace that accepts connections, and returns its IP address.
func (p *probeSet) host(ctx context.Context, ports []int32) (string, error) {
	var listen []string
	for _, port := range ports {
		listen = append(listen, strconv.Itoa(int(port)))
	}
	pod := p.manifest(probePod{role: "host", namespace: p.away}, "serve", "-tcp", strings.Join(listen, ","))
	p.deleteAfterCheck(pod)
	pod, err := p.helpers(pod.Namespace).CreatePod(ctx, pod)
	if err != nil {
		return "", err
	}
	seen, err := p.await(ctx, pod, func(now *corev1.Pod) bool { return now.Status.Phase == corev1.PodRunning && now.Status.PodIP != "" })
	if err != nil {
		return "", err
	}
	return seen.Status.PodIP, nil
}

// visit runs all probe pods concurrently and returns their results.
func (p *probeSet) visit(ctx context.Context, probePods []probePod) ([]found, error) {
	each := make([][]found, len(probePods))
	group, ctx := errgroup.WithContext(ctx)
	for i, g := range probePods {
		again := g
		again.role += "-2"
		first, second := p.manifest(g, g.args()...), p.manifest(again, g.args()...)
		p.deleteAfterCheck(first)
		p.deleteAfterCheck(second)
		group.Go(func() (err error) {
			each[i], err = p.one(ctx, g, first)
			if err != nil || !slices.ContainsFunc(each[i], controlTimedOut) {
				return err
			}
			// On an overloaded cluster, the network plugin can learn about a new pod only after that pod gave up.
			repeated, err := p.one(ctx, again, second)
			switch {
			case err == nil:
				each[i] = keepIntrusions(each[i], repeated)
			case slices.ContainsFunc(each[i], intruded):
				return nil // the first attempt already proves a failure
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return slices.Concat(each...), nil
}

// controlTimedOut reports whether a connection that must be allowed was dropped.
func controlTimedOut(f found) bool {
	return f.want == open && !f.optional && !f.Open && strings.Contains(f.Error, "timeout")
}

// intruded reports whether a connection that must be blocked succeeded.
func intruded(f found) bool { return f.want == expectBlocked && f.Open }

// keepIntrusions returns the results of a repeated probe. A connection that must be blocked counts if it succeeded
// in either attempt.
func keepIntrusions(first, repeated []found) []found {
	for i, f := range first {
		if intruded(f) {
			repeated[i] = f
		}
	}
	return repeated
}

// args returns the prober's command line.
func (g probePod) args() []string {
	args := []string{"matrix"}
	for _, d := range g.endpoints {
		args = append(args, d.expectation()+"="+d.address)
	}
	return args
}

func (p *probeSet) one(ctx context.Context, g probePod, pod *corev1.Pod) ([]found, error) {
	made, err := p.helpers(pod.Namespace).CreatePod(ctx, pod)
	if err != nil {
		return nil, err
	}
	if g.outbound {
		if err := p.allowEgress(ctx, g.role, made); err != nil {
			return nil, err
		}
	}
	over, err := p.await(ctx, made, kube.PodEnded)
	if err != nil {
		return nil, err
	}
	var reports []report
	err = p.helpers(pod.Namespace).ParseLog(ctx, pod.Name, probeLogLimit, func(log string) (err error) {
		reports, err = probe.ParseConnections(log)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("pod %s/%s (image %s): %w", over.Namespace, over.Name, made.Spec.Containers[0].Image, err)
	}
	all, err := match(g.endpoints, reports)
	if err != nil {
		return nil, fmt.Errorf("pod %s/%s: %w", over.Namespace, over.Name, err)
	}
	for i := range all {
		all[i].probePod, all[i].on = g.who, over.Status.HostIP
	}
	return all, nil
}

func (p *probeSet) helpers(namespace string) probe.Pods {
	return probe.Pods{Client: p.client, Namespace: namespace, Purpose: "test", Placement: p.placement, Config: p.config}
}

// deleteAfterCheck schedules the deletion of a probe pod for the end of the check.
func (p *probeSet) deleteAfterCheck(pod *corev1.Pod) {
	p.cleanup(p.helpers(pod.Namespace).PodCleanup(pod.Name))
}

// await delivers the prober to a probe pod, and waits until done is true for the pod. It fails early if the pod
// terminates or its image cannot be pulled.
func (p *probeSet) await(ctx context.Context, pod *corev1.Pod, done func(*corev1.Pod) bool) (*corev1.Pod, error) {
	if err := p.helpers(pod.Namespace).Deliver(ctx, pod, probePodTimeout); err != nil {
		return nil, err
	}
	return p.helpers(pod.Namespace).WaitPod(ctx, pod.Name, probePodTimeout, func(pod *corev1.Pod) (bool, error) {
		if len(p.placement.PullSecrets) > 0 { // the next pull may succeed, because WaitPod copies them
			return done(pod), nil
		}
		return done(pod), target.Unpullable(pod)
	})
}

// Service meshes inject a proxy that accepts every outbound connection. These labels and annotations opt a probe pod
// out of injection by Istio, Linkerd, Kuma and Consul.
var (
	meshLabels = map[string]string{
		"sidecar.istio.io/inject": "false", "istio.io/dataplane-mode": "none", "kuma.io/sidecar-injection": "disabled",
	}
	meshAnnotations = map[string]string{
		"sidecar.istio.io/inject": "false", "linkerd.io/inject": "disabled", "kuma.io/sidecar-injection": "disabled",
		"consul.hashicorp.com/connect-inject": "false",
	}
)

// manifest builds a probe pod outside any service mesh.
func (p *probeSet) manifest(g probePod, args ...string) *corev1.Pod {
	marks := labels.Merge(labels.Merge(g.labels, meshLabels), p.marks(g.role))
	spec := unreadyPodSpec("prober", p.image, args...)
	spec.Containers[0].Resources = kube.SmallRequests()
	return &corev1.Pod{
		Namespace: g.namespace, Name: "vaultproof-" + p.check + "-" + g.role + "-" + p.run, Labels: marks, Annotations: maps.Clone(meshAnnotations),
		Spec: spec,
	}
}

// unreadyPodSpec returns an unprivileged pod that never becomes Ready. Its UID comes from the image, or from
// OpenShift's range for the namespace.
func unreadyPodSpec(container, image string, args ...string) corev1.PodSpec {
	return corev1.PodSpec{
		RestartPolicy:                corev1.RestartPolicyNever,
		AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), TerminationGracePeriodSeconds: new(int64),
		SecurityContext: kube.RestrictedPod(nil),
		ReadinessGates:  []corev1.PodReadinessGate{{ConditionType: "vaultproof.dev/never"}},
		Containers: []corev1.Container{{
			Name: container, Image: image, ImagePullPolicy: corev1.PullIfNotPresent, Args: args,
			SecurityContext: kube.RestrictedContainer(),
		}},
	}
}

// marks returns labels that identify exactly one probe pod of this run.
func (p *probeSet) marks(role string) map[string]string {
	return map[string]string{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: p.run, probePodLabel: p.check + "-" + role}
}

// allowEgress allows all egress from a probe pod. The policy selects only this pod and is garbage collected with it.
func (p *probeSet) allowEgress(ctx context.Context, role string, pod *corev1.Pod) error {
	policy := &networkingv1.NetworkPolicy{
		Namespace: pod.Namespace, Name: pod.Name, Labels: p.marks(role),
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID}},
		Spec: networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: p.marks(role)},
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress},
			Egress:      []networkingv1.NetworkPolicyEgressRule{{}},
		},
	}
	if _, err := p.client.NetworkingV1().NetworkPolicies(pod.Namespace).Create(ctx, policy, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("creating NetworkPolicy %s/%s for a test pod: %w", policy.Namespace, policy.Name, err)
	}
	return nil
}
