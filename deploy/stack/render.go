package stack

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/kustomize"
)

// facts holds the values that depend on the cluster or on the time of the deployment.
type facts struct {
	apiServer []netip.AddrPort
	custody   []address
	tls       certificates
}

// placeholders stand in for the addresses where the objects are only inspected.
var placeholders = facts{
	apiServer: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:6443")},
	custody:   []address{{"192.0.2.2/32", custodyPort}},
}

// checksumAnnotation on the pod template rolls the pods when their configuration changes.
const checksumAnnotation = "vaultproof.dev/config-checksum"

// render builds every object of the stack.
func render(opts Options, f facts) (kube.Objects, error) {
	objects, _, err := assemble(opts, f)
	if err != nil {
		return nil, err
	}
	return complete(objects, opts, f)
}

// complete adds the generated objects, the seal, the managed-by label and the checksum to assembled objects.
func complete(objects kube.Objects, opts Options, f facts) (kube.Objects, error) {
	if err := checkSnapshotVolume(objects, opts.Snapshots); err != nil {
		return nil, err
	}
	err := completeDrill(objects, opts.Snapshots)
	if err != nil {
		return nil, err
	}
	added, err := runtimeObjects(opts, f)
	if err != nil {
		return nil, err
	}
	objects = append(objects, added...)
	if err := applySeal(objects, opts); err != nil {
		return nil, err
	}
	if err := applyCopy(objects, opts); err != nil {
		return nil, err
	}
	if err := completeRenewal(objects, f.tls.managed); err != nil {
		return nil, err
	}
	objects.Manage()
	sum, err := checksum(objects, opts.Sidecar+opts.VaultBuild)
	if err != nil {
		return nil, err
	}
	return objects, objects.Set("StatefulSet", statefulSetName, sum, "spec", "template", "metadata", "annotations", checksumAnnotation)
}

// assemble returns the objects that come from manifests: the stack's, and those for cert-manager. It applies the
// patches last, so that no option overrides them.
func assemble(opts Options, f facts) (objects, certManager kube.Objects, err error) {
	if objects, err = build(opts); err != nil {
		return nil, nil, err
	}
	if err := allowEgress(objects, f); err != nil {
		return nil, nil, err
	}
	if err := fillPods(objects, opts); err != nil {
		return nil, nil, err
	}
	if certManager, err = certManagerManifests(opts); err != nil {
		return nil, nil, err
	}
	return objects, certManager, patchAndResize(slices.Concat(objects, certManager), opts.Patches)
}

// build runs kustomize over the embedded manifests, in the namespace of opts.
func build(opts Options) (kube.Objects, error) {
	overlay := path.Join("vault/overlays", opts.Overlay)
	if _, err := fs.Stat(deploy.FS, overlay); err != nil {
		return nil, fmt.Errorf("unknown overlay %q: must be one of %s", opts.Overlay, strings.Join(overlays(), ", "))
	}
	top, err := topKustomization(opts, overlay)
	if err != nil {
		return nil, err
	}
	objects, err := kustomized(string(top))
	if err != nil {
		return nil, fmt.Errorf("rendering %s: %w", overlay, err)
	}
	if opts.GivenNamespace {
		objects = slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetKind() == "Namespace" })
	}
	if err := selectVersion(objects, opts); err != nil {
		return nil, err
	}
	for _, container := range containersOf(objects) {
		image, _ := container["image"].(string)
		if strings.HasPrefix(image, sidecarImage+":") { // not moved to the user's registry
			container["imagePullPolicy"] = string(kube.OwnPullPolicy(opts.Registry))
		}
	}
	if err := objects.TakeImagesFrom(opts.Registry, opts.Digests); err != nil {
		return nil, err
	}
	if err := keepExistingSizes(objects, opts.existing); err != nil {
		return nil, err
	}
	return objects, place(objects, opts)
}

// made caches kustomize output by top-level kustomization.
var made sync.Map

// kustomized builds the embedded manifests under a top-level kustomization. It caches the result, because
// kustomize is slow and a deployment builds the same manifests several times.
func kustomized(top string) (kube.Objects, error) {
	if known, ok := made.Load(top); ok {
		return known.(kube.Objects).DeepCopy(), nil
	}
	objects, err := kustomize.Build(deploy.FS, "deployment", []byte(top))
	if err != nil {
		return nil, err
	}
	made.Store(top, objects.DeepCopy())
	return objects, nil
}

const sidecarImage = "vaultproof/bootstrap"

// images lists the Docker Hub images that the manifests use.
var images = []string{vaultImage, sidecarImage}

// topKustomization sets the namespace and image registry of an overlay. It uses a transformer because the
// "namespace:" shorthand does not update the subjects of role bindings.
func topKustomization(opts Options, overlay string) ([]byte, error) {
	transformer, err := yaml.Marshal(map[string]any{
		"apiVersion":             "builtin",
		"kind":                   "NamespaceTransformer",
		"metadata":               map[string]any{"name": "namespace", "namespace": opts.Namespace},
		"setRoleBindingSubjects": "allServiceAccounts",
		"fieldSpecs": []map[string]any{
			{"path": "metadata/namespace", "create": true},
			{"path": "metadata/name", "kind": "Namespace", "create": true},
		},
	})
	if err != nil {
		return nil, fmt.Errorf("writing the namespace transformer: %w", err)
	}
	var moved []map[string]string
	if opts.Registry != "" {
		for _, name := range images {
			image := map[string]string{"name": name, "newName": path.Join(opts.Registry, name)}
			if name == sidecarImage && strings.HasPrefix(opts.Sidecar, "sha256:") {
				image["digest"] = opts.Sidecar
			}
			moved = append(moved, image)
		}
	}
	top, err := yaml.Marshal(map[string]any{
		"resources":    []string{"../" + overlay},
		"transformers": []string{string(transformer)},
		"images":       moved,
	})
	if err != nil {
		return nil, fmt.Errorf("writing the top-level kustomization: %w", err)
	}
	return top, nil
}

func overlays() []string {
	var names []string
	entries, _ := fs.ReadDir(deploy.FS, "vault/overlays")
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

// runtimeObjects returns the objects whose content is generated rather than read from the manifests.
func runtimeObjects(opts Options, f facts) (kube.Objects, error) {
	meta := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: name, Namespace: opts.Namespace}
	}
	where := map[string]string{
		"endpoint": opts.Custody.Endpoint,
		"project":  opts.Custody.Project,
		"audience": opts.Custody.Audience,
		"prefix":   opts.Custody.Prefix,
		"region":   opts.Custody.Region,
		// Not a key store setting, but the same container reads it.
		snapshotsField: opts.snapshotURL(),
	}
	if len(opts.Custody.CAPEM) > 0 {
		where["ca.crt"] = string(opts.Custody.CAPEM)
	}
	typed := []any{
		&corev1.ConfigMap{
			APIVersion: "v1", Kind: "ConfigMap",
			ObjectMeta: meta(custodyMap),
			Data:       where,
		},
		&corev1.ConfigMap{
			APIVersion: "v1", Kind: "ConfigMap",
			ObjectMeta: meta(caConfigMap),
			Data:       map[string]string{"ca.crt": string(f.tls.trust)},
		},
	}
	if !f.tls.managed {
		// The root is first, so that an interrupted deployment leaves no certificate that nothing can renew.
		typed = append(typed, tlsObject(meta(authoritySecret), f.tls.authority), tlsObject(meta(tlsSecret), f.tls.server))
	}
	var objects kube.Objects
	for _, object := range typed {
		content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
		if err != nil {
			return nil, fmt.Errorf("converting %T: %w", object, err)
		}
		unstructured.RemoveNestedField(content, "metadata", "creationTimestamp")
		objects = append(objects, &unstructured.Unstructured{Object: content})
	}
	return objects, nil
}

// allowEgress replaces the placeholders in the network policies for the API server and the key store.
func allowEgress(objects kube.Objects, f facts) error {
	var custody []any
	for _, a := range f.custody {
		custody = append(custody, kube.TCPEgress(a.cidr, uint16(a.port)))
	}
	for name, rules := range map[string][]any{"vault-api-server": kube.APIServerEgress(f.apiServer), "vault-custody": custody} {
		if len(rules) == 0 {
			return fmt.Errorf("network policy %s would allow no traffic: no destination address is known", name)
		}
		if err := objects.Set("NetworkPolicy", name, rules, "spec", "egress"); err != nil {
			return err
		}
	}
	return nil
}

// fillPods sets the key store audience on all pods. It enables the restore drill only if snapshots are configured.
func fillPods(objects kube.Objects, opts Options) error {
	return cmp.Or(
		fillAudience(objects, opts.Custody.Audience, "StatefulSet", statefulSetName, "spec", "template"),
		fillAudience(objects, opts.Custody.Audience, "CronJob", drillName, "spec", "jobTemplate", "spec", "template"),
		objects.Set("CronJob", drillName, opts.snapshotURL() == "", "spec", "suspend"),
	)
}

// fillAudience sets the audience of the key store token in an object's pod template.
func fillAudience(objects kube.Objects, audience, kind, name string, template ...string) error {
	object := objects.Find(kind, name)
	if object == nil {
		return fmt.Errorf("the manifests have no %s %s", kind, name)
	}
	volumes := kube.Items(object.Object, slices.Concat(template, []string{"spec", "volumes"})...)
	i := slices.IndexFunc(volumes, func(volume map[string]any) bool { return volume["name"] == "custody-token" })
	if i < 0 {
		return fmt.Errorf("%s %s has no volume custody-token", kind, name)
	}
	sources := kube.Items(volumes[i], "projected", "sources")
	if len(sources) != 1 {
		return fmt.Errorf("volume custody-token of %s %s has %d sources, want 1", kind, name, len(sources))
	}
	if err := unstructured.SetNestedField(sources[0], audience, "serviceAccountToken", "audience"); err != nil {
		return fmt.Errorf("setting the audience of volume custody-token: %w", err)
	}
	return nil
}

// checksum hashes the image builds and the configuration that is read only at startup. It excludes the
// certificates, which are reloaded.
func checksum(objects kube.Objects, builds string) (string, error) {
	digest := sha256.New()
	fmt.Fprintf(digest, "%s\x00", builds)
	for _, name := range []string{configMap, custodyMap} {
		object := objects.Find("ConfigMap", name)
		if object == nil {
			return "", fmt.Errorf("the manifests have no ConfigMap %s", name)
		}
		data, _, err := unstructured.NestedStringMap(object.Object, "data")
		if err != nil {
			return "", fmt.Errorf("reading ConfigMap %s: %w", name, err)
		}
		for _, key := range slices.Sorted(maps.Keys(data)) {
			fmt.Fprintf(digest, "%s/%s\x00%s\x00", name, key, data[key])
		}
	}
	return hex.EncodeToString(digest.Sum(nil))[:16], nil
}

// completeRenewal suspends the renewal job if cert-manager renews the certificate. It also gives the job's pods the
// nodes and the pull secrets of Vault's patched pods, unless a patch sets their own. A job that cannot start would
// otherwise go unnoticed for a year.
func completeRenewal(objects kube.Objects, managed bool) error {
	if managed {
		if err := objects.Set("CronJob", renewalName, true, "spec", "suspend"); err != nil {
			return err
		}
	}
	set, job := objects.Find("StatefulSet", statefulSetName).Object, objects.Find("CronJob", renewalName).Object
	for _, field := range [][]string{{"nodeSelector"}, {"tolerations"}, {"affinity", "nodeAffinity"}, {"imagePullSecrets"}} {
		inSet := slices.Concat([]string{"spec", "template", "spec"}, field)
		inJob := slices.Concat([]string{"spec", "jobTemplate"}, inSet)
		value, _, _ := unstructured.NestedFieldNoCopy(set, inSet...)
		own, _, _ := unstructured.NestedFieldNoCopy(job, inJob...)
		if value == nil || own != nil {
			continue
		}
		if err := unstructured.SetNestedField(job, value, inJob...); err != nil {
			return err
		}
	}
	return nil
}
