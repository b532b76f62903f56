package backup

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// Agents finds snapshot agents that run continuously, in Vault's pods or as a Deployment in its namespace.
func (v Vault) Agents(ctx context.Context, client kubernetes.Interface) (search Search) {
	contents := map[podspec.Object]podspec.Content{}
	// candidate ignores the other signs of a backup, because a server may unpack plugins or write a snapshot policy.
	candidate := func(name string, w *workload) bool {
		w.namespace, w.pod.Contents = v.Namespace, contents
		search.Unchecked("whether "+name+" is a backup of this Vault", w.load(ctx, client, v.Namespace))
		return w.namedBackup(nil) || saveCall.MatchString(w.commands)
	}
	pod := v.Pods[0]
	for _, c := range podspec.Containers(&pod.Spec) {
		w := workload{name: c.Name, spec: corev1.PodSpec{Containers: []corev1.Container{*c}}}
		for _, mount := range c.VolumeMounts {
			w.spec.Volumes = append(w.spec.Volumes, podspec.VolumeNamed(pod.Spec, mount.Name))
		}
		name := "container " + c.Name + " of Vault's pods"
		if !candidate(name, &w) {
			continue
		}
		apparent := takesSnapshots
		if v.Storage != "raft" || mountsClaim(w.spec.Volumes, v.Claims) && !snapshotCall.MatchString(w.commands) {
			apparent = copiesStorage
		}
		does := v.unlessIdle(w, apparent)
		if does == idle {
			search.Idle = append(search.Idle, name)
			continue
		}
		search.Sources = append(search.Sources, agentSource(name, does))
	}
	visit := func(d *appsv1.Deployment) error {
		w, name := workload{name: d.Name, spec: d.Spec.Template.Spec}, "Deployment "+d.Namespace+"/"+d.Name
		if d.Spec.Replicas != nil && *d.Spec.Replicas == 0 || !candidate(name, &w) {
			return nil
		}
		does := v.recognize(&search, name, w)
		if does >= takesSnapshots {
			source := agentSource(name, does)
			source.Local, _ = localDestination(w.pod)
			search.Sources = append(search.Sources, source)
		}
		return nil
	}
	coverage, err := walk.List(ctx, "Deployments", client.AppsV1().Deployments(v.Namespace).List, metav1.ListOptions{}, visit)
	search.Unchecked("for snapshot agents", err)
	search.Cover(coverage)
	return search
}

func agentSource(name string, does activity) Source {
	return Source{
		Name: name, AgeUnknown: true, CopiesStorage: does == copiesStorage,
		Caveat: "it appears to take snapshots, but Kubernetes does not record whether they succeed; monitor the age of the newest snapshot",
	}
}
