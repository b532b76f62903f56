package vaultcopy

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	podsecurity "k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"

	fixtureimages "github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
)

// namespaceWithPod returns a namespace in which the pod of a Job has the given status.
func namespaceWithPod(job string, status corev1.PodStatus) *copyNamespace {
	meta := metav1.ObjectMeta{Name: job, Namespace: NamePrefix + "a", Labels: map[string]string{"job-name": job}}
	client := fake.NewClientset(&corev1.Pod{ObjectMeta: meta, Status: status})
	return &copyNamespace{t: &target.Target{Client: client}, name: meta.Namespace, image: "vault:1", until: time.Now().Add(time.Hour)}
}

var readyStandIn = corev1.PodStatus{PodIP: "192.0.2.7", ContainerStatuses: []corev1.ContainerStatus{{Ready: true}}}

func TestStandInsAreRestrictedAndHaveNoEgress(t *testing.T) {
	g := NewWithT(t)
	g.Expect(postgresImage).To(Equal(fixtureimages.PostgresRef))
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	must(t, err)
	restricted := podsecurity.LevelVersion{Level: podsecurity.LevelRestricted, Version: podsecurity.LatestVersion()}
	for name, kind := range map[string]behavior.StandIn{"postgresql": behavior.PostgreSQL, "tokenreview": behavior.TokenReview} {
		p := namespaceWithPod(name, readyStandIn)
		g.Expect(p.ensureStandIn(t.Context(), kind)).To(HaveField("Host", readyStandIn.PodIP))
		pod := p.jobs[name].Spec.Template
		g.Expect(evaluator.EvaluatePod(restricted, &pod.ObjectMeta, &pod.Spec)).To(HaveEach(HaveField("Allowed", true)))
		g.Expect(pod.Labels).To(HaveKeyWithValue(roleLabel, roleStandIn))
		created, err := p.t.Client.NetworkingV1().NetworkPolicies(p.name).Get(t.Context(), name, metav1.GetOptions{})
		must(t, err)
		g.Expect(created.Spec.PolicyTypes).To(HaveLen(2))
		g.Expect(created.Spec.Egress).To(BeEmpty())
	}
}

func TestOnlyTheStandInBypassesTheProxy(t *testing.T) {
	vault := corev1.Container{Env: []corev1.EnvVar{{Name: "NO_PROXY"}}}
	namespaceWithPod("tokenreview", readyStandIn).bypassProxy(t.Context(), &vault)
	NewWithT(t).Expect(vault.Env).To(ConsistOf(corev1.EnvVar{Name: "NO_PROXY", Value: "192.0.2.7:8001"}))
}

func TestAStandInThatCannotStartIsAbandonedQuickly(t *testing.T) {
	in := func(state corev1.ContainerState) corev1.PodStatus {
		return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: state}}}
	}
	for name, c := range map[string]struct {
		status corev1.PodStatus
		wait   time.Duration
	}{
		"no image":  {status: in(corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}})},
		"it exits":  {status: in(corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}})},
		"no node":   {status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Reason: corev1.PodReasonUnschedulable}}}, wait: standInTimeout},
		"no status": {wait: standInTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, p, begin := NewWithT(t), namespaceWithPod("postgresql", c.status), time.Now()
			for range 2 {
				_, err := p.ensureStandIn(t.Context(), behavior.PostgreSQL)
				g.Expect(err).To(HaveOccurred(), name)
			}
			g.Expect(time.Since(begin)).To(Equal(c.wait), name)
		})
	}
}

func TestAStandInWaitsForANewNodeAndItsImage(t *testing.T) {
	unschedulable := corev1.PodStatus{Conditions: []corev1.PodCondition{{Reason: corev1.PodReasonUnschedulable}}}
	pulling := corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
		State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}},
	}}}
	for name, c := range map[string]struct {
		event      string
		node, pull time.Duration
		starts     bool
	}{
		"the cluster autoscaler": {"TriggeredScaleUp", 2 * time.Minute, 2 * time.Minute, true},
		"Karpenter":              {"Nominated", 2 * time.Minute, time.Second, true},
		"no scale-up":            {"NotTriggerScaleUp", 2 * time.Minute, time.Second, false},
		"a pull that never ends": {"Pulling", time.Second, provisioningTimeout, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := namespaceWithPod("postgresql", unschedulable)
			core := p.t.Client.CoreV1()
			_, err := core.Events(p.name).Create(t.Context(), &corev1.Event{Reason: c.event}, metav1.CreateOptions{})
			must(t, err)
			schedule := func(after time.Duration, status corev1.PodStatus) *time.Timer {
				return time.AfterFunc(after, func() {
					pod, err := core.Pods(p.name).Get(context.Background(), "postgresql", metav1.GetOptions{})
					must(t, err)
					pod.Spec.NodeName, pod.Status = "new", status
					_, err = core.Pods(p.name).Update(context.Background(), pod, metav1.UpdateOptions{})
					must(t, err)
				})
			}
			defer schedule(c.node, pulling).Stop()
			defer schedule(c.node+c.pull, readyStandIn).Stop()
			_, err = p.ensureStandIn(t.Context(), behavior.PostgreSQL)
			NewWithT(t).Expect(err == nil).To(Equal(c.starts), "%s: %v", name, err)
		})
	}
}
