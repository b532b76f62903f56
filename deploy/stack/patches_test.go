package stack

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var vaultSet = PatchTarget{Kind: "StatefulSet", Name: "vault"}

func podPatch(spec string) Patch {
	return Patch{Text: "kind: StatefulSet\nmetadata: {name: vault}\nspec: {template: {spec: " + spec + "}}"}
}

func sizePatch(size string) Patch {
	const path = "/spec/volumeClaimTemplates/0/spec/resources/requests/storage"
	return Patch{Target: vaultSet, Text: "- {op: replace, path: " + path + ", value: " + size + "}"}
}

func configPatch(data string) Patch {
	return Patch{Text: "kind: ConfigMap\nmetadata: {name: vault-config}\ndata: " + data}
}

var issuerPatch = Patch{Text: "kind: Certificate\nmetadata: {name: vault-server}\nspec: {issuerRef: {name: corporate}}"}

func withPatches(patches ...Patch) Options {
	opts := testOptions()
	opts.Patches = patches
	return opts
}

func renderPatched(t *testing.T, patches ...Patch) kube.Objects {
	t.Helper()
	objects, err := render(withPatches(patches...), testFacts(t))
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

func TestPatchesChangeOnlyWhatTheyName(t *testing.T) {
	want := typed(t, rendered(t), "StatefulSet", "vault", &appsv1.StatefulSet{})
	got := typed(t, renderPatched(t, sizePatch("50Gi"), podPatch(`{containers: [
		{name: logs, image: "shipper:1"},
		{name: bootstrap, env: [{name: SNAPSHOT_KEEP, value: "72"}, {name: HOSTS_FILE, value: "true"}]},
		{name: vault, resources: {requests: {cpu: 2}, limits: {memory: 4Gi}}}]}`)), "StatefulSet", "vault", &appsv1.StatefulSet{})

	want.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests[corev1.ResourceStorage] = resource.MustParse("50Gi")
	pod := &want.Spec.Template.Spec
	pod.Containers[0].Resources.Requests[corev1.ResourceCPU] = resource.MustParse("2")
	pod.Containers[0].Resources.Limits[corev1.ResourceMemory] = resource.MustParse("4Gi")
	env := pod.Containers[1].Env
	env[slices.IndexFunc(env, func(v corev1.EnvVar) bool { return v.Name == "HOSTS_FILE" })].Value = "true"
	pod.Containers[1].Env = append(env, corev1.EnvVar{Name: "SNAPSHOT_KEEP", Value: "72"})
	pod.Containers = append(pod.Containers, corev1.Container{Name: "logs", Image: "shipper:1"})
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestAMergePreservesEveryObject(t *testing.T) {
	for _, overlay := range overlays() {
		opts := testOptions()
		opts.Overlay = overlay
		objects, certManager, err := assemble(opts, placeholders)
		if err != nil {
			t.Fatal(err)
		}
		want := slices.Concat(objects, certManager)
		got := want.DeepCopy()
		if err := applyPatches(got, []Patch{{Target: PatchTarget{Kind: ".*"}, Text: "metadata: {name: any}"}}); err != nil {
			t.Fatal(err)
		}
		for i := range want {
			if !reflect.DeepEqual(got[i], want[i]) {
				t.Errorf("overlay %s:\ngot  %v\nwant %v", overlay, got[i], want[i])
			}
		}
	}
}

func TestPatchesOverrideGeneratedValues(t *testing.T) {
	objects := renderPatched(t, Patch{Text: "# comment\n---\nkind: CronJob\nmetadata: {name: vault-restore-drill}\nspec: {suspend: false}"})
	if *typed(t, objects, "CronJob", drillName, &batchv1.CronJob{}).Spec.Suspend {
		t.Error("the restore drill is still suspended")
	}
}

func TestAdditionalConfigurationReplacesThePods(t *testing.T) {
	sum := func(objects kube.Objects) string {
		return typed(t, objects, "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template.Annotations[checksumAnnotation]
	}
	objects := renderPatched(t, configPatch(`{extra.hcl: "ui = true"}`))
	if got := typed(t, objects, "ConfigMap", configMap, &corev1.ConfigMap{}).Data["extra.hcl"]; got != "ui = true" {
		t.Errorf("extra.hcl is %q", got)
	}
	if sum(objects) == sum(rendered(t)) {
		t.Error("the checksum did not change")
	}
}

func TestInvalidPatches(t *testing.T) {
	operation := func(text string) Patch { return Patch{Target: vaultSet, Text: "- " + text} }
	for want, patch := range map[string]Patch{
		"the patch is empty":                    {Text: "# nothing"},
		"not valid YAML":                        {Text: "a: b: c"},
		"must be a partial object":              {Text: "size.yaml"},
		"requires kind and metadata.name":       {Text: "spec: {}"},
		"requires a target":                     {Text: "- {op: remove, path: /spec}"},
		"operation 1 is incomplete":             operation("{op: replace, path: /spec/replicas}"),
		"/spec/absent/field":                    operation("{op: add, path: /spec/absent/field, value: 1}"),
		"select one of StatefulSet vault/vault": {Text: "kind: StatefulSet\nmetadata: {name: valut}"},
		"select one of Certificate, ConfigMap":  {Text: "kind: Secret\nmetadata: {name: vault-server-tls}"},
		"matches no object":                     {Target: PatchTarget{LabelSelector: "a=b"}, Text: "spec: {}"},
		"invalid target:":                       {Target: PatchTarget{Name: "("}, Text: "spec: {}"},
		"cannot delete":                         {Target: vaultSet, Text: "$patch: delete"},
		"rename":                                operation("{op: replace, path: /metadata/name, value: other}"),
		"metadata must be a mapping":            {Target: vaultSet, Text: "metadata: vault"},
		`unknown field "spec.template.spec.containers[0].resource"`:                          podPatch("{containers: [{name: vault, resource: {a: b}}]}"),
		"value must be of type string, not number":                                           podPatch("{containers: [{name: vault, env: [{name: A, value: 1}]}]}"),
		"requests.storage is not a Kubernetes quantity: write it as 50G, or as 50Gi":         sizePatch("50GB"),
		"containers.0.resources.limits.memory is not a Kubernetes quantity: write it as 5Gi": podPatch("{containers: [{name: vault, resources: {limits: {memory: 5 GiB}}}]}"),
		`there is no container "valut"`:                                                      podPatch("{containers: [{name: valut}]}"),
		"cannot change Vault's image":                                                        podPatch("{containers: [{name: vault, image: other}]}"),
		"must remain the first container":                                                    operation("{op: remove, path: /spec/template/spec/containers/0}"),
		"requires 3 replicas":                                                                {Target: vaultSet, Text: "spec: {replicas: 5}"},
		"replaces the entire list":                                                           {Target: vaultSet, Text: "spec: {volumeClaimTemplates: [{metadata: {name: data}}]}"},
		"Vault cannot load extra.hcl":                                                        configPatch(`{extra.hcl: "telemetry {"}`),
		"extra.hcl has a seal block":                                                         configPatch(`{extra.hcl: 'seal "gcpckms" {}'}`),
		"VAULT_SEAL_TYPE selects a seal":                                                     podPatch("{containers: [{name: vault, env: [{name: VAULT_SEAL_TYPE, value: transit}]}]}"),
		"without the key extra.hcl":                                                          configPatch("{extra.hcl: null}"),
	} {
		_, _, err := assemble(withPatches(patch), placeholders)
		message := fmt.Sprint(err)
		if !strings.HasPrefix(message, "Options.Patches[0]: ") || !strings.Contains(message, want) || strings.Contains(message, "\n") {
			t.Errorf("got %v, want one line with %q", err, want)
		}
	}
}

func TestAnAddedConfigurationFileMustBeUsed(t *testing.T) {
	file := configPatch(`{agent.hcl: "ui = true", ca.pem: text}`)
	_, _, err := assemble(withPatches(file), placeholders)
	testutil.WantError(t, "unused", err, "adds the key agent.hcl")
	agent := podPatch("{containers: [{name: agent, image: agent, args: [-config=/config/agent.hcl]}]}")
	_, _, err = assemble(withPatches(file, agent), placeholders)
	testutil.WantError(t, "used by a later patch", err, "")
}

func TestPreflightComparesAPatchedSizeWithThePVCs(t *testing.T) {
	for name, c := range map[string]struct {
		patch Patch
		sizes []string
		want  string
	}{
		"new stack":          {patch: sizePatch("5Gi")},
		"expanded":           {patch: sizePatch("5Gi"), sizes: []string{"5Gi", "5120Mi", "6Gi"}},
		"size is unpatched":  {patch: podPatch("{}"), sizes: []string{"9Gi", "9Gi", "9Gi"}},
		"larger than wanted": {sizePatch("5Gi"), []string{"9Gi", "9Gi", "9Gi"}, "cannot shrink"},
		"partly expanded": {sizePatch("5Gi"), []string{"5Gi", "1Gi", "1Gi"},
			`kubectl --context CONTEXT -n vault patch pvc data-vault-1 data-vault-2 -p '{"spec":{"resources":{"requests":{"storage":"5Gi"}}}}'`},
	} {
		objects := []runtime.Object{node(0), node(1), node(2)}
		for i, size := range c.sizes {
			claim := &corev1.PersistentVolumeClaim{Namespace: "vault", Name: fmt.Sprint("data-vault-", i)}
			claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}
			objects = append(objects, claim)
		}
		err := preflight(t.Context(), client("", objects...), withPatches(c.patch))
		testutil.WantError(t, name, err, c.want)
	}
}

func TestPreflightUsesThePatchedPod(t *testing.T) {
	small := node(2)
	small.Status.Allocatable = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("2Gi")}
	cluster := client("", node(0), node(1), small)
	if err := preflight(t.Context(), cluster, testOptions()); err != nil {
		t.Fatal(err)
	}
	for want, spec := range map[string]string{
		"node node-2 has 2Gi of memory left": "{containers: [{name: vault, resources: {requests: {memory: 2Gi}}}]}",
		"node node-0 does not match the node selector": `{affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution:
			{nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]}}}}`,
	} {
		if err := preflight(t.Context(), cluster, withPatches(podPatch(spec))); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAnIssuerPatchRequiresCertManager(t *testing.T) {
	cluster, opts := client("", node(0), node(1), node(2)), withPatches(issuerPatch)
	if err := preflight(t.Context(), cluster, opts); !strings.Contains(fmt.Sprint(err), "the cluster has no cert-manager") {
		t.Errorf("without cert-manager: got %v", err)
	}
	cluster.Resources = certManager
	if err := preflight(t.Context(), cluster, opts); err != nil {
		t.Errorf("with cert-manager: %v", err)
	}
	objects, err := certManagerObjects(opts)
	if err != nil {
		t.Fatal(err)
	}
	got, _, _ := unstructured.NestedString(objects.Find("Certificate", "vault-server").Object, "spec", "issuerRef", "name")
	if got != "corporate" {
		t.Errorf("the issuer is %q, want corporate", got)
	}
}

// Otherwise the deployment would publish the CA of the previous issuer.
func TestDeployWaitsForTheCertificateOfANewIssuer(t *testing.T) {
	secret := stored(tlsSecret, deployed(t, leafLifetime, rootLifetime).server)
	issuers := []string{"vault-ca", "corporate"}
	cluster := client("")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cluster.PrependReactor("get", "secrets", func(clienttesting.Action) (bool, runtime.Object, error) {
		if len(issuers) == 0 {
			cancel()
			return false, nil, nil
		}
		secret.Annotations = map[string]string{certManagerName: "vault-server", "cert-manager.io/issuer-name": issuers[0]}
		issuers = issuers[1:]
		return true, secret, nil
	})
	if _, err := awaitIssued(ctx, cluster, testOptions(), "corporate"); err != nil {
		t.Fatal(err)
	}
	if len(issuers) > 0 {
		t.Error("the certificate of the previous issuer was accepted")
	}
}
