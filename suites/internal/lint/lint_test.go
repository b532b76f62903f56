package lint

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	_ "github.com/vaultproof/vaultproof/suites"
)

//go:embed testdata/vault.yaml
var validManifests string

// edited returns the valid manifests with pairs of old and new text replaced. An empty old text appends a document.
func edited(t testing.TB, edits ...string) string {
	t.Helper()
	text := validManifests
	for pair := range slices.Chunk(edits, 2) {
		switch {
		case pair[0] == "":
			text += "---\n" + pair[1] + "\n"
		case !strings.Contains(text, pair[0]):
			t.Fatalf("the manifests do not contain %q", pair[0])
		default:
			text = strings.Replace(text, pair[0], pair[1], 1)
		}
	}
	return text
}

func parse(t testing.TB, text string) *manifest.Set {
	t.Helper()
	set, err := manifest.Parse("vault.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func run(t testing.TB, text string, opts Options) *Result {
	t.Helper()
	result, err := Run(t.Context(), parse(t, text), opts)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func (r *Result) check(id string) Check {
	return r.Checks[slices.IndexFunc(r.Checks, func(c Check) bool { return c.ID == id })]
}

func describe(findings []Finding) (text string) {
	for _, f := range findings {
		text += fmt.Sprintf("\n  line %d: %s %s: %s", f.Line, f.Severity, f.Check, f.Message)
	}
	return text
}

// wantFinding verifies that a check has a finding at a line that contains a text.
func wantFinding(t *testing.T, text string, result *Result, id, at string) {
	t.Helper()
	lines := strings.Split(text, "\n")
	if !slices.ContainsFunc(result.Findings, func(f Finding) bool { return f.Check == id && strings.Contains(lines[f.Line-1], at) }) {
		t.Errorf("want a finding of %s at the line with %q, got:%s", id, at, describe(result.Findings))
	}
}

const (
	listener    = `address       = "[::]:8200"`
	mlock       = "disable_mlock = true"
	seal        = `seal "awskms" {}`
	firstEnv    = "          env:\n"
	probe       = "          readinessProbe:\n"
	podSpec     = "      serviceAccountName: vault\n"
	containers  = "      containers:\n"
	passthrough = `ssl-passthrough: "true"`
	initOutput  = `{"recovery_keys_b64": ["KLpkAXIZjHf3LON2rh3HCtY2i7IvxhIP6FIfy6uWhyBT"], "recovery_keys_shares": 1, "recovery_keys_threshold": 1, "root_token": "hvs.Zk3Qw8LmN2pR7tVx4YbC6dFg"}`
	httpRoute   = `{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: web}, spec: {parentRefs: [{name: shared}], hostnames: [v.example.com], rules: [{backendRefs: [{name: vault-active}]}]}}`
)

func addSetting(line string) []string  { return []string{mlock, mlock + "\n    " + line} }
func addListener(line string) []string { return []string{listener, listener + "\n      " + line} }
func addEnv(item string) []string {
	return []string{firstEnv, firstEnv + "            - " + item + "\n"}
}

func withoutTLS() []string {
	return slices.Concat(addListener("tls_disable = true"), []string{"https://vault-internal", "http://vault-internal"},
		addEnv("{name: VAULT_ADDR, value: 'http://127.0.0.1:8200'}"))
}

// defects are manifests in which one check fails, with a part of the line of its finding.
var defects = []struct {
	check, at string
	edits     []string
}{
	{"ACT-01", "vault-active", []string{`service_registration "kubernetes" {}`, ""}},
	{"ACT-02", "selector: {app: vault} # all", []string{`{app: vault, vault-active: "true"}`, "{app: vault} # all"}},
	{"ACT-03", "publishNotReadyAddresses: yes", []string{"publishNotReadyAddresses: false", "publishNotReadyAddresses: yes"}},
	{"BOOT-01", `storage "s3"`, []string{`storage "raft" {`, "storage \"s3\" {\n      bucket = \"vault\""}},
	{"BOOT-09", "enable_unauthenticated_access", addSetting(`enable_unauthenticated_access = ["rekey"]`)},
	{"ISO-01", "# of the pods", []string{"nodeSelector: {dedicated: vault}", ""}},
	{"ISO-01", "nodeSelector", []string{"tolerations: [{key: dedicated, value: vault, effect: NoSchedule}]", ""}},
	{"ISO-02", "podAntiAffinity", []string{"hostname, labelSelector: {matchLabels: {app: vault", "hostname, labelSelector: {matchLabels: {app: other"}},
	{"ISO-03", "topologySpreadConstraints", []string{"DoNotSchedule", "ScheduleAnyway"}},
	{"ISO-04", "allowPrivilegeEscalation: true", []string{"allowPrivilegeEscalation: false", "allowPrivilegeEscalation: true"}},
	{"ISO-04", "hostNetwork", []string{podSpec, podSpec + "      hostNetwork: true\n      dnsPolicy: ClusterFirstWithHostNet\n"}},
	{"ISO-05", "ingress:", []string{`namespaceSelector: {matchLabels: {vault-client: "true"}}`, "namespaceSelector: {}"}},
	{"ISO-05", "ingress:", []string{"ports: [{port: 8200}]\n  egress", "ports: [{port: 8201}]\n  egress"}},
	{"ISO-05", "ingress", []string{"[Ingress, Egress]", "[Egress]", "# of the pods", "# without ingress rules"}},
	{"ISO-06", "egress:", []string{seal, `seal "transit" {}`}},
	{"ISO-06", "# of the pods", []string{"ports: [{port: 8200}, {port: 8201}]", "ports: [{port: 8200}]"}},
	{"ISO-07", "rules:", []string{"resourceNames: [vault-0, vault-1, vault-2], ", ""}},
	{"ISO-07", "rules:", []string{"[get, patch]", "[get]"}},
	{"ISO-07", "cluster-admin", []string{"kind: Role, name: vault-labels", "kind: ClusterRole, name: cluster-admin"}},
	{"ISO-08", `storage "raft"`, []string{mlock, ""}},
	{"ISO-09", "maxUnavailable: 2", []string{"maxUnavailable: 1", "maxUnavailable: 2"}},
	{"ISO-09", "IfHealthyBudget", []string{"AlwaysAllow", "IfHealthyBudget"}},
	{"ISO-10", "shareProcessNamespace", []string{containers, "      shareProcessNamespace: true\n" + containers +
		"        - {name: bootstrap, image: sidecar, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}\n"}},
	{"ISO-11", "stringData", []string{"", "apiVersion: v1\nkind: Secret\nmetadata: {name: init}\nstringData:\n  init.json: '" + initOutput + "'"}},
	{"ISO-13", "secret_key", []string{seal, "seal \"awskms\" {\n      secret_key = \"Zk3Qw8\"\n    }"}},
	{"OPS-05", "raw_storage_endpoint", addSetting("raw_storage_endpoint = true")},
	{"OPS-05", "unauthenticated_metrics_access", addListener("telemetry { unauthenticated_metrics_access = true }")},
	{"OPS-08", "log_level", addSetting(`log_level = "trace"`)},
	{"OPS-08", "VAULT_LOG_LEVEL", addEnv("{name: VAULT_LOG_LEVEL, value: debug}")},
	{"OPS-10", "replicas: 4", []string{"replicas: 3", "replicas: 4", "vault-2]", "vault-2, vault-3]"}},
	{"OPS-11", "VAULT_CLUSTER_ADDR", []string{"$(VAULT_K8S_POD_NAME).vault-internal:8201", "vault-0.vault-internal:8201"}},
	{"OPS-12", "livenessProbe", []string{probe, "          livenessProbe: {httpGet: {path: /v1/sys/health, port: 8200}}\n" + probe}},
	{"OPS-17", "VAULT_API_ADDR", []string{`value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8200`, `value: "https://$(POD_IP):8200`}},
	{"OPS-18", "disable_mlock = false", addSetting("disable_mlock = false")},
	{"OPS-18", "max_lease_ttl", addSetting(`max_lease_ttl = "one week"`)},
	{"OPS-19", `storage "raft"`, []string{seal, "", ", {port: 443}", ""}},
	{"OPS-21", `storage "raft"`, []string{`path = "/vault/data"`, `path = "/tmp/data"`}},
	{"OPS-23", "tls.crt: invalid", []string{"", "apiVersion: v1\nkind: Secret\nmetadata: {name: vault-tls}\nstringData:\n  ca.crt: invalid\n  tls.crt: invalid\n  tls.key: invalid"}},
	{"OPS-26", "retry_join", []string{"//vault-internal:8200", "//vault-internal:8300"}},
	{"OPS-26", "retry_join", inRetryJoin(`leader_ca_cert = "/vault/tls/ca.crt"`)},
	{"OPS-29", "replicas: 2", injector(2, "")},
	{"OPS-34", "limits", []string{"limits: {memory: 512Mi}", "limits: {memory: 512m}"}},
	{"OPS-37", "command", withShell(startVault + "; echo stopped")},
	{"OPS-38", `seal "transit"`, append(transitToken, seal, `seal "transit" { address = "https://vault-active:8200", key_name = "k", mount_path = "transit" }`, ", {port: 443}", "", "{port: 6443}", "{port: 6443}, {port: 8200}")},
	{"TLS-01", "ssl-passthrough", terminated},
	{"TLS-01", "HTTPRoute", []string{"", httpRoute}},
	{"TLS-02", "secretName: public", []string{"  rules:\n    - host", "  tls: [{secretName: public}]\n  rules:\n    - host"}},
	{"TLS-03", "rules:", []string{"- host: vault.example.com\n      http:", "- http:"}},
	{"TLS-04", "kind: Route", []string{"", "{apiVersion: route.openshift.io/v1, kind: Route, metadata: {name: web}, spec: {host: v.example.com, to: {name: vault-active}}}"}},
	{"TLS-05", "tls_disable = 1", addSetting("listener \"tcp\" {\n      address = \"127.0.0.1:8100\"\n      tls_disable = 1\n    }")},
	{"TLS-06", "tls_min_version", addListener(`tls_min_version = "tls10"`)},
	{"TLS-06", "tls_cipher_suites", addListener(`tls_cipher_suites = "TLS_RSA_WITH_3DES_EDE_CBC_SHA"`)},
	{"TLS-07", "http://vault-0", []string{"retry_join {", "retry_join { leader_api_addr = \"http://vault-0.vault-internal:8200\" }\n      retry_join {"}},
	{"TLS-08", "readinessProbe", []string{"[vault, status]", "[vault, status, -tls-skip-verify]"}},
	{"TLS-08", "VAULT_SKIP_VERIFY", addEnv(`{name: VAULT_SKIP_VERIFY, value: "true"}`)},
	{"TLS-12", "max-age=60", addListener(`custom_response_headers { "default" = { "Strict-Transport-Security" = ["max-age=60"] } }`)},
}

func TestDefects(t *testing.T) {
	for _, d := range defects {
		t.Run(d.check, func(t *testing.T) {
			text := edited(t, d.edits...)
			result := run(t, text, Options{})
			wantFinding(t, text, result, d.check, d.at)
			if got := written(t, result.WriteText); strings.Contains(got, "KLpkAXIZ") || strings.Contains(got, "Zk3Qw8") {
				t.Errorf("the output contains a key or a token:\n%s", got)
			}
			if failed := idsOf(result.checksWith(Failed)); failed != d.check {
				t.Errorf("failed checks are %q:%s", failed, describe(result.Findings))
			}
			if blocks := result.check(d.check).Level == report.Must; (result.Verdict == Failed) != blocks || (result.Count(Error) > 0) != blocks {
				t.Errorf("verdict %s with %d errors", result.Verdict, result.Count(Error))
			}
		})
	}
}

func TestValidManifests(t *testing.T) {
	result := run(t, validManifests, Options{})
	if result.Verdict != Passed || len(result.Findings) > 0 {
		t.Errorf("verdict %s:%s", result.Verdict, describe(result.Findings))
	}
	if got := idsOf(result.checksWith(Passed)); got != "ACT-03, ISO-09, OPS-12, OPS-21" {
		t.Errorf("%s passed in full, although manifests decide only a part of the other checks", got)
	}
	if c := result.check("RES-01"); c.Status != NotChecked {
		t.Errorf("a fault is %s", c.Status)
	}
	if !slices.ContainsFunc(result.Notes, func(note string) bool { return strings.Contains(note, "Secret vault/vault-tls") }) {
		t.Errorf("the absent Secret is not in the notes: %q", result.Notes)
	}
	for _, c := range slices.Concat(result.checksWith(Passed), result.checksWith(Partial)) {
		covered := c.ID == "OPS-24" || c.ID == "OPS-32" || c.ID == "OPS-36" // these only warn
		for _, d := range defects {
			covered = covered || d.check == c.ID
		}
		if !covered {
			t.Errorf("no manifest in defects makes %s fail", c.ID)
		}
	}
}

func TestHardenedStack(t *testing.T) {
	objects, err := stack.Render(stack.Options{Custody: stack.Custody{Project: "any", Audience: "any"}})
	if err != nil {
		t.Fatal(err)
	}
	text, err := objects.YAML()
	if err != nil {
		t.Fatal(err)
	}
	result := run(t, string(text), Options{})
	if len(result.checksWith(Failed)) > 0 || slices.ContainsFunc(result.Findings, func(f Finding) bool { return f.Check == "OPS-21" }) {
		t.Errorf("findings:%s", describe(result.Findings))
	}
}

func TestUnknownSettingsDoNotFail(t *testing.T) {
	noSeal := []string{seal, "", ", {port: 443}", ""}
	for name, c := range map[string]struct {
		edits  []string
		opts   Options
		check  string
		status Status
	}{
		"seal in envFrom":           {edits: append(noSeal, firstEnv, "          envFrom: [{secretRef: {name: seal}}]\n"+firstEnv), check: "OPS-19", status: NotChecked},
		"seal in a variable":        {edits: append([]string{seal, ""}, addEnv("{name: VAULT_SEAL_TYPE, value: gcpckms}")...), check: "OPS-19", status: Partial},
		"unsealer in target file":   {edits: noSeal, opts: Options{Target: target.File{Unsealer: "our operator"}}, check: "OPS-19", status: Partial},
		"encrypted Secret":          {edits: []string{"", `{apiVersion: v1, kind: Secret, metadata: {name: vault-tls}, stringData: {tls.crt: "ENC[AES256_GCM,data:x]"}}`}, check: "OPS-23", status: Partial},
		"account and PVC elsewhere": {edits: []string{"serviceAccountName: vault", "serviceAccountName: other", "      volumes:\n", "      volumes:\n        - {name: audit, persistentVolumeClaim: {claimName: audit}}\n"}, check: "OPS-23", status: Partial},
		"Cilium":                    {edits: []string{"[Ingress, Egress]", "[Egress]", "", "{apiVersion: cilium.io/v2, kind: CiliumNetworkPolicy, metadata: {name: vault}}"}, check: "ISO-05", status: NotChecked},
		"no ingress":                {edits: []string{"name: vault-active, port", "name: other, port"}, check: "TLS-01", status: NotChecked},
		"image without a version":   {edits: []string{"vault:2.0.4", "vault:latest"}, check: "BOOT-09", status: NotChecked},
		"duplicate before 1.21":     {edits: append(addSetting(mlock), "vault:2.0.4", "vault:1.20.4"), check: "OPS-18", status: Partial},
		"duplicate in OpenBao":      {edits: append(addSetting(mlock), "hashicorp/vault:2.0.4", "openbao/openbao:2.5.0"), check: "OPS-18", status: Partial},
		"one replica":               {edits: []string{"replicas: 3", "replicas: 1"}, check: "ISO-09", status: NotApplicable},
		"metrics on another port":   {edits: []string{seal, seal + "\n    listener \"tcp\" {\n      address = \":9102\"\n      tls_cert_file = \"/vault/tls/tls.crt\"\n      tls_key_file = \"/vault/tls/tls.key\"\n      telemetry { unauthenticated_metrics_access = true }\n    }"}, check: "OPS-05", status: Partial},
		"service mesh":              {edits: append(withoutTLS(), "labels: {app: vault}", "labels: {app: vault, sidecar.istio.io/inject: 'true'}", "name: vault-active, port", "name: other, port"), check: "TLS-05", status: NotChecked},
		"invalid object elsewhere":  {edits: []string{"", "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: web}, spec: {replicas: many}}"}, check: "OPS-21", status: Passed},
	} {
		t.Run(name, func(t *testing.T) {
			result := run(t, edited(t, c.edits...), c.opts)
			if got := result.check(c.check); got.Status != c.status || result.Verdict != Passed {
				t.Errorf("%s is %s (%s), want %s; verdict %s:%s", c.check, got.Status, got.Reason, c.status, result.Verdict, describe(result.Findings))
			}
		})
	}
}

func acceptedFile(t *testing.T, check, until string) string {
	path := filepath.Join(t.TempDir(), "accepted.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, "- {check: %s, reason: planned, owner: platform, until: %s}\n", check, until), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestAcceptedFindings(t *testing.T) {
	plaintext := edited(t, withoutTLS()...)
	for until, want := range map[string]Severity{"2999-01-01": Accepted, "2001-01-01": Error} {
		result := run(t, plaintext, Options{Accepted: acceptedFile(t, "TLS-05", until)})
		if len(result.Findings) != 1 || result.Findings[0].Severity != want || !strings.Contains(result.Findings[0].Acceptance, until) {
			t.Errorf("until %s: want one finding that is %s:%s", until, want, describe(result.Findings))
		}
		if passed := result.Verdict == Passed; passed != (want == Accepted) {
			t.Errorf("until %s: verdict %s", until, result.Verdict)
		}
		if got := idsOf(result.checksWith(Blocked)); got != "TLS-01, TLS-06, TLS-07, TLS-08, TLS-12" {
			t.Errorf("blocked checks are %s", got)
		}
	}
}

func TestInvalidManifests(t *testing.T) {
	for want, edits := range map[string][]string{
		"spec.replicas of StatefulSet vault/vault must be an integer": {"replicas: 3", "replicas: hunter2"},
		"must be a string: put the value in quotes":                   addEnv("{name: PIN, value: 123456}"),
		"has an invalid value":                                        {"  namespace: vault\n", "  namespace: vault\n  creationTimestamp: hunter2\n"},
		"cpu of StatefulSet vault/vault is not a Kubernetes quantity": {"cpu: 250m", "cpu: hunter2"},
		"write it like 512Mi":                                         {"10Gi", "hunter2"},
		"write it as 512M, or as 512Mi":                               {"512Mi", "512mb"},
		"is too large":                                                addEnv("{name: A, value: " + strings.Repeat("a", 2<<20) + "}"),
		"has 0 replicas":                                              {"replicas: 3", "replicas: 0"},
		"has 2000000000 replicas":                                     {"replicas: 3", "replicas: 2000000000"},
		"does not match the labels":                                   {"      labels: {app: vault}", ""},
	} {
		_, err := Run(t.Context(), parse(t, edited(t, edits...)), Options{})
		if err == nil || !strings.HasPrefix(err.Error(), "vault.yaml:") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "123456") {
			t.Errorf("got %v, want the position and %q without the value", err, want)
		}
	}
}

func TestMisspelledField(t *testing.T) {
	text := edited(t, probe, "          livenesProbe: {}\n"+probe, "  name: vault\n  labels", "  name: VAULT\n  labels")
	result := run(t, text, Options{})
	wantFinding(t, text, result, inputID, "livenesProbe")
	wantFinding(t, text, result, inputID, "name: VAULT")
}

func TestUpgrade(t *testing.T) {
	const image = "vault:2.0.4"
	for name, c := range map[string]struct {
		base, next []string
		to         string
		check, at  string
	}{
		"harmless change":   {next: []string{"cpu: 250m", "cpu: 500m", "10Gi", "10240Mi"}},
		"new version":       {base: []string{image, "vault:2.0.3"}},
		"larger volumes":    {next: []string{"10Gi", "20Gi"}, check: "immutable-fields", at: "volumeClaimTemplates"},
		"default policy":    {next: []string{"podManagementPolicy: Parallel", "podManagementPolicy: OrderedReady"}, check: "immutable-fields", at: "podManagementPolicy"},
		"other seal":        {next: []string{seal, `seal "gcpckms" {}`}, check: "next-start", at: `seal "gcpckms"`},
		"other path":        {next: []string{`"/vault/data"`, `"/vault/data/raft"`}, check: "next-start", at: `storage "raft"`},
		"other storage":     {base: []string{`storage "raft"`, `storage "file"`}, check: "next-start", at: `storage "raft"`},
		"renamed workload":  {base: []string{"  name: vault\n  namespace", "  name: old\n  namespace"}, check: "next-start", at: "image:"},
		"downgrade":         {next: []string{image, "vault:2.0.3"}, check: "downgrade", at: "image:"},
		"breaking, by flag": {next: append(addSetting("disable_mlock = 1"), image, "vault:1.20.4"), to: "1.21.4", check: "duplicate-settings", at: "disable_mlock = 1"},
	} {
		t.Run(name, func(t *testing.T) {
			text, opts := edited(t, c.next...), Options{To: c.to}
			if c.to == "" {
				opts.Base = parse(t, edited(t, c.base...))
			}
			result := run(t, text, opts)
			if failed := idsOf(result.checksWith(Failed)); failed != c.check || (result.Verdict == Passed) != (c.check == "") {
				t.Fatalf("verdict %s, failed checks %q, want %q:%s", result.Verdict, failed, c.check, describe(result.Findings))
			}
			if c.check != "" {
				wantFinding(t, text, result, c.check, c.at)
				opts.Accepted = acceptedFile(t, c.check, "2999-01-01")
				if verdict := run(t, text, opts).Verdict; verdict != Passed {
					t.Errorf("verdict %s with the finding accepted", verdict)
				}
			}
		})
	}
	for to, want := range map[string]string{"1.21.4": "older than this Vault", "latest": "not a Vault version", "a b": "invalid --to"} {
		if _, err := Run(t.Context(), parse(t, validManifests), Options{To: to}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--to %s: got %v, want %q", to, err, want)
		}
	}
}

// BenchmarkLint parses and evaluates one Vault, alone and among the other objects of a large repository.
func BenchmarkLint(b *testing.B) {
	other := strings.NewReplacer("kind: StatefulSet", "kind: Deployment", "hashicorp/vault", "example/web", "- name: vault", "- name: web", "[vault, server,", "[web,")
	for _, objects := range []int{0, 5000} {
		var text strings.Builder
		text.WriteString(validManifests)
		for i := range objects / (strings.Count(validManifests, "\n---\n") + 1) {
			text.WriteString("---\n" + strings.ReplaceAll(other.Replace(validManifests), "vault", fmt.Sprint("app", i)))
		}
		b.Run(fmt.Sprint(objects, " other objects"), func(b *testing.B) {
			b.SetBytes(int64(text.Len()))
			for b.Loop() {
				if result := run(b, text.String(), Options{}); len(result.Findings) > 0 {
					b.Fatal(describe(result.Findings))
				}
			}
		})
	}
}
