package vaulttest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// readyTimeout also covers a pod that starts during a fault, and waits for Vault.
const readyTimeout = 5 * time.Minute

// LoadImage copies an image from Docker to the nodes of the kind cluster. Use it with imagePullPolicy: Never.
func (v *Vault) LoadImage(t T, image string) {
	t.Helper()
	v.change(t, "loading image "+image, func(ctx context.Context) error {
		if v.kind == nil {
			return errors.New("only the kind cluster can load images: push it to a registry of your cluster")
		}
		k, err := cluster.NewKind(cluster.Config{Name: v.kind.Cluster, NodeImage: images.NodeRef})
		if err != nil {
			return err
		}
		return k.LoadImage(ctx, image)
	})
}

// Apply creates the objects of YAML manifests, by default in namespace, and deletes them when t ends. It waits until
// their Pods, Deployments, StatefulSets and DaemonSets are ready, and refuses an object that exists.
func (v *Vault) Apply(t T, namespace, manifests string) {
	t.Helper()
	v.change(t, "applying manifests", func(ctx context.Context) error {
		return v.apply(ctx, t, manifestSet{namespace, manifests})
	})
}

type manifestSet struct{ namespace, yaml string }

// The annotation appliedBy has the test's owner and processID, so that the next test recognizes what a killed one left.
const appliedBy = "vaultproof.dev/applied-by"

var processID = rand.Text()

func (v *Vault) apply(ctx context.Context, t T, sets ...manifestSet) error {
	client, objects, err := v.create(ctx, t, sets...)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return v.waitReady(ctx, client, objects)
}

// create is apply without the wait for the pods.
func (v *Vault) create(ctx context.Context, t T, sets ...manifestSet) (*kube.Client, kube.Objects, error) {
	if v.usage.unreachable.Load() {
		return nil, nil, errors.New("Unreachable does not block a new pod: use SealAll")
	}
	owner, ownerErr := kube.TestOwner()
	client, err := kube.New(v.Target.Config)
	if err := errors.Join(ownerErr, err); err != nil {
		return nil, nil, err
	}
	var objects, leftovers kube.Objects
	for _, set := range sets {
		decoded, err := kube.Decode([]byte(set.yaml))
		if err != nil {
			return nil, nil, err
		}
		for _, object := range decoded {
			object.SetNamespace(cmp.Or(object.GetNamespace(), set.namespace)) // ignored for cluster-scoped kinds
			object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{appliedBy: owner + " " + processID}))
			live, err := client.Get(ctx, object)
			if err == nil && isLeftover(live, owner) {
				leftovers = append(leftovers, live)
			} else if !apierrors.IsNotFound(err) && !meta.IsNoMatchError(err) {
				return nil, nil, fmt.Errorf("%s: %w", kube.String(object), cmp.Or(err, errors.New("it already exists: rename or delete it")))
			}
		}
		objects = append(objects, decoded...)
	}
	if err := v.deleteLeftovers(ctx, client, leftovers); err != nil {
		return nil, nil, fmt.Errorf("cannot delete the objects of an earlier test: %w", err)
	}
	objects.Manage()
	v.atEndOf(t, func(ctx context.Context) error {
		own, err := stillApplied(ctx, client.Get, objects)
		return errors.Join(err, client.Delete(ctx, own))
	})
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return client, objects, client.Apply(ctx, objects)
}

// deleteLeftovers deletes the objects of a killed test. It deletes none if an operator has changed one.
func (v *Vault) deleteLeftovers(ctx context.Context, client *kube.Client, leftovers kube.Objects) (err error) {
	for _, live := range leftovers {
		err = errors.Join(err, kube.ManagedMarks().Prove(live))
	}
	for _, live := range leftovers {
		if err == nil && live.GetKind() == "Namespace" { // this also examines its contents
			err = kube.DeleteMarkedNamespace(ctx, v.Target.Client, live.GetName(), appliedMarks(live))
		}
	}
	if err != nil {
		return err
	}
	return client.Delete(ctx, leftovers)
}

type objectGetter func(context.Context, *unstructured.Unstructured) (*unstructured.Unstructured, error)

// stillApplied returns the objects that are still the ones that this process applied. The test may have changed them.
func stillApplied(ctx context.Context, get objectGetter, applied kube.Objects) (own kube.Objects, failed error) {
	for _, object := range applied {
		live, err := get(ctx, object)
		if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
			continue
		}
		if err == nil {
			err = appliedMarks(object).Prove(live, kube.EvenIfChanged)
		}
		if err == nil {
			own = append(own, live)
		}
		failed = errors.Join(failed, err)
	}
	return own, failed
}

func appliedMarks(object metav1.Object) kube.Marks {
	return kube.Marks{Annotations: map[string]string{appliedBy: object.GetAnnotations()[appliedBy]}}
}

func isLeftover(live metav1.Object, owner string) bool {
	process, sameOwner := strings.CutPrefix(live.GetAnnotations()[appliedBy], owner+" ")
	return sameOwner && process != processID
}

// waitReady waits for the pods of the objects. It ends early if one cannot start, and its error includes the cause,
// because the cleanup deletes the evidence.
func (v *Vault) waitReady(ctx context.Context, client *kube.Client, objects kube.Objects) error {
	for _, object := range objects {
		if !slices.Contains([]string{"Pod", "Deployment", "StatefulSet", "DaemonSet"}, object.GetKind()) {
			continue
		}
		began := time.Now()
		var problem string
		var timeout time.Duration
		err := poll(ctx, began.Add(readyTimeout-5*time.Second), func() bool {
			live, err := client.Get(ctx, object)
			if err != nil {
				problem = cmp.Or(problem, err.Error())
				return false
			}
			problem, timeout = v.startupProblem(ctx, live)
			return problem == "" || time.Since(began) >= timeout
		})
		if problem != "" || err != nil {
			return errors.Join(fmt.Errorf("%s is not ready: %s", kube.String(object), problem), err)
		}
	}
	return nil
}

// startupProblem returns why a pod or workload is not ready, if it is not, and how long to wait for that to change.
func (v *Vault) startupProblem(ctx context.Context, live *unstructured.Unstructured) (string, time.Duration) {
	done, problem := kube.Rollout(live)
	if done {
		return "", 0
	}
	var workload appsv1.Deployment // the other kinds have the same selector and conditions, or none
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(live.Object, &workload)
	for _, condition := range workload.Status.Conditions {
		if condition.Type == appsv1.DeploymentReplicaFailure {
			return condition.Message, 15 * time.Second
		}
	}
	selection := metav1.ListOptions{FieldSelector: "metadata.name=" + live.GetName()}
	if workload.Spec.Selector != nil {
		selection = metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(workload.Spec.Selector)}
	}
	pods, err := v.Target.Client.CoreV1().Pods(live.GetNamespace()).List(ctx, selection)
	if err != nil {
		return err.Error(), readyTimeout
	}
	for _, pod := range pods.Items {
		if target.PodReady(&pod) || pod.Status.Phase == corev1.PodSucceeded {
			if live.GetKind() == "Pod" {
				return "", 0
			}
		} else if pod.DeletionTimestamp == nil {
			return v.podProblem(ctx, &pod)
		}
	}
	// A StatefulSet or DaemonSet reports a rejected pod only as an event. Without access to events, the wait continues.
	rejections := metav1.ListOptions{FieldSelector: "reason=FailedCreate,involvedObject.uid=" + string(live.GetUID())}
	events, err := v.Target.Client.CoreV1().Events(live.GetNamespace()).List(ctx, rejections)
	if err == nil && len(pods.Items) == 0 && len(events.Items) > 0 {
		return events.Items[0].Message, 15 * time.Second
	}
	return problem, readyTimeout
}

func (v *Vault) podProblem(ctx context.Context, pod *corev1.Pod) (string, time.Duration) {
	pullFailure, final := new(kube.Pulls).Trouble(pod)
	if final || kube.PodEnded(pod) {
		return cmp.Or(pullFailure, kube.DescribePod(pod)), 0
	} else if pullFailure != "" {
		return pullFailure, time.Minute
	}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		switch waiting := c.State.Waiting; {
		case v.usage.observer.Load() != nil: // during a fault, a container may crash or lack a synced Secret
		case waiting != nil && waiting.Reason == "CreateContainerConfigError":
			return "container " + c.Name + " cannot start: " + waiting.Message, time.Minute
		case c.RestartCount >= 3 && !c.Ready:
			return "container " + c.Name + " keeps crashing:\n" + lastLog(ctx, v.Target.Client, pod, c), time.Minute
		}
	}
	return kube.DescribePod(pod), readyTimeout
}

// Kubeconfig returns the path of a kubeconfig for Helm or kubectl, with only Vault's cluster, until t ends.
func (v *Vault) Kubeconfig(t T) (path string) {
	t.Helper()
	v.must(t, "writing a kubeconfig", func(context.Context) error {
		config, err := target.ClusterSelection{Kubeconfig: v.run.Kubeconfig, Context: v.run.Context}.Loader().RawConfig()
		if err != nil {
			return err
		}
		config.CurrentContext = cmp.Or(v.run.Context, config.CurrentContext)
		if err := clientcmdapi.MinifyConfig(&config); err != nil {
			return err
		}
		path = filepath.Join(os.TempDir(), "kubeconfig-"+rand.Text())
		v.atEndOf(t, func(context.Context) error { return os.RemoveAll(path) })
		return clientcmd.WriteToFile(config, path)
	})
	return path
}
