package lint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

var (
	internalHTTP      = slices.Concat(withoutTLS(), []string{"service: {name: vault-active", "service: {name: other"})
	keepsCapabilities = []string{"drop: [ALL]", "drop: []"}
	terminated        = []string{passthrough, `ssl-passthrough: "false", ` + reencrypted}
)

func publicService(spec string) []string {
	return []string{"", `{apiVersion: v1, kind: Service, metadata: {name: public}, spec: {selector: {app: vault, vault-active: "false"}, ports: [{port: 8200}], ` + spec + "}}"}
}

func customRoute(group, kind, spec string) []string {
	return []string{"", fmt.Sprintf("{apiVersion: %s/v1, kind: %s, metadata: {name: web}, spec: {%s}}", group, kind, spec)}
}

// hiddenProblems add a problem to an accepted one. want is a part of the new finding's identity.
var hiddenProblems = []struct {
	name            string
	accepted, added []string
	want            string
}{
	{"root user", keepsCapabilities, []string{"runAsUser: 100", "runAsUser: 0"}, "vault/runAsUser"},
	{"privilege escalation", keepsCapabilities, []string{"Escalation: false", "Escalation: true"}, "vault/allowPrivilegeEscalation"},
	{"unconfined", []string{", seccompProfile: {type: RuntimeDefault}", ""}, []string{"runAsUser: 100", "seccompProfile: {type: Unconfined}"}, "seccompProfile_baseline"},
	{"AppArmor", keepsCapabilities, []string{"runAsUser: 100", "appArmorProfile: {type: Unconfined}"}, "appArmorProfile"},
	{"SELinux", keepsCapabilities, []string{"runAsUser: 100", "seLinuxOptions: {type: spc_t}"}, "spc_t"},
	{"sysctl", keepsCapabilities, []string{"runAsUser: 100", `sysctls: [{name: kernel.msgmax, value: "1"}]`}, "kernel.msgmax"},
	{"host port", []string{"drop: [ALL]", "add: [IPC_LOCK]"}, []string{"  env:", "  ports: [{containerPort: 8200, hostPort: 80}]\n          env:"}, "hostPorts"},
	{"volume type", keepsCapabilities, []string{"volumes:", "volumes:\n        - {name: x, nfs: {server: a, path: /}}"}, "forbidden-volume-type/x"},
	{"host path", []string{"volumes:", "volumes:\n        - {name: x, hostPath: {path: /var/log}}"}, []string{"/var/log", "/etc"}, "/etc"},
	{"Ingress", internalHTTP, []string{"name: other", "name: vault-active"}, "Ingress vault"},
	{"default backend", internalHTTP, []string{"path: /,", "path: /app,", "  rules:\n", "  defaultBackend: {service: {name: vault-active, port: {number: 8200}}}\n  rules:\n"}, "Ingress vault"},
	{"load balancer", internalHTTP, publicService("type: LoadBalancer"), "8200 LoadBalancer"},
	{"node port", internalHTTP, publicService("type: NodePort"), "NodePort"},
	{"external IP", internalHTTP, publicService("externalIPs: [192.0.2.9]"), "externalIPs"},
	{"route to standbys", slices.Concat(internalHTTP, publicService("type: ClusterIP")), []string{"name: other", "name: public"}, "Ingress vault"},
	{"TCPRoute", internalHTTP, customRoute("gateway.networking.k8s.io", "TCPRoute", "rules: [{backendRefs: [{name: vault-active}]}]"), "TCPRoute web"},
	{"seal without TLS", internalHTTP, []string{seal, `seal "transit" { address = "http://kms.example.com" }`, ", {port: 443}", ""}, "unencrypted-connection"},
	{"Traefik", terminated, customRoute("traefik.io", "IngressRoute", "routes: [{services: [{name: vault-active}]}]"), "IngressRoute web"},
	{"Istio", terminated, customRoute("networking.istio.io", "VirtualService", "http: [{route: [{destination: {host: vault-active}}]}]"), "VirtualService web"},
	{"cloud certificate", terminated, slices.Concat(publicService("type: LoadBalancer"), []string{"name: public", "name: public, annotations: {service.beta.kubernetes.io/aws-load-balancer-ssl-cert: a}"}), "Service public"},
	{"host", terminated, []string{"vault.example.com", "public.example.com"}, "public.example.com"},
	{"no redirect", slices.Concat(terminated, []string{"  rules:\n", "  tls: [{secretName: a}]\n  rules:\n"}), []string{"ssl-passthrough", "ssl-redirect"}, "http://vault.example.com"},
	{"listener address", plainListener("127.0.0.1:8100"), []string{"127.0.0.1", "0.0.0.0"}, "network"},
	{"TLS version", addListener(`tls_min_version = "tls11"`), []string{"tls11", "tls10"}, "TLS 1.0"},
	{"cipher", addListener(`tls_cipher_suites = "TLS_RSA_WITH_3DES_EDE_CBC_SHA"`), []string{"CBC_SHA", "CBC_SHA,TLS_RSA_WITH_RC4_128_SHA"}, "RC4"},
	{"ingress peer", []string{`namespaceSelector: {matchLabels: {vault-client: "true"}}`, "podSelector: {}"}, []string{"podSelector: {}", "namespaceSelector: {}"}, "namespaceSelector {}"},
	{"egress port", []string{"{port: 443}", "{port: 443}, {port: 25}"}, []string{"{port: 25}", "{port: 25}, {port: 22}"}, "22/TCP"},
	{"RBAC scope", []string{"resources: [pods]", "resources: [pods, pods/exec]"}, []string{"[pods, pods/exec]", "[pods]", "\nrules:", "\nrules:\n  - {apiGroups: [\"\"], resources: [\"*/exec\"], verbs: [get]}"}, "namespace"},
	{"evictions", []string{"maxUnavailable: 1", "maxUnavailable: 2"}, []string{"maxUnavailable: 2", "maxUnavailable: 3"}, "3/3"},
	{"log level", addSetting(`log_level = "debug"`), []string{"debug", "trace"}, "trace"},
	{"invalid value", addSetting(`max_lease_ttl = "a week"`), []string{"a week", "never"}, "never"},
	{"syntax", addSetting("ui = = true"), addSetting(`max_lease_ttl = "never"`), "sha256"},
	{"probe", []string{"readinessProbe:", "livenessProbe: {tcpSocket: {port: 8200}, periodSeconds: 1}\n          readinessProbe:"}, []string{"tcpSocket: {", "httpGet: {scheme: HTTPS, path: /v1/sys/health, "}, "sealedcode"},
	{"stored key", []string{"", "{apiVersion: v1, kind: Secret, metadata: {name: init}, stringData: {a: &init '" + initOutput + "'}}"}, []string{"}'}}", "}', second: *init}}"}, "second"},
	{"unseen source", []string{"config]", "config, -config=/vault/tls/a.hcl]"}, []string{"server,", "server, -config=/vault/tls/b.hcl,"}, "b.hcl"},
}

func releasedAcceptances(t *testing.T, name string) string {
	t.Helper()
	var all map[string][]report.Acceptance
	text, err := os.ReadFile("testdata/accepted-56bb42a.yaml")
	if err := errors.Join(err, yaml.Unmarshal(text, &all)); err != nil || len(all[name]) == 0 {
		t.Fatalf("no entries for %s: %v", name, err)
	}
	for i := range all[name] {
		a := &all[name][i]
		a.Reason, a.Owner, a.Until = "planned", "platform", "2999-01-01"
	}
	path := filepath.Join(t.TempDir(), "released.yaml")
	text, err = yaml.Marshal(all[name])
	if err := errors.Join(err, os.WriteFile(path, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

// errorIdentities returns a line for each finding that needs an acceptance.
func errorIdentities(r *Result) (text string) {
	for _, first := range r.Findings {
		for _, f := range append([]Finding{first}, first.Related...) {
			if f.Severity == Error && f.source.BlockedBy == "" {
				text += f.source.Identity() + "\n"
			}
		}
	}
	return text
}

func TestConvertedAcceptancesHideNothingNew(t *testing.T) {
	testprogram.Integration(t)
	for _, c := range hiddenProblems {
		t.Run(c.name, func(t *testing.T) {
			before := edited(t, c.accepted...)
			opts := Options{Accepted: releasedAcceptances(t, c.name), FailOn: RiskSafeguard}
			result := run(t, before, opts)
			if result.Verdict != Passed {
				t.Fatalf("the released file does not cover:\n%s", errorIdentities(result))
			}
			opts.Accepted = filepath.Join(t.TempDir(), "converted.yaml")
			if _, err := report.WriteAccepted(opts.Accepted, result.Report(), time.Now()); err != nil {
				t.Fatal(err)
			}
			result = run(t, before, opts)
			if r := result.Report(); result.Verdict != Passed || len(r.AcceptanceHints()) > 0 || r.Accepted[0].Owner != "platform" {
				t.Fatalf("the converted file gives %s with the hints %q: %v", result.Verdict, r.AcceptanceHints(), r.Accepted)
			}
			if got := errorIdentities(run(t, edited(t, slices.Concat(c.accepted, c.added)...), opts)); !strings.Contains(got, c.want) {
				t.Errorf("want an error with %q, got:\n%s", c.want, got)
			}
		})
	}
}

func TestReleasedAcceptancesDoNotCoverNewCauses(t *testing.T) {
	for _, c := range hiddenProblems {
		if slices.Contains([]string{"root user", "host port", "Ingress", "load balancer"}, c.name) {
			result := run(t, edited(t, slices.Concat(c.accepted, c.added)...), Options{Accepted: releasedAcceptances(t, c.name)})
			if got := errorIdentities(result); strings.Count(got, "\n") != 1 || !strings.Contains(got, c.want) || len(result.Report().AcceptanceHints()) != 1 {
				t.Errorf("%s: want one error with %q and one hint, got %q and:\n%s", c.name, c.want, result.Notes, got)
			}
		}
	}
}

func TestHarmlessChangesNeedNoAcceptance(t *testing.T) {
	for name, c := range map[string]struct{ accepted, added []string }{
		"ClusterIP":            {internalHTTP, publicService("type: ClusterIP")},
		"other pods":           {internalHTTP, append(publicService("type: NodePort"), `app: vault, vault-active: "false"`, "app: other")},
		"port with TLS":        {plainListener("0.0.0.0:8100"), publicService("type: LoadBalancer")},
		"passthrough":          {terminated, customRoute("traefik.io", "IngressRouteTCP", "tls: {passthrough: true}, routes: [{services: [{name: vault-active}]}]")},
		"permitted capability": {keepsCapabilities, []string{"drop: []", "add: [NET_BIND_SERVICE]"}},
		"default volume":       {keepsCapabilities, []string{"volumes:", "volumes:\n        - {name: x}"}},
	} {
		opts := Options{Accepted: recordedFindings(t, edited(t, c.accepted...))}
		if got := errorIdentities(run(t, edited(t, slices.Concat(c.accepted, c.added)...), opts)); got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}
