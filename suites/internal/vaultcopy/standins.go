package vaultcopy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/probe/tokenreview"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/isolation"
)

const (
	// roleStandIn is a pod that replaces a system that the copies cannot reach.
	roleStandIn = "stand-in"
	// standInTimeout is the time allowed for a stand-in to start. The rehearsal then continues without it. A wait for a
	// new node or for the image does not count, and provisioningTimeout limits the total.
	standInTimeout, provisioningTimeout = 45 * time.Second, 5 * time.Minute
	// postgresImage is the image that `vaultproof images` mirrors, and postgresUser is its user and group.
	postgresImage = "docker.io/library/postgres:15-bookworm"
	postgresUser  = int64(999)
)

var standInPods = metav1.LabelSelector{MatchLabels: map[string]string{roleLabel: roleStandIn}}

// standIns has the settings and the state of the stand-ins. Both copies use the same ones.
type standIns struct {
	registry, proberImage string
	started               map[behavior.StandIn]startedStandIn
}

type startedStandIn struct {
	endpoint behavior.Endpoint
	err      error
}

// reachStandIn implements behavior.StandIns for a pod of the copy.
func (c *copies) reachStandIn(ctx context.Context, pod string, kind behavior.StandIn) (behavior.Endpoint, error) {
	endpoint, err := c.ensureStandIn(ctx, kind)
	if err == nil {
		pods := c.namespacePods()
		pods.NetworkTimeout = controlTimeout
		at := slices.IndexFunc(c.pods, func(p corev1.Pod) bool { return p.Name == pod })
		err = pods.Connects(ctx, &c.pods[at], net.JoinHostPort(endpoint.Host, endpoint.Port), true)
	}
	if err != nil {
		return endpoint, errors.New(errortext.Why(err))
	}
	return endpoint, nil
}

// bypassProxy lets a copy whose HTTP requests go to the seal's proxy reach the TokenReview stand-in. The variable
// needs its address, so the stand-in starts before the copy.
func (p *copyNamespace) bypassProxy(ctx context.Context, vault *corev1.Container) {
	endpoint, err := p.ensureStandIn(ctx, behavior.TokenReview)
	if err == nil { // the result has the error if a role needs the stand-in
		testpod.SetEnv(vault, corev1.EnvVar{Name: "NO_PROXY", Value: net.JoinHostPort(endpoint.Host, endpoint.Port)})
	}
}

// ensureStandIn makes only one attempt to start each stand-in.
func (p *copyNamespace) ensureStandIn(ctx context.Context, kind behavior.StandIn) (behavior.Endpoint, error) {
	s, tried := p.standIns.started[kind]
	if tried {
		return s.endpoint, s.err
	}
	slog.Info("starting a stand-in for the copies", "kind", kind)
	job := strings.ToLower(string(kind))
	s.endpoint, s.err = p.startStandIn(ctx, job, kind)
	if s.err != nil {
		slog.Warn("continuing without a stand-in", "kind", kind, "why", errortext.Why(s.err))
		_ = p.deleteJob(ctx, job) // otherwise it is deleted with the namespace
	}
	if p.standIns.started == nil {
		p.standIns.started = map[behavior.StandIn]startedStandIn{}
	}
	p.standIns.started[kind] = s
	return s.endpoint, s.err
}

func (p *copyNamespace) startStandIn(ctx context.Context, job string, kind behavior.StandIn) (endpoint behavior.Endpoint, err error) {
	ctx, cancel := context.WithTimeout(ctx, provisioningTimeout)
	defer cancel()
	var spec corev1.PodSpec
	if kind == behavior.PostgreSQL {
		endpoint.Port, endpoint.Password = "5432", rand.Text()
		spec = p.postgresSpec(endpoint.Password)
	} else {
		endpoint.Port, spec = strconv.Itoa(tokenreview.Port), p.tokenReviewSpec(ctx)
	}
	if err := p.isolateStandIns(ctx, job); err != nil {
		return endpoint, fmt.Errorf("creating its NetworkPolicy: %w", err)
	}
	if err := p.run(ctx, roleStandIn, job, 1, spec); err != nil {
		return endpoint, err
	}
	var pod *corev1.Pod
	helpers := p.namespacePods().Helpers()
	starting, abandon := context.WithCancelCause(ctx)
	defer abandon(nil)
	timer := time.AfterFunc(standInTimeout, func() { abandon(fmt.Errorf("no progress for %s", standInTimeout)) })
	defer timer.Stop()
	err = helpers.WaitJob(starting, job, 0, func(ctx context.Context, pods []corev1.Pod) (bool, error) {
		if len(pods) == 0 {
			return false, nil
		}
		pod = &pods[0]
		if p.beingProvisioned(ctx, pod) {
			timer.Reset(standInTimeout)
		}
		return standInReady(pod)
	})
	if err != nil {
		return endpoint, err
	}
	endpoint.Host = pod.Status.PodIP
	return endpoint, probe.Pods{Helpers: helpers, Config: p.t.Config}.Deliver(ctx, pod, standInTimeout)
}

// beingProvisioned reports whether a pod is waiting for its image, or for a node that an autoscaler is adding.
func (p *copyNamespace) beingProvisioned(ctx context.Context, pod *corev1.Pod) bool {
	if pod.Spec.NodeName != "" {
		return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
			return c.State.Waiting != nil && c.State.Waiting.Reason == "ContainerCreating"
		})
	}
	events, err := p.t.Client.CoreV1().Events(p.name).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.name=" + pod.Name})
	return err == nil && slices.ContainsFunc(events.Items, func(e corev1.Event) bool {
		return e.Reason == "TriggeredScaleUp" || e.Reason == "Nominated" // by the cluster autoscaler, and by Karpenter
	})
}

// standInReady returns an error at the first failure, without waiting for the retries of Kubernetes.
func standInReady(pod *corev1.Pod) (bool, error) {
	if pod.Status.Phase == corev1.PodFailed || isolation.Ended(pod) {
		return false, errors.New(kube.DescribePod(pod))
	}
	if len(pod.Status.ContainerStatuses) == 0 {
		return false, nil
	}
	c := pod.Status.ContainerStatuses[0]
	if kube.PullFailed(c) || c.State.Waiting != nil && c.State.Waiting.Reason == "ErrImagePull" {
		return false, fmt.Errorf("%w %s: copy it to the registry of --registry", isolation.ErrNoImage, c.Image)
	}
	return c.Ready && pod.Status.PodIP != "", nil
}

// isolateStandIns admits only the copies, and allows no egress, so that a stand-in is no route out of the isolation.
func (p *copyNamespace) isolateStandIns(ctx context.Context, name string) error {
	return p.createPolicy(ctx, name, networkingv1.NetworkPolicySpec{
		PodSelector: standInPods,
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress},
		Ingress:     []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{{PodSelector: &copyPods}}}},
	})
}

func (p *copyNamespace) postgresSpec(password string) corev1.PodSpec {
	const data = "/var/lib/postgresql/data"
	spec := isolation.Small(kube.InRegistry(p.standIns.registry, postgresImage), p.pull)
	security := spec.SecurityContext
	security.RunAsUser, security.RunAsGroup, security.FSGroup = new(postgresUser), new(postgresUser), new(postgresUser)
	spec.Volumes = []corev1.Volume{testpod.EmptyDir("data"), testpod.EmptyDir("run")}
	c := &spec.Containers[0]
	c.Name, c.Args = "postgres", []string{"postgres", "-c", "listen_addresses=*", "-c", "fsync=off", "-c", "max_connections=300"}
	c.Env = []corev1.EnvVar{{Name: "POSTGRES_PASSWORD", Value: password}, {Name: "PGDATA", Value: data + "/main"}}
	c.VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: data}, {Name: "run", MountPath: "/var/run/postgresql"}}
	c.StartupProbe = &corev1.Probe{
		Exec:          &corev1.ExecAction{Command: []string{"pg_isready", "-q", "-h", "127.0.0.1", "-U", "postgres"}},
		PeriodSeconds: 1, TimeoutSeconds: 5, FailureThreshold: int32(standInTimeout / time.Second),
	}
	return spec
}

func (p *copyNamespace) tokenReviewSpec(ctx context.Context) corev1.PodSpec {
	nodes, err := p.t.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		nodes = &corev1.NodeList{} // the prober is then streamed
	}
	image := probe.ChooseImage(p.standIns.proberImage, nodes.Items)
	spec := isolation.Small(image, p.pull)
	if image == probe.DefaultImage {
		spec.Containers[0].ImagePullPolicy = kube.OwnPullPolicy("")
	}
	spec.Containers[0].Args = []string{"tokenreview"}
	probe.PrepareStream(&spec, p.image)
	return spec
}
