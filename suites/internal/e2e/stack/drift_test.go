//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// driftNamespace contains a copy of the stack whose pods are unschedulable.
const driftNamespace = "vaultproof-drift"

// more adds kinds that only the stack's companion components use.
const more = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: door, namespace: vaultproof-drift}
spec:
  replicas: 0
  selector: {matchLabels: {app: door}}
  template:
    metadata: {labels: {app: door}}
    spec:
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers: [{name: door, image: door, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: once, namespace: vaultproof-drift}
spec:
  suspend: true
  template:
    spec:
      restartPolicy: Never
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers: [{name: once, image: once, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]
`

// drift is a manual change to an object.
type drift struct {
	kind, name string
	// merge is a merge patch, and patch is a JSON patch. With recreate, the object is deleted and created with the
	// change, because the field is immutable.
	merge, patch string
	recreate     bool
	// shown is a substring of the expected plan.
	shown string
}

var drifts = map[string]drift{
	"a budget with minAvailable":     {kind: "PodDisruptionBudget", name: "vault", merge: `{"spec":{"maxUnavailable":null,"minAvailable":1}}`, shown: "spec.minAvailable: 1 -> (none)"},
	"a budget for other pods":        {kind: "PodDisruptionBudget", name: "vault", merge: `{"spec":{"selector":{"matchLabels":{"a":"b"}}}}`, shown: "spec.selector.matchLabels.a"},
	"one more variable":              {kind: "StatefulSet", name: "vault", patch: `[{"op":"add","path":"/spec/template/spec/containers/0/env/-","value":{"name":"VAULT_TOKEN","value":"hvs.secret"}}]`, shown: "containers[vault].env[VAULT_TOKEN]: (not shown)"},
	"one more container":             {kind: "StatefulSet", name: "vault", patch: `[{"op":"add","path":"/spec/template/spec/containers/-","value":{"name":"spy","image":"spy"}}]`, shown: "containers[spy]"},
	"a privilege":                    {kind: "StatefulSet", name: "vault", merge: `{"spec":{"template":{"spec":{"hostNetwork":true}}}}`, shown: "hostNetwork"},
	"one more toleration":            {kind: "StatefulSet", name: "vault", patch: `[{"op":"add","path":"/spec/template/spec/tolerations/-","value":{"operator":"Exists"}}]`, shown: "tolerations[1]"},
	"pods that are never replaced":   {kind: "StatefulSet", name: "vault", merge: `{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}`, shown: "spec.updateStrategy.type"},
	"a partition":                    {kind: "StatefulSet", name: "vault", merge: `{"spec":{"updateStrategy":{"rollingUpdate":{"partition":3}}}}`, shown: "spec.updateStrategy.rollingUpdate"},
	"PVCs deleted with the set":      {kind: "StatefulSet", name: "vault", merge: `{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenDeleted":"Delete"}}}`, shown: "whenDeleted"},
	"other volumes":                  {kind: "StatefulSet", name: "vault", recreate: true, patch: `[{"op":"replace","path":"/spec/volumeClaimTemplates/0/spec/resources/requests/storage","value":"3Gi"}]`, shown: "recreate StatefulSet"},
	"pods one after the other":       {kind: "StatefulSet", name: "vault", recreate: true, merge: `{"spec":{"podManagementPolicy":"OrderedReady"}}`, shown: "spec.podManagementPolicy"},
	"pods with other labels":         {kind: "StatefulSet", name: "vault", recreate: true, merge: `{"spec":{"selector":{"matchLabels":{"component":"x"}},"template":{"metadata":{"labels":{"component":"x"}}}}}`, shown: "spec.selector.matchLabels.component"},
	"a Service made headless":        {kind: "Service", name: "vault-active", recreate: true, merge: `{"spec":{"clusterIP":"None","clusterIPs":null}}`, shown: "recreate Service"},
	"a headless Service with an IP":  {kind: "Service", name: "vault-internal", recreate: true, merge: `{"spec":{"clusterIP":null,"clusterIPs":null}}`, shown: "recreate Service"},
	"an address that was added":      {kind: "Service", name: "vault-active", merge: `{"spec":{"externalIPs":["192.0.2.7"]}}`, shown: "spec.externalIPs"},
	"sealed pods that are served":    {kind: "Service", name: "vault-active", merge: `{"spec":{"publishNotReadyAddresses":true}}`, shown: "publishNotReadyAddresses"},
	"an additional permission":       {kind: "Role", name: "vault-service-registration", patch: `[{"op":"add","path":"/rules/-","value":{"apiGroups":[""],"resources":["secrets"],"verbs":["get"]}}]`, shown: "rules[2]"},
	"an additional subject":          {kind: "RoleBinding", name: "vault-service-registration", patch: `[{"op":"add","path":"/subjects/-","value":{"kind":"ServiceAccount","name":"spy","namespace":"default"}}]`, shown: "subjects"},
	"another role":                   {kind: "RoleBinding", name: "vault-service-registration", recreate: true, merge: `{"roleRef":{"name":"other"}}`, shown: "recreate RoleBinding"},
	"a policy that selects no pod":   {kind: "NetworkPolicy", name: "default-deny", merge: `{"spec":{"podSelector":{"matchLabels":{"a":"b"}}}}`, shown: "spec.podSelector"},
	"a policy with a gap":            {kind: "NetworkPolicy", name: "default-deny", merge: `{"spec":{"egress":[{}]}}`, shown: "spec.egress"},
	"a key that was added":           {kind: "ConfigMap", name: "vault-config", merge: `{"data":{"more.hcl":"token = 1"}}`, shown: "data.more.hcl: (not shown)"},
	"an immutable ConfigMap":         {kind: "ConfigMap", name: "vault-custody", merge: `{"immutable":true,"data":{"project":"other"}}`, shown: "recreate ConfigMap"},
	"an immutable Secret":            {kind: "Secret", name: "vault-ca-key", merge: `{"immutable":true,"data":{"tls.key":"b3RoZXI="}}`, shown: "data.tls.key: (not shown) -> (not shown)"},
	"another schedule":               {kind: "CronJob", name: "vault-restore-drill", merge: `{"spec":{"timeZone":"Etc/UTC","suspend":false}}`, shown: "spec.timeZone"},
	"a token that is mounted":        {kind: "ServiceAccount", name: "vault", merge: `{"automountServiceAccountToken":true}`, shown: "automountServiceAccountToken"},
	"a privileged namespace":         {kind: "Namespace", name: driftNamespace, merge: `{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"privileged"}}}`, shown: "enforce"},
	"another priority":               {kind: "PriorityClass", name: driftNamespace, recreate: true, merge: `{"value":7}`, shown: "recreate PriorityClass"},
	"a Deployment with other labels": {kind: "Deployment", name: "door", recreate: true, merge: `{"spec":{"selector":{"matchLabels":{"app":"x"}},"template":{"metadata":{"labels":{"app":"x"}}}}}`, shown: "recreate Deployment"},
	"a Job with another template":    {kind: "Job", name: "once", recreate: true, merge: `{"spec":{"selector":null,"template":{"metadata":{"labels":null},"spec":{"restartPolicy":"OnFailure"}}}}`, shown: "recreate Job"},
}

// TestEveryDriftIsCorrected changes each object in ways that a deployment could fail on or overlook, and expects the
// deployment to report and revert each change.
func TestEveryDriftIsCorrected(t *testing.T) {
	cluster, err := kube.New(harness.Config(t))
	harness.Must(t, err)
	objects := copyOfTheStack(t)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := cluster.Delete(ctx, kube.Objects{objects.Find("Namespace", driftNamespace), objects.Find("PriorityClass", driftNamespace)}); err != nil {
			t.Error(err)
		}
	})
	harness.Must(t, cluster.Apply(t.Context(), objects))
	if drift := planned(t, cluster, objects); len(drift) > 0 {
		t.Fatalf("unexpected drift immediately after the deployment:\n%s", drift)
	}
	pods := await(t, 3)
	for name, d := range drifts {
		t.Run(name, func(t *testing.T) {
			changed := kube.Objects{objects.Find(d.kind, d.name)}
			d.inject(t, changed[0])
			if notes := planned(t, cluster, changed).String(); !strings.Contains(notes, d.shown) || strings.Contains(notes, "hvs.") {
				t.Errorf("the plan is\n%s\nwant it to contain %q and no secret", notes, d.shown)
			}
			harness.Must(t, cluster.Apply(t.Context(), changed))
			if left := planned(t, cluster, changed); len(left) > 0 {
				t.Errorf("drift remains after Apply:\n%s", left)
			}
		})
	}
	if left := planned(t, cluster, objects); len(left) > 0 {
		t.Errorf("drift remains at the end of the test:\n%s", left)
	}
	if now := await(t, 3); !slices.Equal(now, pods) {
		t.Errorf("the PVCs are %v, want the original ones: %v", now, pods)
	}
}

func copyOfTheStack(t *testing.T) kube.Objects {
	t.Helper()
	objects, err := stack.Render(stack.Options{
		Namespace: driftNamespace, NodeSelector: map[string]string{"vaultproof.dev/nobody": "true"},
		Custody: stack.Custody{Project: "none", Audience: "none", CIDRs: []string{"192.0.2.1/32"}},
	})
	harness.Must(t, err)
	extra, err := kube.Decode([]byte(more))
	harness.Must(t, err)
	extra.Manage()
	objects.Find("PriorityClass", "vaultproof-vault").SetName(driftNamespace) // the pods use the stack's own
	return append(objects, extra...)
}

func planned(t *testing.T, cluster *kube.Client, objects kube.Objects) (all kube.Changes) {
	t.Helper()
	changes, err := cluster.Plan(t.Context(), objects)
	harness.Must(t, err)
	for _, change := range changes {
		if change.Action != kube.Keep {
			all = append(all, change)
		}
	}
	return all
}

// await waits for count pods and their PVCs, and returns the PVCs' names and UIDs.
func await(t *testing.T, count int) (volumes []string) {
	t.Helper()
	client := harness.Client(t)
	err := wait.PollUntilContextTimeout(t.Context(), 200*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		claims, err := client.CoreV1().PersistentVolumeClaims(driftNamespace).List(ctx, metav1.ListOptions{})
		volumes = nil
		for _, claim := range claims.Items {
			volumes = append(volumes, claim.Name+" "+string(claim.UID))
		}
		pods, podErr := client.CoreV1().Pods(driftNamespace).List(ctx, metav1.ListOptions{LabelSelector: "component=server"})
		ready := slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return metav1.GetControllerOf(&p) == nil || p.DeletionTimestamp != nil })
		return err == nil && podErr == nil && len(volumes) == count && len(ready) == count, nil
	})
	if err != nil {
		t.Fatalf("found %d PVCs, want %d, each with a pod owned by the StatefulSet: %v", len(volumes), count, err)
	}
	return volumes
}

// inject applies the drift under another field manager.
func (d drift) inject(t *testing.T, object *unstructured.Unstructured) {
	t.Helper()
	client, err := dynamic.NewForConfig(harness.Config(t))
	harness.Must(t, err)
	gvk := object.GroupVersionKind()
	var at dynamic.ResourceInterface = client.Resource(resourceOf(gvk))
	if object.GetNamespace() != "" {
		at = client.Resource(resourceOf(gvk)).Namespace(object.GetNamespace())
	}
	kind, patch := types.MergePatchType, d.merge
	if d.patch != "" {
		kind, patch = types.JSONPatchType, d.patch
	}
	if !d.recreate {
		if _, err := at.Patch(t.Context(), d.name, kind, []byte(patch), metav1.PatchOptions{FieldManager: "somebody"}); err != nil {
			t.Fatal(err)
		}
		return
	}
	live, err := at.Get(t.Context(), d.name, metav1.GetOptions{})
	harness.Must(t, err)
	changed := patched(t, live, d)
	orphan := metav1.DeletePropagationOrphan
	harness.Must(t, at.Delete(t.Context(), d.name, metav1.DeleteOptions{PropagationPolicy: &orphan}))
	err = wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		_, err := at.Create(ctx, changed, metav1.CreateOptions{FieldManager: "somebody"})
		if apierrors.IsAlreadyExists(err) {
			return false, nil
		}
		return err == nil, err
	})
	harness.Must(t, err)
}

func resourceOf(gvk schema.GroupVersionKind) schema.GroupVersionResource {
	plural := strings.ToLower(gvk.Kind) + "s"
	plural = strings.Replace(strings.Replace(plural, "policys", "policies", 1), "classs", "classes", 1)
	return gvk.GroupVersion().WithResource(plural)
}

// patched returns the object with the drift applied, ready to be recreated.
func patched(t *testing.T, live *unstructured.Unstructured, d drift) *unstructured.Unstructured {
	t.Helper()
	for _, field := range []string{"resourceVersion", "uid", "creationTimestamp", "managedFields", "generation"} {
		unstructured.RemoveNestedField(live.Object, "metadata", field)
	}
	delete(live.Object, "status")
	raw, err := live.MarshalJSON()
	harness.Must(t, err)
	if d.patch != "" {
		operations, err := jsonpatch.DecodePatch([]byte(d.patch))
		if err == nil {
			raw, err = operations.Apply(raw)
		}
		harness.Must(t, err)
	} else if raw, err = jsonpatch.MergePatch(raw, []byte(d.merge)); err != nil {
		t.Fatal(err)
	}
	changed := &unstructured.Unstructured{}
	harness.Must(t, json.Unmarshal(raw, changed))
	return changed
}
