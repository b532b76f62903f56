package nextstart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// This file determines whether an unsealer with its own pods can start.

// startGrace is how long an unsealer's pod may wait, for example for a new node.
const startGrace = 5 * time.Minute

// readUnsealer returns nil if the workload does not exist. It lists instead of getting, as the documented roles permit.
func readUnsealer(ctx context.Context, t *target.Target, name target.WorkloadName,
	every time.Duration) (found *Unsealer, failed error) {
	add := func(kind string, meta metav1.ObjectMeta, template corev1.PodTemplateSpec, state ...obstacle) {
		if meta.Name == name.Name {
			template.Namespace, template.GenerateName = name.Namespace, name.Name+"-"
			found = &Unsealer{Name: kind + " " + name.Namespace + "/" + name.Name, Template: template, state: state}
			found.node = cmp.Or(template.Spec.NodeName, template.Spec.NodeSelector[corev1.LabelHostname])
			if found.node != "" && kind != "Pod" {
				found.notRecreated, found.returnsWithNode = "it can run only on node "+found.node, true
			}
		}
	}
	is := func(kind string) bool {
		usual := kind == "Deployment" || kind == "CronJob" || kind == statefulSet || kind == "Pod"
		return found == nil && failed == nil && (name.Kind == "" && usual || strings.EqualFold(name.Kind, kind))
	}
	named := metav1.ListOptions{FieldSelector: "metadata.name=" + name.Name}
	if is("Deployment") {
		list, err := t.Client.AppsV1().Deployments(name.Namespace).List(ctx, named)
		failed = err
		for _, d := range list.Items {
			add("Deployment", d.ObjectMeta, d.Spec.Template, append(scaledToZero(d.Spec.Replicas), rejectedPods(d)...)...)
		}
	}
	if is("CronJob") {
		list, err := t.Client.BatchV1().CronJobs(name.Namespace).List(ctx, named)
		failed = err
		for _, c := range list.Items {
			add("CronJob", c.ObjectMeta, c.Spec.JobTemplate.Spec.Template, cronJobState(c, every)...)
		}
	}
	if is(statefulSet) {
		list, err := t.Client.AppsV1().StatefulSets(name.Namespace).List(ctx, named)
		failed = err
		for _, set := range list.Items {
			add(statefulSet, set.ObjectMeta, set.Spec.Template, scaledToZero(set.Spec.Replicas)...)
		}
	}
	if is("DaemonSet") {
		list, err := t.Client.AppsV1().DaemonSets(name.Namespace).List(ctx, named)
		failed = err
		for _, set := range list.Items {
			add("DaemonSet", set.ObjectMeta, set.Spec.Template)
		}
	}
	if is("Job") {
		list, err := t.Client.BatchV1().Jobs(name.Namespace).List(ctx, named)
		failed = err
		for _, job := range list.Items {
			var state []obstacle
			if job.Status.CompletionTime != nil { // a GitOps tool may create it again
				state = []obstacle{{unsealerDown, "it has completed, and a Job runs only once", false}}
			}
			add("Job", job.ObjectMeta, job.Spec.Template, state...)
			if job.Name == name.Name && job.Spec.BackoffLimit != nil && *job.Spec.BackoffLimit == 0 {
				found.notRecreated, found.returnsWithNode = "its backoffLimit is 0", false
			}
		}
	}
	if is("Pod") {
		list, err := t.Client.CoreV1().Pods(name.Namespace).List(ctx, named)
		failed = err
		for _, pod := range list.Items {
			add("Pod", pod.ObjectMeta, corev1.PodTemplateSpec{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec})
			if pod.Name == name.Name && metav1.GetControllerOf(&pod) == nil {
				found.notRecreated = "it has no controller"
			}
		}
	}
	return found, failed
}

func withFix(cause conformance.Cause, fix string) conformance.Cause {
	cause.Fix = fix
	return cause
}

func scaledToZero(replicas *int32) []obstacle {
	if replicas == nil || *replicas > 0 {
		return nil
	}
	return []obstacle{{withFix(unsealerDown, "Scale the unsealer to at least one replica."), "it is scaled to 0", true}}
}

func rejectedPods(d appsv1.Deployment) []obstacle {
	for _, c := range d.Status.Conditions {
		if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue && d.Status.Replicas == 0 {
			return []obstacle{{unsealerDown, "its pod cannot be created (" + bounded.Sentence(errors.New(c.Message)) + ")", true}}
		}
	}
	return nil
}

// cronJobState only warns about Jobs that fail, because a script may exit with an error while no pod is sealed.
func cronJobState(c batchv1.CronJob, every time.Duration) []obstacle {
	if c.Spec.Suspend != nil && *c.Spec.Suspend {
		return []obstacle{{withFix(unsealerDown, "Resume the unsealer's CronJob."), "it is suspended", true}}
	}
	since := cmp.Or(c.Status.LastSuccessfulTime, &c.CreationTimestamp).Time
	if c.Status.LastScheduleTime == nil || every == 0 || time.Since(since) < 3*every+startGrace {
		return nil
	}
	cause := withFix(unsealerDown, "Read the events and the log of the unsealer's last Job, and fix its error.")
	return []obstacle{{cause, "none of its Jobs has succeeded for " + assess.Span(time.Since(since)), false}}
}

// startObstacles returns why an unsealer does not run, or would not after its own restart.
func (all *Unsealers) startObstacles(ctx context.Context, r *Report, u *Unsealer) []obstacle {
	if u.Local { // CheckFiles evaluates Vault's pod
		return nil
	}
	found := slices.Clone(u.state)
	for _, ref := range podspec.References(u.pod.Spec, u.pod.Namespace) {
		content := u.pod.Contents[ref.Object]
		lacks := func(item corev1.KeyToPath) bool {
			_, has := content.Data[item.Key]
			return !has && !content.MayHave(item.Key)
		}
		switch i := slices.IndexFunc(ref.Items, lacks); {
		case ref.Optional || ref.HasVariable():
		case content.Missing():
			found = append(found, obstacle{unsealerDown.Of(ref.Name), "it requires " + ref.String() + ", which does not exist", true})
		case i >= 0:
			text := fmt.Sprintf("it requires the key %q, which %s does not have", ref.Items[i].Key, ref)
			found = append(found, obstacle{unsealerDown.Of(ref.Name), text, true})
		case content.Err != nil && !errors.Is(content.Err, podspec.ErrNotInManifests):
			r.optional("the objects of the unsealer", "get "+ref.String(), content.Err)
		}
	}
	if len(found) > 0 && found[len(found)-1].certain || all.target.InManifests() { // other manifests may have the rest
		return found
	}
	return slices.Concat(found, all.missingObjects(ctx, r, u), all.podObstacles(ctx, r, u))
}

// missingObjects looks up the ServiceAccount and the PVCs of an unsealer.
func (all *Unsealers) missingObjects(ctx context.Context, r *Report, u *Unsealer) (found []obstacle) {
	c := NewCluster(ctx, all.target.Client, u.pod.Namespace)
	require := func(kind, name string, err error) {
		object := kind + " " + u.pod.Namespace + "/" + name
		if apierrors.IsNotFound(err) {
			found = append(found, obstacle{unsealerDown.Of(name), "it requires " + object + ", which does not exist", true})
		} else if err != nil {
			r.optional("the objects of the unsealer", "get "+object, err)
		}
	}
	if account := cmp.Or(u.pod.Spec.ServiceAccountName, "default"); account != "default" { // Kubernetes recreates that
		require("ServiceAccount", account, c.serviceAccount(account))
	}
	for _, v := range u.pod.Spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			_, err := c.claim(v.PersistentVolumeClaim.ClaimName)
			require("PVC", v.PersistentVolumeClaim.ClaimName, err)
		}
	}
	return found
}

// podObstacles reports an unsealer of which no current pod runs.
func (all *Unsealers) podObstacles(ctx context.Context, r *Report, u *Unsealer) []obstacle {
	options := metav1.ListOptions{LabelSelector: labels.Set(u.Template.Labels).String()}
	list, err := all.target.Client.CoreV1().Pods(u.pod.Namespace).List(ctx, options)
	if err != nil {
		r.optional("whether the unsealer runs", "list pods in namespace "+u.pod.Namespace, err)
		return nil
	}
	var found []obstacle
	var completed time.Time
	for _, pod := range list.Items {
		if pod.Status.Phase == corev1.PodSucceeded {
			completed = timeline.Later(completed, pod.CreationTimestamp.Time)
		}
	}
	for _, pod := range list.Items {
		// A later Job may have succeeded, while an earlier one is still stuck.
		if !strings.HasPrefix(pod.Name+"-", u.Template.GenerateName) || kube.PodEnded(&pod) || pod.CreationTimestamp.Time.Before(completed) {
			continue
		}
		why, certain := whyStuck(pod)
		if why == "" {
			return nil
		}
		cause := withFix(unsealerDown, "Find the cause with kubectl --context CONTEXT -n "+pod.Namespace+" describe pod "+pod.Name+".")
		found = []obstacle{{cause, "its pod " + pod.Name + " " + why, certain}}
	}
	return found
}

// whyStuck returns "" for a pod that runs or may start soon. A crash loop is not certain to be harmful, because a script
// may exit after each attempt.
func whyStuck(pod corev1.Pod) (why string, certain bool) {
	overdue := time.Since(pod.CreationTimestamp.Time) > startGrace
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse && overdue {
			return "cannot be scheduled", true
		}
	}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		last := c.LastTerminationState.Terminated
		switch reason := cmp.Or(c.State.Waiting, &corev1.ContainerStateWaiting{}).Reason; reason {
		case "ImagePullBackOff", "ErrImagePull", "ErrImageNeverPull", "InvalidImageName", "CreateContainerConfigError", "CreateContainerError":
			return "does not start (" + reason + ")", true
		case "CrashLoopBackOff":
			if last == nil || last.ExitCode != 0 {
				return "keeps exiting (" + reason + ")", last != nil && last.Reason == "StartError"
			}
		}
	}
	return "", false
}
