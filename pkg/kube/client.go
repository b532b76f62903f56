package kube

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/util/retry"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

// ErrForeign means that an object exists and is not managed by vaultproof.
var ErrForeign = errors.New("it already exists and is not managed by vaultproof (no label " + ManagedByLabel + "=" + ManagedBy + ")")

// Client applies and deletes objects of any kind.
type Client struct {
	typed     kubernetes.Interface
	dynamic   dynamic.Interface
	discovery discovery.DiscoveryInterface
	mapper    meta.ResettableRESTMapper
	poll      time.Duration
}

// New returns a client for the cluster. It sends no requests.
func New(config *rest.Config) (*Client, error) {
	config = Fast(config)
	typed, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("creating a Kubernetes client: %w", err)
	}
	disco, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("creating a discovery client for %s: %w", config.Host, err)
	}
	dyn, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("creating a client for %s: %w", config.Host, err)
	}
	mapper := restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(disco))
	return &Client{typed: typed, dynamic: dyn, discovery: disco, mapper: mapper, poll: 200 * time.Millisecond}, nil
}

// Typed returns a client for the built-in kinds of the same cluster.
func (c *Client) Typed() kubernetes.Interface { return c.typed }

// Dynamic returns a client for any resource of the same cluster.
func (c *Client) Dynamic() dynamic.Interface { return c.dynamic }

// Fast returns a copy of config with a client-side rate limit high enough for a deployment. The default is 5
// requests per second.
func Fast(config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	if config.QPS == 0 {
		config.QPS, config.Burst = 100, 200
	}
	return config
}

// Apply makes the live objects match objects exactly, in the order of Sorted. It waits for custom resource
// definitions to be established before it continues. It returns ErrForeign rather than take over an unmanaged
// object. An object that cannot be updated in place is recreated (see Remake), unless it holds data.
func (c *Client) Apply(ctx context.Context, objects Objects) error {
	var definitions Objects
	sorted := objects.Sorted()
	for i, object := range sorted {
		if err := c.applyOne(ctx, object); err != nil {
			return fmt.Errorf("applying %s: %w", String(object), err)
		}
		if object.GetKind() != "CustomResourceDefinition" {
			continue
		}
		definitions = append(definitions, object)
		if i == len(sorted)-1 || sorted[i+1].GetKind() != object.GetKind() {
			if err := c.WaitEstablished(ctx, definitions); err != nil {
				return err
			}
			c.mapper.Reset()
		}
	}
	return nil
}

func (c *Client) applyOne(ctx context.Context, object *unstructured.Unstructured) error {
	return retryOnConflict(func() error {
		change, err := c.plan(ctx, object)
		if err != nil {
			return err
		}
		return c.applyChange(ctx, change)
	})
}

// retryOnConflict retries a few times after a concurrent write, because controllers update objects at any time.
func retryOnConflict(do func() error) error {
	return retry.OnError(retry.DefaultRetry, func(err error) bool {
		return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err)
	}, do)
}

// checksumAnnotation records the content with which a custom resource definition was applied.
const checksumAnnotation = "vaultproof.dev/checksum"

// sign adds a checksum to a custom resource definition and returns it. Definitions are large (3 MB for Chaos Mesh),
// and reapplying them takes the API server seconds. Other objects are always applied, which reverts manual changes.
func sign(object *unstructured.Unstructured) (string, error) {
	if object.GetKind() != "CustomResourceDefinition" {
		return "", nil
	}
	annotations := object.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	delete(annotations, checksumAnnotation)
	object.SetAnnotations(annotations)
	content, err := object.MarshalJSON()
	if err != nil {
		return "", fmt.Errorf("computing the checksum: %w", err)
	}
	digest := sha256.Sum256(content)
	annotations[checksumAnnotation] = hex.EncodeToString(digest[:16])
	object.SetAnnotations(annotations)
	return annotations[checksumAnnotation], nil
}

// deletedTimeout is how long a deletion may take. A namespace must wait for its pods and for their controllers'
// cleanup.
const deletedTimeout = 5 * time.Minute

// Delete deletes the objects that vaultproof manages, in the reverse order of Apply, and waits until they are gone.
// It skips unmanaged objects.
func (c *Client) Delete(ctx context.Context, objects Objects) error {
	var deleted Objects
	for _, object := range slices.Backward(objects.Sorted()) {
		gone, err := c.deleteOne(ctx, object)
		if err != nil {
			return fmt.Errorf("deleting %s: %w", String(object), err)
		}
		if !gone {
			deleted = append(deleted, object)
		}
	}
	limit, cancel := context.WithTimeout(ctx, deletedTimeout)
	defer cancel()
	for _, object := range deleted {
		if err := c.waitGone(limit, object); err != nil {
			return err
		}
	}
	return nil
}

// deleteOne deletes an object. gone is true if there is no deletion to wait for.
func (c *Client) deleteOne(ctx context.Context, object *unstructured.Unstructured) (gone bool, err error) {
	resource, err := c.resource(object)
	if meta.IsNoMatchError(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	// The user asked for the removal, and Apply would revert manual changes too.
	deleted, err := DeleteMarked(ctx, Dynamic(resource), object.GetName(), ManagedMarks(),
		EvenIfChanged, Propagation(metav1.DeletePropagationBackground))
	return !deleted, owned.Warn(err)
}

// Get returns the live object, or a NotFound API error if it does not exist.
func (c *Client) Get(ctx context.Context, object *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	resource, err := c.resource(object)
	if err != nil {
		return nil, err
	}
	return resource.Get(ctx, object.GetName(), metav1.GetOptions{})
}

func (c *Client) resource(object *unstructured.Unstructured) (dynamic.ResourceInterface, error) {
	gvk := object.GroupVersionKind()
	mapping, err := c.mapper.RESTMapping(gvk.GroupKind(), gvk.Version)
	if err != nil {
		return nil, fmt.Errorf("finding the API of %s %s: %w", gvk.GroupVersion(), gvk.Kind, err)
	}
	if mapping.Scope.Name() == meta.RESTScopeNameNamespace {
		if object.GetNamespace() == "" {
			return nil, errors.New("the object has no namespace")
		}
		return c.dynamic.Resource(mapping.Resource).Namespace(object.GetNamespace()), nil
	}
	return c.dynamic.Resource(mapping.Resource), nil
}
