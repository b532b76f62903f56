package stack

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// ErrDowngrade means that Options.VaultVersion is older than the Vault whose data is in the namespace.
var ErrDowngrade = errors.New("a downgrade on existing data is not supported")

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
	for _, object := range objects {
		replaceImage(object.Object, image, name+":"+tag)
	}
	return nil
}

// keepRunning keeps the image of an existing Vault whose version differs from the objects', even if only its PVCs
// remain. An explicitly requested version replaces it, unless that is a downgrade.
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
	switch {
	case err != nil:
		return err
	case ran == nil && opts.VaultVersion == "" && opts.Registry == "":
		return useLoaded(ctx, client, objects, want, wanted)
	case ran == nil || ran.EqualTo(wanted) && sameEdition(have, want):
	case opts.VaultVersion == "":
		slog.Debug("the existing Vault keeps its image", "image", have, "default", want)
		for _, object := range objects {
			replaceImage(object.Object, want, have)
		}
	case wanted.LessThan(ran) && have != want:
		return fmt.Errorf("namespace %s contains data from Vault %s, but %s was requested: %w", opts.Namespace, ran, wanted, ErrDowngrade)
	}
	return nil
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
	for _, object := range objects {
		replaceImage(object.Object, image, vaultImage+":"+loaded.String())
	}
	return nil
}

// checkVersion reports a downgrade before anything is changed.
func checkVersion(ctx context.Context, client kubernetes.Interface, opts Options, objects kube.Objects) ([]error, error) {
	if opts.VaultVersion == "" {
		return nil, nil
	}
	switch err := keepRunning(ctx, client, objects, opts); {
	case errors.Is(err, ErrDowngrade):
		return []error{fmt.Errorf("%w; omit the version to keep the existing one", err)}, nil
	case apierrors.IsForbidden(err): // reported by the permission check
		return nil, nil
	default:
		return nil, err
	}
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
