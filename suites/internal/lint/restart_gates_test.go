package lint

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

const apiService = `{apiVersion: v1, kind: Service, metadata: {name: kubernetes, namespace: default}, spec: {clusterIPs: [192.0.2.2], ports: [{port: 6443}]}}`

// pendingCluster serves the objects of next, and the pods that were started from running.
type pendingCluster struct{ running, next *store }

func (c pendingCluster) RoundTrip(request *http.Request) (*http.Response, error) {
	if strings.Contains(request.URL.Path, "/pods") {
		return c.running.RoundTrip(request)
	}
	return c.next.RoundTrip(request)
}

// decide evaluates the findings of lint as the decision before a disruption does.
func decide(t *testing.T, existing, pending []string) error {
	t.Helper()
	load := func(edits []string) subject {
		s, err := find(t.Context(), parse(t, edited(t, edits...)), target.File{})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	running, next := load(existing), load(slices.Concat(existing, pending))
	config := next.store.config()
	config.Transport = pendingCluster{running.store, next.store}
	vault, err := target.FindInManifests(t.Context(), config, target.File{Namespace: "vault", StatefulSet: "vault"},
		func(t *target.Target) (target.Declared, error) { return next.start.Declared(t.Port()), nil })
	if err != nil {
		t.Fatal(err)
	}
	return runner.LintGates{}.Of(vault)(t.Context(), fault.GateScope{})
}

func TestFindingsThatBlockARestart(t *testing.T) {
	// On live objects, a missing Secret is a finding.
	live := append(withoutTLS(), "", apiService, "secret: {secretName: vault-tls}", "emptyDir: {}", "name: VAULT_CACERT", "name: UNUSED")
	namedPort := []string{
		probe, "          ports: [{name: api, containerPort: 8200}]\n" + probe,
		"vault-active: \"true\"}\n  ports: [{name: https, port: 8200", "vault-active: \"true\"}\n  ports: [{name: https, port: 8200, targetPort: api",
	}
	renamedPort := []string{"{name: api, containerPort", "{name: https, containerPort"}
	liveness := []string{probe, "          livenessProbe: {exec: {command: [vault, status]}}\n" + probe}
	for name, c := range map[string]struct {
		existing, pending []string
		want              string
	}{
		"no defect":             {existing: namedPort},
		"unready addresses":     {pending: []string{"publishNotReadyAddresses: false", "publishNotReadyAddresses: true"}},
		"privileged container":  {pending: []string{"allowPrivilegeEscalation: false", "allowPrivilegeEscalation: true"}},
		"renamed port":          {existing: namedPort, pending: renamedPort, want: "ACT-03"},
		"port that never fit":   {existing: slices.Concat(namedPort, renamedPort)},
		"new liveness probe":    {pending: liveness, want: "OPS-12"},
		"old liveness probe":    {existing: liveness},
		"blocked cluster port":  {pending: []string{"ports: [{port: 8200}, {port: 8201}]", "ports: [{port: 8200}]"}, want: "ISO-06"},
		"former API server":     {pending: []string{"192.0.2.2/32", "192.0.2.3/32"}, want: "API server"},
		"pod without its label": {pending: []string{"[vault-0, vault-1, vault-2]", "[vault-0, vault-1]"}, want: "ISO-07"},
		"tiny memory limit":     {pending: []string{"memory: 512Mi}, limits: {memory: 512Mi}", "memory: 16Mi}, limits: {memory: 16Mi}"}, want: "OPS-34"},
		"shared Raft address":   {pending: []string{"$(VAULT_K8S_POD_NAME).vault-internal:8201", "vault-internal:8201"}, want: "OPS-11"},
		"syntax error":          {pending: addSetting("listener {{"), want: "OPS-18"},
		"missing ConfigMap":     {pending: []string{"configMap: {name: vault-config}", "configMap: {name: other}"}, want: "other"},
	} {
		t.Run(name, func(t *testing.T) {
			err := decide(t, slices.Concat(live, c.existing), c.pending)
			if c.want == "" && err != nil {
				t.Errorf("unexpected refusal: %v", err)
			}
			if c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %v, want a refusal that names %s", err, c.want)
			}
		})
	}
}
