package monitoring

import (
	"bytes"
	"flag"
	"io/fs"
	"os"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/deploy/deploytest"
)

var update = flag.Bool("update", false, "regenerate the generated files")

func TestPrometheusRuleIsMadeFromTheRules(t *testing.T) {
	for name, object := range generated {
		want, err := object()
		if err != nil {
			t.Fatal(err)
		}
		if *update {
			if err := os.WriteFile(name, want, 0o644); err != nil {
				t.Fatal(err)
			}
			continue
		}
		have, err := FS.ReadFile(name)
		if err != nil || !bytes.Equal(have, want) {
			t.Errorf("%s differs from %s (error %v): run go generate ./deploy/monitoring", name, RulesFile, err)
		}
	}
}

func TestPrometheusRuleHasTheFormOfTheOperator(t *testing.T) {
	object, err := PrometheusRule()
	if err != nil {
		t.Fatal(err)
	}
	var rule struct {
		APIVersion, Kind string
		Metadata         struct{ Name string }
		Spec             struct {
			Groups []struct {
				Name  string
				Rules []struct {
					Alert, Expr         string
					Labels, Annotations map[string]string
				}
			}
		}
	}
	if err := yaml.Unmarshal(object, &rule); err != nil {
		t.Fatal(err)
	}
	if rule.APIVersion != "monitoring.coreos.com/v1" || rule.Kind != "PrometheusRule" || rule.Metadata.Name == "" || len(rule.Spec.Groups) == 0 {
		t.Fatalf("the object is %+v", rule)
	}
	for _, g := range rule.Spec.Groups {
		for _, r := range g.Rules {
			if !strings.HasPrefix(r.Alert, "Vault") || r.Annotations["summary"] == "" || r.Annotations["action"] == "" {
				t.Errorf("alert %q has incomplete annotations: %v", r.Alert, r.Annotations)
			}
			if s := r.Labels["severity"]; s != "page" && s != "ticket" {
				t.Errorf("alert %s has severity %q, want page or ticket", r.Alert, s)
			}
		}
	}
}

func TestEveryFileIsYAML(t *testing.T) {
	files, err := fs.Glob(FS, "*.yaml")
	more, moreErr := fs.Glob(FS, "gke/*.yaml")
	if files = append(files, more...); err != nil || moreErr != nil || len(files) < 9 {
		t.Fatalf("%d files are embedded, errors %v, %v", len(files), err, moreErr)
	}
	for _, name := range files {
		text, err := FS.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for n, document := range strings.Split(string(text), "\n---\n") {
			var content map[string]any
			if err := yaml.UnmarshalStrict([]byte(document), &content); err != nil || len(content) == 0 {
				t.Errorf("document %d of %s: %d keys, error %v", n+1, name, len(content), err)
			}
		}
	}
}

// An object with the same name as one in the stack would overwrite it.
func TestNothingReplacesAPartOfTheStack(t *testing.T) {
	own := map[string]bool{}
	for _, o := range deploytest.Render(t, deploy.FS, "vault/base") {
		own[o.Kind+"/"+o.Name] = true
	}
	var all []string
	for _, name := range []string{"podmonitor.yaml", "gke/podmonitoring.yaml", "gke/collector.yaml"} {
		text, err := FS.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, strings.Split(string(text), "\n---\n")...)
	}
	for _, document := range all {
		var object struct {
			Kind     string
			Metadata struct{ Name string }
		}
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			t.Fatal(err)
		}
		if name := object.Kind + "/" + object.Metadata.Name; own[name] {
			t.Errorf("the stack has a %s of its own", name)
		}
	}
}

// Every scrape configuration has the job names that the rules select.
func TestScrapeConfigsMatchTheRules(t *testing.T) {
	for _, name := range []string{"podmonitor.yaml", "scrape.yaml", "gke/podmonitoring.yaml"} {
		text, err := FS.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"vault-sidecar\n", "/v1/sys/metrics", "vault-active.vault.svc", "scheme: https"} {
			if !bytes.Contains(text, []byte(want)) {
				t.Errorf("%s lacks %q", name, want)
			}
		}
	}
}

// generated are the files that are generated from RulesFile: for the Prometheus operator, and for Google Cloud Managed
// Service for Prometheus.
var generated = map[string]func() ([]byte, error){
	"prometheusrule.yaml": PrometheusRule,
	"gke/rules.yaml":      func() ([]byte, error) { return ruleObject("monitoring.googleapis.com/v1", "Rules") },
}
