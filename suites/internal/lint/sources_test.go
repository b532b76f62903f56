package lint

import (
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

const operatorResource = `apiVersion: vault.banzaicloud.com/v1alpha1
kind: Vault
metadata: {name: vault, namespace: vault}
spec:
  size: 3
  unsealConfig: {options: {storeRootToken: false}}
  image: hashicorp/vault:2.0.4
  serviceRegistrationEnabled: true
  volumeClaimTemplates: [{metadata: {name: raft}}]
  volumeMounts: [{name: raft, mountPath: /vault/file}]
  config:
    cluster_addr: "https://${.Env.POD_NAME}:8201"
    storage:
      raft: {path: /vault/file, performance_multiplier: 1}
    api_addr: https://vault:8200
    listener:
      - tcp:
          # The operator issues the certificate.
          address: 0.0.0.0:8200
          tls_cert_file: /vault/tls/server.crt
          tls_key_file: /vault/tls/server.key
`

func TestOperatorResourceGetsTheChecksOfItsConfiguration(t *testing.T) {
	result := run(t, operatorResource, Options{})
	if len(result.Findings) > 0 || result.Vault.Storage != "raft" || result.Vault.Object != "Vault vault/vault" || !slices.Contains(result.Notes, operatorNote) {
		t.Errorf("got %+v with the notes %q and the findings:%s", result.Vault, result.Notes, describe(result.Findings))
	}
	behindBalancer := strings.NewReplacer("  config:", "  raftLeaderAddress: self\n  config:", "api_addr", "# api_addr", "cluster_addr", "# cluster_addr")
	if found := run(t, behindBalancer.Replace(operatorResource), Options{}).Findings; len(found) > 0 {
		t.Errorf("the operator sets the addresses, but got:%s", describe(found))
	}
	if found := run(t, strings.Replace(operatorResource, "options: {storeRootToken: false}", "aws: {s3Bucket: keys}", 1), Options{}).Findings; len(found) > 0 {
		t.Errorf("the root token is outside the cluster, but got:%s", describe(found))
	}
	if got := result.check("ISO-09").Status; got != NotChecked {
		t.Errorf("the PodDisruptionBudget is %s", got)
	}
	for _, c := range []struct{ id, old, new, at string }{
		{"TLS-05", "tls_key_file: /vault/tls/server.key", "tls_disable: true", "tls_disable"},
		{"TLS-06", "# The operator issues the certificate.", "tls_min_version: tls10", "tls_min_version"},
		{"ISO-11", "storeRootToken: false", "storeRootToken: true", "unsealConfig"},
		{"ISO-11", "options: {storeRootToken: false}", "kubernetes: {secretNamespace: default}", "unsealConfig"},
		{"OPS-10", "size: 3", "size: 4", "size"},
		{"OPS-11", "${.Env.POD_NAME}", "vault", "cluster_addr"},
		{"OPS-21", "path: /vault/file", "path: /tmp/raft", "storage"},
	} {
		text := strings.Replace(operatorResource, c.old, c.new, 1)
		wantFinding(t, text, run(t, text, Options{}), c.id, c.at)
	}
}

func TestOutputOfKubectlGetHasTheSameFindings(t *testing.T) {
	text := edited(t, "replicas: 3", "replicas: 4")
	live := parse(t, edited(t, "replicas: 3", "replicas: 4",
		"", "{apiVersion: v1, kind: Pod, metadata: {name: vault-0, namespace: vault}, spec: {containers: [{name: vault}]}, status: {phase: Running}}",
		"", "{apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: vault-1, namespace: vault}, revision: 1, data: {spec: {template: {$patch: replace}}}}",
		"", "{apiVersion: v1, kind: ConfigMap, metadata: {name: kube-root-ca.crt, namespace: vault}, data: {ca.crt: a}}",
		"", operatorResource))
	var items []map[string]any
	for _, o := range live.Objects {
		o.SetUID("a")
		o.SetResourceVersion("7")
		o.SetGeneration(2)
		if o.GetKind() == "StatefulSet" {
			o.Object["status"] = map[string]any{"replicas": 4, "readyReplicas": 1, "currentRevision": "vault-1", "updateRevision": "vault-2"}
		}
		items = append(items, o.Object)
	}
	list, err := yaml.Marshal(map[string]any{"apiVersion": "v1", "kind": "List", "items": items, "metadata": map[string]any{"resourceVersion": ""}})
	if err != nil {
		t.Fatal(err)
	}
	got, want := run(t, string(list), Options{}), run(t, text, Options{})
	if len(want.Findings) == 0 || !slices.EqualFunc(got.Findings, want.Findings, func(a, b Finding) bool { return a.Message == b.Message }) {
		t.Errorf("got:%s\nwant:%s", describe(got.Findings), describe(want.Findings))
	}
	wantFinding(t, string(list), got, "OPS-10", "replicas: 4")
}
