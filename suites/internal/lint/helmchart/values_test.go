package helmchart

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// chartWith copies the test chart to a subdirectory of the result, and adds pairs of a name and a text to the result.
func chartWith(t *testing.T, subdirectory string, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	err := os.CopyFS(filepath.Join(dir, subdirectory), os.DirFS(testChart))
	for pair := range slices.Chunk(files, 2) {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, pair[0]), []byte(pair[1]), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// wantOutcomes verifies the only warning or the refusal for each text. An empty outcome means neither.
func wantOutcomes(t *testing.T, chart string, outcomes [][2]string) {
	t.Helper()
	for _, c := range outcomes {
		var got []string
		if set, err := read(t, Options{Chart: chart}, "in.yaml", c[0]); err != nil {
			_, message, _ := strings.Cut(err.Error(), "in.yaml:")
			got = append(got, "refused "+message)
		} else {
			for _, w := range set.Warnings {
				got = append(got, fmt.Sprintf("%d: %s", w.Line, w.Message))
			}
		}
		if all := strings.Join(got, "\n"); len(got) != min(len(c[1]), 1) || !strings.HasPrefix(all, c[1]) || strings.Contains(all, canary) {
			t.Errorf("got %q, want %q for:\n%s", got, c[1], c[0])
		}
	}
}

func TestIgnoredValues(t *testing.T) {
	chart := chartWith(t, ".", "values.yaml", "server: {replicas: 1, tag: 1.21.4, env: {}, dev: {enabled: false}, livenessProbe: {enabled: false}, affinity: '', config: '', ha: {enabled: false, size: 3}, other: ''}",
		"templates/more.yaml", `apiVersion: v1
kind: ConfigMap
metadata: {name: more}
data:
  random: "{{ randAlphaNum 20 }}"
  name: "{{ .Values.nameOverride | default "vault" }}"
  flag: "{{ if .Values.server.flag }}on{{ end }}"
  size: "{{ if .Values.server.ha.enabled }}{{ .Values.server.ha.size }}{{ end }}"
  hosts: "{{ range .Values.server.hosts }}{{ .host | b64enc }}{{ end }}"
`)
	wantOutcomes(t, chart, [][2]string{
		{"server:\n  replica: 3", "2: server.replica is unused"},
		{"server:\n  afinity: null", "2: server.afinity is unused"},
		{"server: {replicas: 3}\nha: {enabled: true, size: 5}", "2: ha is unused"},
		{"server:\n  other: |\n    " + canary, "2: server.other is unused"},
		{"server: {ha: {size: 5}}", "1: server.ha.size is unused, because chart vault ignores it: set server.ha.enabled"},
		{"server:\n  hosts:\n    - host: first\n      paht: /second", "4: server.hosts.0.paht is unused"},
		{"server: {ha: {enabled: true, size: 5}}", ""},
		{"server: {ha: {enabled: false, size: 5}}", ""},
		{"server: {ha: {size: 3}, env: {A: b}, flag: anything}", ""},
		{"nameOverride: vault", ""},
		{`server: {flag: ["first\nsecond"]}`, ""},
		{"server: {dev: {enabled: 'false'}}", "1: server.dev.enabled has another type"},
		{"server: {replicas: '4'}", "1: server.replicas has another type"},
		{"global: {a: b}\nconsul: {server: {replicas: 3}}", "refused 2: no key belongs to chart vault"},
		{"server.replicas: 3", "refused 1: no key belongs"},
		{flux + "  values: {vault: {server: {replicas: 3}}}", "refused 7: no key belongs"},
		{"vault: {server: {}}\nvault-dr: {server: {}}", "refused 1: there are values for chart vault both under"},
		{"server: {}\nvault: {server: {}}", "refused 2: there are values"},
		{flux + "  value: {server: {replicas: 3}}", "7: spec.value is unused"},
		{argo + "      valueObject: {}", "11: spec.source.helm.valueObject is unused"},
		{argo + "      valuesObject: {}\n      values: 'a: b'", "12: helm.values is unused"},
		{argo + "      values: |\n        server: {replicas: 3}\n        server: {}", "13: this key is repeated"},
		{argo + "      parameters: [{name: sever.replicas, value: '3'}]", "11: sever is unused"},
	})
}

func TestOnlyAnExplicitlyEmptyFileSelectsTheDefaults(t *testing.T) {
	if set, err := read(t, Options{Chart: testChart}, "in.yaml", "# staging\n{}"); err != nil || len(set.Vaults()) != 1 {
		t.Errorf("the chart was not rendered for {}: %v", err)
	}
	for _, text := range []string{"", "# server: {}", "[]"} {
		_, err := read(t, Options{Chart: testChart}, "in.yaml", text)
		if err == nil || !strings.Contains(err.Error(), "write {}") {
			t.Errorf("%q: got %v, want a refusal that suggests {}", text, err)
		}
	}
}

func TestValuesReachTheChart(t *testing.T) {
	inGit := strings.Replace(argo, "chart: vault", "path: umbrella", 1)
	for text, want := range map[string]int{
		"global: {domain: a}\nconsul: {server: {replicas: 5}}\nvault:\n  enabled: true\n  server: {replicas: 2}": 5,
		"hashicorp-vault:\n  server: {replicas: 2}\nvault-operator: {size: '${SIZE}'}":                           2,
		inGit + "      parameters: [{name: vault.server.replicas, value: '2'}]":                                  11,
		flux + "  values:\n    server:\n      replicas: ${COUNT:=2}":                                             9,
		"server:\n  replicas: ${COUNT:-2}\n  tag: ${MAJOR=2}.0.${PATCH:=4}":                                      2,
	} {
		set, vault := render(t, "in.yaml", text)
		_, line := set.Origin(vault.File, vault.FieldLine("spec", "replicas"))
		if got := rootOf(vault.Object).at("spec", "replicas").text(); got != "2" || line != want || len(set.Warnings) > 0 || len(set.Notes) != 2 {
			t.Errorf("got %s replicas from line %d, with %q and %q for:\n%s", got, line, set.Warnings, set.Notes, text)
		}
	}
}

func TestValuesOutsideAnUmbrellaChartGetAWarning(t *testing.T) {
	set, _ := render(t, "umbrella.yaml", "vault: {server: {replicas: 2}}", "flat.yaml", "server: {tag: 2.0.4}")
	if len(set.Warnings) != 1 || filepath.Base(set.Warnings[0].File) != "flat.yaml" {
		t.Errorf("got the warnings %v, want one about flat.yaml", set.Warnings)
	}
}

func TestPlaceholders(t *testing.T) {
	outcomes := [][2]string{
		{"server:\n  config: |\n    # ${COMMENT}\n    a = \"${A:=b}${KEY}\"", "4: server.config has the placeholder ${KEY}"},
		{"server: {env: {A: '$${ESCAPED}', B: $(POD_IP), SCRIPT: 'echo ${HOME}'}}", ""},
		{"server: {config: '{{ if true }}{{ .Release.Name }}{{ end }}'}", ""},
		{"server: {config: '{{ region }}'}", "refused 1: server.config has the placeholder {{ region }}"},
		{argo + "      valuesObject: {server: {tag: '${TAG:=" + canary + "}'}}", "11: server.tag has the placeholder ${TAG"},
	}
	for _, text := range []string{"${A}", "${var.a}", "${{ vars.A }}", "$REGION", "$ARGOCD_ENV_A", "<path:a#b>", "<region>", "ref+vault://a", "ENC[" + canary + "]", "#{a}#", "__A__", "{{name}}"} {
		outcomes = append(outcomes, [2]string{"server:\n  env: {A: '" + text + "'}", "2: server.env.A has the placeholder"})
	}
	wantOutcomes(t, testChart, outcomes)
}

const schema = `{"properties": {"server": {"properties": {"replicas": {"type": "integer"}, "tag": {"pattern": "^\\d"}, "dev": {"properties": {"enabled": true}, "additionalProperties": false}}}}}`

func TestSchema(t *testing.T) {
	wantOutcomes(t, chartWith(t, ".", "values.schema.json", schema), [][2]string{
		{"server:\n  replicas: '4'", "refused 2: server.replicas has type string, but must be integer"},
		{"server:\n  tag: " + canary, "refused 2: server.tag violates the rule pattern"},
		{"server:\n  dev:\n    enable: true", "refused 3: server.dev.enable is not allowed"},
		{"server:\n  replicas: ${COUNT}", "2: server.replicas has the placeholder"},
		{argo + "      skipSchemaValidation: true\n      valuesObject: {server: {tag: latest}}", "12: server.tag violates"},
	})
}

func TestUmbrellaChart(t *testing.T) {
	const metadata = "{apiVersion: v2, name: platform, version: 1.0.0, dependencies: [{name: vault, version: '*', alias: store, condition: store.enabled, tags: [secrets]}]}"
	wantOutcomes(t, chartWith(t, "charts/vault", "Chart.yaml", metadata, "charts/vault/values.schema.json", schema), [][2]string{
		{"store: {enabled: true, server: {replicas: 3}}\ntags: {secrets: true}", ""},
		{"store: {server: {replica: 3}}", "1: store.server.replica is unused"},
		{"store: {server: {replicas: '3'}}", "refused 1: store.server.replicas has type string"},
		{"server: {replicas: 3}", "refused 1: no key belongs to chart platform"},
	})
}
