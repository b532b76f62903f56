package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const peerManifests = `apiVersion: v1
kind: ConfigMap
metadata: {name: vault}
data:
  vault.hcl: |
    listener "tcp" { address = "0.0.0.0:8200" }
    storage "%s" { ha_enabled = "true" }
---
{apiVersion: v1, kind: Service, metadata: {name: vault}, spec: {selector: {app: vault}, ports: [{port: 8200}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: vault}
spec:
  replicas: 3
  serviceName: peers
  selector: {matchLabels: {app: vault}}
  template:
    metadata: {labels: {app: vault}}
    spec:
      containers:
        - name: vault
          image: hashicorp/vault:1.21.4
          command: [vault, server, -config=/config/vault.hcl]
          env:
            - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: %s, value: "https://%s:8201"}
          volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: vault}}]
---
%s`

func TestHeadlessServiceIsRequiredOnlyIfPeersUseIt(t *testing.T) {
	const cluster, api = "VAULT_CLUSTER_ADDR", "VAULT_API_ADDR"
	const readyOnly = "{apiVersion: v1, kind: Service, metadata: {name: peers}, spec: {clusterIP: None, selector: {app: vault}}}"
	for name, c := range map[string]struct {
		storage, variable, host, headless string
		fails                             bool
	}{
		"GCS with a pod IP":               {"gcs", cluster, "$(IP)", "", false},
		"GCS with a shared Service":       {"gcs", cluster, "vault", "", false},
		"GCS with a name that resolves":   {"gcs", cluster, "$(POD).peers", readyOnly, false},
		"GCS with a name and no Service":  {"gcs", cluster, "$(POD).peers", "", true},
		"GCS with a name in api_addr":     {"gcs", api, "$(POD).peers", "", true},
		"Raft with only Ready pods named": {"raft", cluster, "$(POD).peers", readyOnly, true},
	} {
		result := run(t, fmt.Sprintf(peerManifests, c.storage, c.variable, c.host, c.headless), Options{})
		fails := slices.ContainsFunc(result.Findings, func(f Finding) bool {
			return strings.Contains(fmt.Sprint(f.Message, f.details(true)), "peers cannot")
		})
		if fails != c.fails {
			t.Errorf("%s: reported is %t, want %t:%s", name, fails, c.fails, describe(result.Findings))
		}
	}
}
