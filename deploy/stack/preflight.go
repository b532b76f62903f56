package stack

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Lacks runs the preflight checks and returns each problem that would make a deployment fail, with
// its fix. It does not modify the cluster. The second result is non-nil if the checks could not
// run.
func Lacks(ctx context.Context, config *rest.Config, opts Options) ([]error, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := opts.CheckRequired(); err != nil {
		return []error{err}, nil
	}
	cluster, err := kube.New(config)
	if err != nil {
		return nil, err
	}
	client := cluster.Typed()
	opts, err = withExisting(ctx, client, opts)
	if err != nil {
		return nil, err
	}
	objects, _, err := assemble(opts, placeholders)
	if err != nil {
		return nil, err
	}
	all, err := preflightProblems(ctx, client, opts, objects)
	if err != nil {
		return all, err
	}
	foreign, err := checkForeignObjects(ctx, cluster, opts)
	return append(all, foreign...), err
}

// checkForeignObjects reports objects that have the same names as the stack's but are not managed by vaultproof.
func checkForeignObjects(ctx context.Context, cluster *kube.Client, opts Options) ([]error, error) {
	objects, err := Render(opts)
	if err != nil {
		return nil, err
	}
	objects = slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetKind() == "Namespace" }) // see checkNamespace
	if objects, err = withoutIssued(ctx, cluster.Typed(), objects); err != nil {
		return nil, err
	}
	foreign, err := cluster.Foreign(ctx, objects)
	for i, lack := range foreign {
		foreign[i] = fmt.Errorf("%w: choose another namespace; if no other Vault uses it, delete it or add that label", lack)
	}
	return foreign, err
}

// preflight detects problems that would make a deployment fail, before anything is changed.
func preflight(ctx context.Context, client kubernetes.Interface, opts Options) error {
	objects, _, err := assemble(opts, placeholders)
	if err != nil {
		return err
	}
	found, err := preflightProblems(ctx, client, opts, objects)
	return errors.Join(append(found, err)...)
}

func statefulSetOf(objects kube.Objects) (*appsv1.StatefulSet, error) {
	object := objects.Find("StatefulSet", statefulSetName)
	if object == nil {
		return nil, fmt.Errorf("the manifests have no StatefulSet %s", statefulSetName)
	}
	set := &appsv1.StatefulSet{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, set); err != nil {
		return nil, fmt.Errorf("reading StatefulSet %s: %w", statefulSetName, err)
	}
	return set, nil
}

func preflightProblems(ctx context.Context, client kubernetes.Interface, opts Options, objects kube.Objects) ([]error, error) {
	set, err := statefulSetOf(objects)
	if err != nil {
		return nil, err
	}
	// Only official images have the file capability that startable checks for.
	if lack := startable(set); lack != nil && opts.VaultBuild == "" {
		return []error{lack}, nil
	}
	// A deployment also creates Secrets, which are not in the manifests.
	secret := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "Secret"}}
	secret.SetNamespace(opts.Namespace)
	var all []error
	for _, check := range []func() ([]error, error){
		func() ([]error, error) { return kube.Forbidden(ctx, client, append(kube.Objects{secret}, objects...)) },
		func() ([]error, error) { return checkClaimsAreVisible(ctx, client, opts.Namespace) },
		func() ([]error, error) { return checkNamespace(ctx, client, opts) },
		func() ([]error, error) { return checkStopped(ctx, client, opts) },
		func() ([]error, error) { return checkUpgrade(ctx, client, opts.Namespace) },
		func() ([]error, error) { return checkVersion(ctx, client, opts, objects) },
		func() ([]error, error) { return checkKeyLocation(ctx, client, opts) },
		func() ([]error, error) { return checkCopy(ctx, client, opts) },
		func() ([]error, error) { return checkSeal(ctx, client, opts) },
		func() ([]error, error) { return checkNodes(ctx, client, opts, set) },
		func() ([]error, error) { return checkStorage(ctx, client, set) },
		func() ([]error, error) { return checkVolumeSizes(ctx, client, opts, set) },
		func() ([]error, error) { return checkIssuerPatches(client, opts) },
	} {
		found, err := check()
		if err != nil {
			return all, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// checkClaimsAreVisible requires the permission to list PVCs, which record the version and the seal of existing data.
func checkClaimsAreVisible(ctx context.Context, client kubernetes.Interface, namespace string) ([]error, error) {
	_, err := dataClaims(ctx, client, namespace)
	if !apierrors.IsForbidden(err) {
		return nil, err
	}
	return []error{fmt.Errorf("cannot compare the version and the seal with those of existing data: %w; an administrator permits that "+
		"with `kubectl --context ADMIN_CONTEXT -n %s create rolebinding vault-view --clusterrole view --user USER`", err, namespace)}, nil
}

// ignoreForbidden drops the error of a denied request, because the permission check reports it.
func ignoreForbidden(err error) error {
	if apierrors.IsForbidden(err) {
		return nil
	}
	return err
}

// startable rejects images that cannot start under the restricted Pod Security level. A rollout would stall at the
// first pod.
func startable(set *appsv1.StatefulSet) error {
	for _, c := range set.Spec.Template.Spec.Containers {
		if err := target.Startable(c.Image); err != nil {
			return fmt.Errorf("nothing was deployed: container %s of StatefulSet %s: %w", c.Name, statefulSetName, err)
		}
	}
	return nil
}

// checkNamespace rejects a namespace that vaultproof did not create, unless opts.GivenNamespace is set.
func checkNamespace(ctx context.Context, client kubernetes.Interface, opts Options) ([]error, error) {
	live, err := client.CoreV1().Namespaces().Get(ctx, opts.Namespace, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err) && !opts.GivenNamespace:
		return nil, nil
	case apierrors.IsNotFound(err):
		return []error{fmt.Errorf("namespace %s was specified as an existing namespace but does not exist: create it, or let the deployment create it", opts.Namespace)}, nil
	case err != nil:
		return nil, fmt.Errorf("reading namespace %s: %w", opts.Namespace, err)
	case opts.GivenNamespace:
		return checkGivenNamespace(ctx, client, opts, live)
	case live.Labels[kube.ManagedByLabel] != kube.ManagedBy:
		return []error{fmt.Errorf("namespace %s already exists and is not managed by vaultproof, so nothing was deployed: choose another namespace, or label it %s=%s to let vaultproof use it (and later delete it with all its contents)",
			opts.Namespace, kube.ManagedByLabel, kube.ManagedBy)}, nil
	}
	return nil, nil
}

// checkStopped rejects a StatefulSet that was scaled to zero. That is how an operator seals Vault in an emergency, and
// new pods would unseal themselves.
func checkStopped(ctx context.Context, client kubernetes.Interface, opts Options) ([]error, error) {
	live, err := deployedSet(ctx, client, opts.Namespace)
	if live == nil {
		return nil, ignoreForbidden(err)
	}
	if live.Spec.Replicas == nil || *live.Spec.Replicas > 0 {
		return nil, nil
	}
	return []error{fmt.Errorf("StatefulSet %s/%s is scaled to zero, which keeps Vault sealed, and a deployment would unseal "+
		"it: if Vault may serve again, first run `%s scale statefulset %[2]s --replicas=%[4]d`",
		opts.Namespace, statefulSetName, opts.Cluster.Kubectl(opts.Namespace), Pods)}, nil
}

const enforceLabel = "pod-security.kubernetes.io/enforce"

// checkGivenNamespace requires that the namespace enforces the restricted Pod Security level and contains no other
// pods, which the stack's network policies would isolate.
func checkGivenNamespace(ctx context.Context, client kubernetes.Interface, opts Options, given *corev1.Namespace) ([]error, error) {
	var all []error
	if level := given.Labels[enforceLabel]; level != "restricted" {
		all = append(all, fmt.Errorf("namespace %s allows pods with elevated privileges next to Vault (its Pod Security level is %q, want restricted): run %s label namespace %s --overwrite %s=restricted",
			given.Name, level, opts.Cluster.Kubectl(""), given.Name, enforceLabel))
	}
	pods, err := client.CoreV1().Pods(given.Name).List(ctx, metav1.ListOptions{LabelSelector: kube.ManagedByLabel + "!=" + kube.ManagedBy})
	if err != nil {
		return nil, fmt.Errorf("listing the pods of namespace %s: %w", given.Name, err)
	}
	if len(pods.Items) > 0 {
		all = append(all, fmt.Errorf("namespace %s contains other pods, such as %s, that Vault's network policies would isolate: use a dedicated namespace for Vault", given.Name, pods.Items[0].Name))
	}
	return all, nil
}
