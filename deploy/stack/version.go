package stack

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// ErrDowngrade means that Options.VaultVersion is older than the Vault whose data is in the namespace.
var ErrDowngrade = errors.New("a downgrade on existing data is not supported")

// ErrUpgrade means that a deployment would start a newer Vault on existing data.
var ErrUpgrade = errors.New("deploy does not upgrade Vault, because that requires a check and a snapshot")

// errUnknownVersion means that nothing shows which version of Vault last used the data.
var errUnknownVersion = errors.New("its version of Vault is unknown")

const vaultImage = "hashicorp/vault"

// vaultImageOf returns the Vault server image in the objects.
func vaultImageOf(objects kube.Objects) (string, error) {
	set, err := statefulSetOf(objects)
	if err != nil {
		return "", err
	}
	return imageOf(set.Spec.Template.Spec), nil
}

// selectVersion sets the version of a new stack in every container that has Vault's image.
func selectVersion(objects kube.Objects, opts Options) error {
	image, err := vaultImageOf(objects)
	if err != nil {
		return err
	}
	name, tag := kube.SplitTag(image)
	switch {
	case opts.VaultVersion != "":
		tag = opts.VaultVersion
	case opts.Digests[vaultImage+":"+tag] == "":
		// Only a different version was available when the images were pushed.
		var newest *version.Version
		for pushed := range opts.Digests {
			repository, other := kube.SplitTag(pushed)
			if v, err := versionOf(pushed); repository == vaultImage && err == nil && (newest == nil || newest.LessThan(v)) {
				tag, newest = other, v
			}
		}
	}
	replaceImage(objects, image, name+":"+tag)
	return nil
}

// keepRunning keeps the image of an existing Vault whose version differs from the objects', even if only its PVCs
// remain. It refuses a request for another version, except for a newer one on a disposable stack.
func keepRunning(ctx context.Context, client kubernetes.Interface, objects kube.Objects, opts Options) error {
	want, err := vaultImageOf(objects)
	if err != nil {
		return err
	}
	wanted, err := versionOf(want)
	if err != nil {
		return fmt.Errorf("reading the version of image %s: %w", want, err)
	}
	have, ran, err := running(ctx, client, opts.Namespace)
	if err != nil {
		return err
	}
	if !opts.disposable() {
		if err := checkOneVersion(ctx, client, opts, want, have, ran); err != nil {
			return err
		}
	}
	switch {
	case ran == nil && opts.VaultVersion == "" && opts.Registry == "":
		return useLoaded(ctx, client, objects, want, wanted)
	case ran == nil || have == want || ran.EqualTo(wanted) && sameEdition(have, want):
	case opts.VaultVersion == "" || ran.EqualTo(wanted) && !opts.disposable():
		slog.Debug("the existing Vault keeps its image", "image", have, "default", want)
		replaceImage(objects, want, have)
	case wanted.LessThan(ran):
		return fmt.Errorf("namespace %s contains data from Vault %s, but %s was requested: %w; set `vaultVersion: %[2]s`, or omit it",
			opts.Namespace, ran, wanted, ErrDowngrade)
	case !opts.disposable():
		return fmt.Errorf("namespace %s contains data from Vault %s, but %s was requested: %w; deploy with "+
			"`vaultVersion: %[2]s` or without it, and upgrade the running Vault with `%[5]s`",
			opts.Namespace, ran, wanted, ErrUpgrade, upgradeCommand(opts.Namespace, want))
	}
	return nil
}

// checkOneVersion returns an error if keeping the existing version would be a guess, or would upgrade some of the pods.
// have and ran are the results of running.
func checkOneVersion(ctx context.Context, client kubernetes.Interface, opts Options, want, have string, ran *version.Version) error {
	if ran == nil {
		return checkNoData(ctx, client, opts, want)
	}
	pods, err := client.CoreV1().Pods(opts.Namespace).List(ctx, metav1.ListOptions{LabelSelector: podSelector})
	if err != nil {
		return fmt.Errorf("listing the pods of namespace %s: %w", opts.Namespace, err)
	}
	for _, pod := range pods.Items {
		runs, err := version.ParseGeneric(pod.Labels[labelVersion])
		if err == nil && runs.LessThan(ran) {
			return fmt.Errorf("pod %s/%s runs Vault %s, but %s has used the data too: %w; complete the upgrade with `%s`",
				opts.Namespace, pod.Name, runs, ran, ErrUpgrade, upgradeCommand(opts.Namespace, have))
		}
	}
	return nil
}

// checkNoData requires an explicit version for PVCs that record none, as after a restore from disk snapshots, and for
// the snapshots that a removal kept. A StatefulSet that already has the image needs none, so that an interrupted first
// deployment can resume.
func checkNoData(ctx context.Context, client kubernetes.Interface, opts Options, want string) error {
	if opts.VaultVersion != "" {
		return nil
	}
	live, err := client.AppsV1().StatefulSets(opts.Namespace).Get(ctx, statefulSetName, metav1.GetOptions{})
	if err == nil && imageOf(live.Spec.Template.Spec) == want {
		return nil
	}
	for i := range Pods {
		name := fmt.Sprint(dataClaimPrefix, i)
		_, err := client.CoreV1().PersistentVolumeClaims(opts.Namespace).Get(ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
		case err == nil || apierrors.IsForbidden(err):
			return fmt.Errorf("PVC %s/%s may contain data, and %w: set `vaultVersion` to the version that last used it",
				opts.Namespace, name, errUnknownVersion)
		default:
			return fmt.Errorf("checking namespace %s for Vault's data: %w", opts.Namespace, err)
		}
	}
	settings, err := deployedSettings(ctx, client, opts.Namespace)
	if err != nil {
		return fmt.Errorf("checking namespace %s for the keys of a removed Vault: %w", opts.Namespace, err)
	}
	if !opts.changeOf(settings).MovesKeys && settings[ClusterField] != "" {
		return fmt.Errorf("the keys %s-… belong to the snapshots of a removed Vault, and %w: to restore one, set "+
			"`vaultVersion` and pass --for-restore; for a new Vault, choose a different custody.prefix",
			opts.Custody.Prefix, errUnknownVersion)
	}
	return nil
}

func upgradeCommand(namespace, image string) string {
	return fmt.Sprintf("vaultproof upgrade run --context CONTEXT -n %s --to %s", namespace, image)
}

// useLoaded selects the newest loaded version, up to the default, for a new stack on the kind cluster, whose nodes
// do not pull images. It changes nothing on other clusters.
func useLoaded(ctx context.Context, client kubernetes.Interface, objects kube.Objects, image string, wanted *version.Version) error {
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: 1})
	if apierrors.IsForbidden(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("listing the nodes: %w", err)
	}
	var loaded *version.Version
	for _, node := range nodes.Items {
		for key := range node.Annotations {
			text, ok := strings.CutPrefix(key, deploy.VaultBuildAnnotation)
			if v, err := version.ParseGeneric(text); ok && err == nil && !wanted.LessThan(v) && (loaded == nil || loaded.LessThan(v)) {
				loaded = v
			}
		}
	}
	if loaded == nil || loaded.EqualTo(wanted) {
		return nil
	}
	slog.Info("the default Vault version is not available on the nodes; a new stack uses the fallback version", "default", wanted.String(), "fallback", loaded.String())
	replaceImage(objects, image, vaultImage+":"+loaded.String())
	return nil
}

// checkVersion reports a change of the version before anything is changed.
func checkVersion(ctx context.Context, client kubernetes.Interface, opts Options, objects kube.Objects) ([]error, error) {
	if opts.VaultVersion == "" && opts.disposable() {
		return nil, nil
	}
	err := keepRunning(ctx, client, objects.DeepCopy(), opts)
	if errors.Is(err, ErrDowngrade) || errors.Is(err, ErrUpgrade) || errors.Is(err, errUnknownVersion) {
		return []error{err}, nil
	}
	return nil, ignoreForbidden(err)
}

// sameEdition reports whether two images differ at most in registry and digest. This keeps an Enterprise or custom
// image from being replaced when the default reaches the same version.
func sameEdition(one, other string) bool {
	oneName, oneTag := kube.SplitTag(one)
	otherName, otherTag := kube.SplitTag(other)
	return oneTag == otherTag && path.Base(oneName) == path.Base(otherName)
}

// RenderFor is like [Render], but uses the image that Deploy would keep for an existing Vault.
func RenderFor(ctx context.Context, client kubernetes.Interface, opts Options) (kube.Objects, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	opts, err = withExisting(ctx, client, opts)
	if err != nil {
		return nil, err
	}
	objects, err := Render(opts)
	if err != nil {
		return nil, err
	}
	return objects, keepRunning(ctx, client, objects, opts)
}

// checkUpgrade rejects a deployment while an upgrade is in progress or interrupted. Kubernetes would replace the
// remaining pods from the highest ordinal down, regardless of which is active, while the upgrade replaces others.
// A completed or rolled-back upgrade does not block a deployment, even if its annotation remains.
func checkUpgrade(ctx context.Context, client kubernetes.Interface, namespace string) ([]error, error) {
	live, err := deployedSet(ctx, client, namespace)
	if live == nil {
		return nil, ignoreForbidden(err)
	}
	if live.Annotations[target.UpgradeNote] == "" || live.Spec.UpdateStrategy.Type != appsv1.OnDeleteStatefulSetStrategyType {
		return nil, nil
	}
	pods, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: podSelector})
	if err != nil {
		return nil, fmt.Errorf("listing the pods of namespace %s: %w", namespace, err)
	}
	next := imageOf(live.Spec.Template.Spec)
	for _, pod := range pods.Items {
		has := imageOf(pod.Spec)
		if has == next {
			continue
		}
		return []error{fmt.Errorf("a Vault upgrade is in progress or was interrupted (pod %s runs %s, and new pods will run %s): complete it with `%s`, or roll back with the commands that it prints when it stops",
			pod.Name, has, next, upgradeCommand(namespace, newerImage(has, next)))}, nil
	}
	return nil, nil
}

// newerImage returns the target image of an upgrade. After an upgrade stops, the StatefulSet may have the earlier
// image again. If the tags are not versions, it returns the second image.
func newerImage(one, two string) string {
	a, err := versionOf(one)
	if err != nil {
		return two
	}
	if b, err := versionOf(two); err == nil && b.LessThan(a) {
		return one
	}
	return two
}
