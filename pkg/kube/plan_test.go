package kube

import (
	"errors"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// one decodes one object and labels it as managed.
func one(t *testing.T, text string) *unstructured.Unstructured {
	t.Helper()
	objects := decode(t, text)
	objects.Manage()
	return objects[0]
}

const budget = `{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: vault, namespace: shop}, spec: {maxUnavailable: 1}}`

func TestSuccessorKeepsOtherClientsFields(t *testing.T) {
	live := one(t, `
apiVersion: v1
kind: ServiceAccount
metadata:
  name: vault
  namespace: shop
  uid: a
  resourceVersion: "7"
  labels: {theirs: "1", gone: "1"}
  annotations: {iam: x}
  managedFields:
    - {manager: vaultproof, operation: Apply, apiVersion: v1, fieldsType: FieldsV1, fieldsV1: {"f:metadata": {"f:labels": {"f:gone": {}}}}}
    - {manager: kubectl, operation: Update, apiVersion: v1, fieldsType: FieldsV1, fieldsV1: {"f:metadata": {"f:labels": {"f:theirs": {}}}}}
imagePullSecrets: [{name: registry}]
automountServiceAccountToken: true
`)
	next := successor(live, one(t, `{apiVersion: v1, kind: ServiceAccount, metadata: {name: vault, namespace: shop, labels: {new: "1"}}, automountServiceAccountToken: false}`))
	want := one(t, `
apiVersion: v1
kind: ServiceAccount
metadata: {name: vault, namespace: shop, uid: a, resourceVersion: "7", labels: {theirs: "1", new: "1"}, annotations: {iam: x}}
imagePullSecrets: [{name: registry}]
automountServiceAccountToken: false
`)
	if fields := differences("ServiceAccount", next.Object, want.Object); len(fields) > 0 {
		t.Errorf("the successor differs from the desired object: %v", fields)
	}
}

// A recreated load balancer has a new address, so clients would lose Vault.
func TestLoadBalancerKeepsItsDefaultedClass(t *testing.T) {
	service := func(spec string) *unstructured.Unstructured {
		return one(t, `{apiVersion: v1, kind: Service, metadata: {name: traefik, namespace: shop}, spec: {`+spec+`}}`)
	}
	live := service("type: LoadBalancer, loadBalancerClass: cloud/nlb")
	for wanted, want := range map[string]string{
		"type: LoadBalancer":                             "cloud/nlb",
		"type: LoadBalancer, loadBalancerClass: own/one": "own/one",
		"type: ClusterIP":                                "",
	} {
		got, _, _ := unstructured.NestedString(successor(live, service(wanted)).Object, "spec", "loadBalancerClass")
		if got != want {
			t.Errorf("%s: the class is %q, want %q", wanted, got, want)
		}
	}
}

func TestDifferences(t *testing.T) {
	pod := func(containers string) string {
		return `{spec: {template: {spec: {containers: [` + containers + `]}}}}`
	}
	for name, c := range map[string]struct {
		kind, from, to string
		want           []string
	}{
		"nothing":         {"ConfigMap", `{data: {a: "1"}}`, `{data: {a: "1"}}`, nil},
		"a removed field": {"PodDisruptionBudget", `{spec: {minAvailable: 2}}`, `{spec: {maxUnavailable: 1}}`, []string{"spec.maxUnavailable: (none) -> 1", "spec.minAvailable: 2 -> (none)"}},
		"by name":         {"Deployment", pod(`{name: a, image: x}, {name: spy, image: y}`), pod(`{name: a, image: z}`), []string{`spec.template.spec.containers[a].image: "x" -> "z"`, "spec.template.spec.containers[spy]: {image, name} -> (none)"}},
		"the order":       {"Deployment", pod(`{name: a}, {name: b}`), pod(`{name: b}, {name: a}`), []string{"spec.template.spec.containers: a, b -> b, a"}},
		"by position":     {"Role", `{rules: [{verbs: [get]}, {verbs: [list]}]}`, `{rules: [{verbs: [get]}]}`, []string{"rules[1]: {verbs} -> (none)"}},
		"a variable":      {"Deployment", pod(`{name: a, env: [{name: T, value: hvs.x}]}`), pod(`{name: a, env: [{name: T, value: z}]}`), []string{`spec.template.spec.containers[a].env[T].value: (not shown) -> "z"`}},
		"an argument":     {"Deployment", pod(`{name: a, args: [-token=hvs.x]}`), pod(`{name: a, args: [-x]}`), []string{`spec.template.spec.containers[a].args[0]: (not shown) -> "-x"`}},
		"a Secret":        {"Secret", `{data: {a: aHZzLng=}}`, `{data: {a: aHZzLnk=}}`, []string{"data.a: (not shown) -> (not shown)"}},
		"a whole Secret":  {"Secret", `{}`, `{data: {a: aHZzLnk=}}`, []string{"data: (none) -> (not shown)"}},
		"free text":       {"ConfigMap", `{data: {a: hvs.x}}`, `{data: {a: "` + strings.Repeat("y", 200) + `"}}`, []string{`data.a: (not shown) -> "` + strings.Repeat("y", longestValue-1) + "…"}},
	} {
		meta := `, apiVersion: v1, kind: X, metadata: {name: x}}`
		from, to := strings.TrimSuffix(c.from, "}")+meta, strings.TrimSuffix(c.to, "}")+meta
		var got []string
		for _, f := range differences(c.kind, decode(t, strings.Replace(from, "{,", "{", 1))[0].Object, decode(t, strings.Replace(to, "{,", "{", 1))[0].Object) {
			got = append(got, f.String())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got\n%q\nwant\n%q", name, got, c.want)
		}
	}
}

// strict returns a fake API server that rejects updates of one resource and records writes.
func strict(t *testing.T, resource string, valid bool, live ...*unstructured.Unstructured) (*Client, *[]string) {
	t.Helper()
	client, writes := cluster(live...)
	dyn := client.dynamic.(*fake.FakeDynamicClient)
	note := func(what string) { *writes = append(*writes, what) }
	refusal := apierrors.NewInvalid(schema.GroupKind{Kind: "X"}, "x", field.ErrorList{field.Forbidden(field.NewPath("spec"), "it is immutable")})
	refuse := func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, refusal }
	dyn.PrependReactor("update", resource, refuse)
	dyn.PrependReactor("patch", "persistentvolumeclaims", refuse)
	dyn.PrependReactor("create", resource, func(action clienttesting.Action) (bool, runtime.Object, error) {
		create := action.(clienttesting.CreateActionImpl)
		if len(create.CreateOptions.DryRun) == 0 {
			note("create")
		}
		if !valid {
			return true, nil, refusal
		}
		return true, create.GetObject(), nil
	})
	dyn.PrependReactor("delete", resource, func(action clienttesting.Action) (bool, runtime.Object, error) {
		if policy := action.(clienttesting.DeleteActionImpl).DeleteOptions.PropagationPolicy; policy != nil && *policy == metav1.DeletePropagationOrphan {
			note("its pods stay")
		}
		return false, nil, nil
	})
	return client, writes
}

const (
	set    = `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: vault, namespace: shop}, spec: {serviceName: %s, template: {metadata: {labels: {app: vault}}}}}`
	secret = `{apiVersion: v1, kind: Secret, metadata: {name: ca, namespace: shop}, data: {key: %s}}`
	claim  = `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: shop}, spec: {storageClassName: %s}}`
)

func TestBackupDoesNotOverwriteAnOperatorsSecret(t *testing.T) {
	theirs := one(t, `{apiVersion: v1, kind: Secret, metadata: {name: ca-set-aside, namespace: shop}}`)
	theirs.SetLabels(nil)
	client, writes := cluster(theirs)
	live := one(t, strings.Replace(secret, "%s", "a", 1))
	resource, err := client.resource(live)
	testutil.WantError(t, t.Name(), err, "")
	testutil.WantError(t, t.Name(), backUpSecret(t.Context(), resource, live), "kubectl --context CONTEXT delete secret ca-set-aside")
	testutil.WantError(t, t.Name(), deleteBackup(t.Context(), resource, "ca"), "")
	if len(*writes) > 0 {
		t.Errorf("wrote %q, want nothing", *writes)
	}
}

func TestImmutableObjectsAreRecreated(t *testing.T) {
	for name, c := range map[string]struct {
		resource, object string
		valid            bool
		want             []string
		err              string
	}{
		"labeled by another client":     {"statefulsets", strings.Replace(set, "name: vault,", "name: vault, labels: {theirs: a},", 1), true, []string{"its pods stay", "delete vault", "apply vault", "apply vault"}, ""},
		"a StatefulSet":                 {"statefulsets", set, true, []string{"its pods stay", "delete vault", "apply vault"}, ""},
		"a Secret is backed up first":   {"secrets", secret, true, []string{"apply ca-set-aside", "delete ca", "apply ca"}, ""},
		"the new object is invalid too": {"statefulsets", set, false, nil, "it is immutable"},
		"a volume":                      {"persistentvolumeclaims", claim, true, nil, "it is immutable"},
	} {
		t.Run(name, func(t *testing.T) {
			client, writes := strict(t, c.resource, c.valid, one(t, strings.Replace(c.object, "%s", "a", 1)))
			next := strings.NewReplacer("%s", "b", ", labels: {theirs: a}", "").Replace(c.object)
			err := client.Apply(t.Context(), Objects{one(t, next)})
			testutil.WantError(t, t.Name(), err, c.err)
			if !slices.Equal(*writes, c.want) {
				t.Errorf("wrote %q, want %q", *writes, c.want)
			}
		})
	}
}

// Orphaned pods that lack a label of the new selector would block the StatefulSet indefinitely.
func TestOrphanedPodsAreAdopted(t *testing.T) {
	pod := func(name, more string) *unstructured.Unstructured {
		return one(t, `{apiVersion: v1, kind: Pod, metadata: {name: `+name+`, namespace: shop`+more+`}}`)
	}
	client, writes := cluster(
		pod("vault-0", ""), pod("vault-1", `, labels: {app: vault}`), pod("vault-drill-1", ""), pod("vault-x", ""),
		pod("vault-2", `, ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: vault, uid: a, controller: true}]`),
	)
	if err := client.Apply(t.Context(), Objects{one(t, strings.Replace(set, "%s", "a", 1))}); err != nil {
		t.Fatal(err)
	}
	if want := []string{"apply vault-0", "apply vault"}; !slices.Equal(*writes, want) {
		t.Errorf("wrote %q, want %q", *writes, want)
	}
}

func TestPlanChangesNothing(t *testing.T) {
	live := one(t, strings.Replace(budget, "maxUnavailable", "minAvailable", 1))
	foreign := decode(t, budget)[0]
	foreign.SetName("theirs")
	client, writes := cluster(live, foreign)
	dyn := client.dynamic.(*fake.FakeDynamicClient)
	dyn.PrependReactor("update", "*", func(action clienttesting.Action) (bool, runtime.Object, error) {
		update := action.(clienttesting.UpdateActionImpl)
		if len(update.UpdateOptions.DryRun) == 0 {
			t.Error("an object was changed")
		}
		return true, update.GetObject(), nil
	})
	changes, err := client.Plan(t.Context(), Objects{one(t, budget), one(t, strings.Replace(budget, "name: vault", "name: new", 1))})
	if err != nil || len(*writes) > 0 || len(changes) != 2 {
		t.Fatalf("planned %v, wrote %v (%v)", changes, *writes, err)
	}
	if got := changes.String(); !strings.Contains(got, "change PodDisruptionBudget shop/vault\n    spec.maxUnavailable: (none) -> 1\n    spec.minAvailable: 1 -> (none)") || !strings.Contains(got, "create PodDisruptionBudget shop/new") {
		t.Errorf("got\n%s", got)
	}
	if _, err := client.Plan(t.Context(), Objects{one(t, strings.Replace(budget, "name: vault", "name: theirs", 1))}); !errors.Is(err, ErrForeign) {
		t.Errorf("got %v, want ErrForeign", err)
	}
}

// The API server quotes the rejected value, which may be sensitive.
func TestReasonOmitsValues(t *testing.T) {
	refusal := apierrors.NewInvalid(schema.GroupKind{Kind: "Job"}, "x", field.ErrorList{
		field.Invalid(field.NewPath("spec", "template"), map[string]string{"TOKEN": "hvs.x: y"}, "field is immutable"),
		field.Forbidden(field.NewPath("data"), "it is frozen"),
	})
	if got, want := reason(refusal), "spec.template: field is immutable; data: it is frozen"; got != want {
		t.Errorf("the reason is %q, want %q", got, want)
	}
	if got := reason(errors.New("hvs.x")); strings.Contains(got, "hvs") {
		t.Errorf("the reason is %q", got)
	}
}

// The API server would ignore the update of such a Service.
func TestHeadlessServiceIsRecreatedToGetAnIP(t *testing.T) {
	service := func(spec string) *unstructured.Unstructured {
		return one(t, `{apiVersion: v1, kind: Service, metadata: {name: vault, namespace: shop}, spec: {`+spec+`}}`)
	}
	for name, c := range map[string]struct {
		live, wanted string
		recreate     bool
	}{
		"headless":         {"clusterIP: None", "type: ClusterIP", true},
		"has a cluster IP": {"clusterIP: 10.0.0.1", "type: ClusterIP", false},
		"stays headless":   {"clusterIP: None", "clusterIP: None", false},
		"ExternalName":     {"clusterIP: None", "type: ExternalName", false},
	} {
		if got := headlessNeedsIP(service(c.live), service(c.wanted)); got != c.recreate {
			t.Errorf("%s: recreated: %t, want %t", name, got, c.recreate)
		}
	}
}
