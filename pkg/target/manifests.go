package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/hashicorp/vault/api"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// ErrNotRunning is returned for anything that requires a running Vault or a real cluster, if the target was found in
// manifests.
var ErrNotRunning = errors.New("manifests cannot show this")

// Declared holds what manifests state in place of what a running pod would report. An empty string means unknown.
type Declared struct {
	// Storage and Seal are named as in [Traits].
	Storage, Seal string
	// Standalone is true if the storage is known to have no high availability.
	Standalone bool
	// Plaintext is whether the API listener has TLS disabled; nil if that is unknown.
	Plaintext *bool
}

// FindInManifests is like [Find] for an API server that only serves the objects of manifests. It contacts no pod and no
// key store, and reads no credentials. declare is called once the workload and its port are known.
func FindInManifests(ctx context.Context, config *rest.Config, file File, declare func(*Target) (Declared, error)) (*Target, error) {
	return findInManifests(ctx, config, file, nil, declare)
}

func findInManifests(
	ctx context.Context, config *rest.Config, file File, objects *liveObjects, declare func(*Target) (Declared, error),
) (*Target, error) {
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("creating a client for the manifests: %w", err)
	}
	t := &Target{
		Config: config, Client: client, CustodyReason: ErrNotRunning.Error(), explicit: file, templates: true, inManifests: true,
		objects: objects,
		dial:    func(context.Context, string, int) (net.Conn, error) { return nil, ErrNotRunning },
	}
	set, err := t.findStatefulSet(ctx, file.Namespace, file)
	if err != nil {
		return nil, err
	}
	if objects != nil {
		set.Spec.Template = objects.template
	}
	e := evidence{template: set.Spec.Template, serversErr: ErrNotRunning, nodesErr: ErrNotRunning}
	e.namespace, _ = t.NamespaceLabels(ctx, t.Namespace) // the traits report unknown labels
	spec := e.template.Spec
	e.settings = t.settingsOf(ctx, spec)
	t.clusterPorts = e.settings.clusterPorts()
	t.listens = portsOf(file.Port, e.settings, spec, t.Container)[0]
	services, err := t.findServices(ctx, file, set)
	if err != nil {
		return nil, err
	}
	t.findActivePort(services)
	t.standbys = podspec.ReadinessOfStandby(spec, t.Container)
	t.findReadinessRoute(services, set)
	if err := t.findHosts(ctx, file.Ingress); err != nil {
		return nil, err
	}
	t.findServerName(file.TLS, nil)
	e.pods, err = t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	declared, err := declare(t)
	if err != nil {
		return nil, err
	}
	t.Plaintext = *cmp.Or(file.TLS.Plaintext, declared.Plaintext, new(declaredPlain(spec, t.Container)))
	t.cache = &traitsCache{traits: new(t.declaredTraits(ctx, e, declared))}
	return t, nil
}

// InManifests reports whether the target is from [FindInManifests]. An object that it lacks may be defined elsewhere.
func (t *Target) InManifests() bool { return t.inManifests }

// ImpliedNamespace annotates the Namespace that lint adds if the manifests have none. Its labels are unknown.
const ImpliedNamespace = "vaultproof.dev/implied"

// NamespaceLabels returns the labels of a namespace; nil if they are unknown. It uses list, the verb that the roles
// for a run grant.
func (t *Target) NamespaceLabels(ctx context.Context, name string) (map[string]string, error) {
	list, err := t.Client.CoreV1().Namespaces().List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + name})
	if err != nil {
		return nil, fmt.Errorf("reading namespace %s: %w", name, err)
	}
	for _, n := range list.Items {
		if n.Name == name && n.Annotations[ImpliedNamespace] == "" {
			return labels.Merge(n.Labels, nil), nil
		}
	}
	return nil, nil
}

// declaredTraits derives the traits from the response that a pod with these manifests would give.
func (t *Target) declaredTraits(ctx context.Context, e evidence, d Declared) Traits {
	traits := t.traitsOf(e)
	traits.Storage = cmp.Or(d.Storage, traits.Storage)
	traits.Standalone = d.Standalone
	if traits.Storage != "" {
		delete(traits.Unknown, TraitStorage)
		delete(traits.Unknown, TraitHA)
	}
	traits.Version = versionOfImage(kube.Container(e.template.Spec, t.Container).Image)
	if d.Seal != "" {
		seal := api.SealStatusResponse{Type: d.Seal, RecoverySeal: Traits{Seal: d.Seal}.AutoUnseal()}
		e.podResponses = []podResponse{{pod: "the manifests", seal: seal}}
		e.unsealers = t.searchUnsealers(ctx, e.template.Spec)
		delete(traits.Unknown, TraitSeal)
		delete(traits.Unknown, TraitUnsealer)
		t.detectSeal(&traits, e)
	}
	return traits
}

// versionOfImage returns the version as Vault would report it; empty if the tag is not a version.
func versionOfImage(image string) string {
	name, version := imageVersion(image)
	if !strings.Contains(version, ".") || strings.Trim(version, "0123456789.") != "" {
		return ""
	}
	if strings.Contains(name, "enterprise") || strings.Contains(image, version+"-ent") {
		return version + "+ent"
	}
	return version
}
