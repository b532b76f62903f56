package vaulttest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// readyTimeout also covers a pod that starts during a fault, and waits for Vault.
const readyTimeout = partitionLifetime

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
		if v.usage.unreachable.Load() {
			return errors.New("Unreachable does not block a new pod: use SealAll")
		}
		objects, decodeErr := kube.Decode([]byte(manifests))
		client, err := kube.New(v.Target.Config)
		if err := errors.Join(decodeErr, err); err != nil {
			return err
		}
		objects.Manage()
		for _, object := range objects {
			object.SetNamespace(cmp.Or(object.GetNamespace(), namespace)) // ignored for cluster-scoped kinds
			if _, err := client.Get(ctx, object); !apierrors.IsNotFound(err) && !meta.IsNoMatchError(err) {
				return fmt.Errorf("%s: %w", kube.String(object), cmp.Or(err, errors.New("it already exists: rename or delete it")))
			}
		}
		v.atEndOf(t, func(ctx context.Context) error { return client.Delete(ctx, objects) })
		ctx, cancel := context.WithTimeout(ctx, readyTimeout)
		defer cancel()
		err = client.Apply(ctx, objects)
		for _, pod := range objects {
			if pod.GetKind() == "Pod" && err == nil {
				pods := kube.Helpers{Client: v.Target.Client, Namespace: pod.GetNamespace(), Purpose: "application"}
				_, err = pods.WaitPod(ctx, pod.GetName(), readyTimeout, func(p *corev1.Pod) (bool, error) {
					return target.PodReady(p) || p.Status.Phase == corev1.PodSucceeded, nil
				})
			}
		}
		if err != nil {
			return err
		}
		return client.WaitReady(ctx, objects)
	})
}

// Kubeconfig returns the path of a kubeconfig for Helm or kubectl, whose current context is Vault's cluster, until t ends.
func (v *Vault) Kubeconfig(t T) (path string) {
	t.Helper()
	v.must(t, "writing a kubeconfig", func(context.Context) error {
		config, err := target.ClusterSelection{Kubeconfig: v.run.Kubeconfig, Context: v.run.Context}.Loader().RawConfig()
		if err != nil {
			return err
		}
		config.CurrentContext = cmp.Or(v.run.Context, config.CurrentContext)
		path = filepath.Join(os.TempDir(), "kubeconfig-"+rand.Text())
		v.atEndOf(t, func(context.Context) error { return os.RemoveAll(path) })
		return clientcmd.WriteToFile(config, path)
	})
	return path
}
