package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/cli/lifecycle"
)

// planOf returns the plan of certify for a command line, on a kind cluster named vp.
func planOf(t *testing.T, args string) (opts conformance.Options, n lifecycle.Needs, err error) {
	t.Helper()
	c := callFor(t, "certify "+args)
	c.Kind.Cluster = "vp"
	return c.plan(c.options)
}

func TestPlan(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("namespace: x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]struct {
		namespace, cluster string
		tenants            bool
	}{
		"":                                    {"vault", "vp", true},
		"--profile smoke":                     {"vault", "vp", false},
		"--profile vault":                     {"vault", "vp", false},
		"--profile tenancy":                   {"vault", "vp", true},
		"--run-checks TLS-*":                  {"vault", "vp", false},
		"--profile smoke --run-checks TEN-01": {"vault", "vp", true},
		"--namespace vault-plain":             {"vault-plain", "vp", false},
		"--target " + file:                    {"", "vp", false},
		"--tenant-kubeconfig " + file:         {"vault", "vp", false},
		"--kubeconfig " + file + " --run-checks TLS-0*":               {"", "", false},
		"--kubeconfig " + file + " --list":                            {"", "", false},
		"--kubeconfig " + file + " --yes --tenant-kubeconfig " + file: {"", "", false},
		"--kubeconfig " + file + " --profile any --context a":         {"", "", false},
		"--profile any --context a":                                   {"", "", false},
		"--cluster-name production":                                   {"vault", "production", true},
	} {
		opts, n, err := planOf(t, args)
		if err != nil || opts.Namespace != want.namespace || opts.ClusterName != want.cluster || n.Tenants != want.tenants {
			t.Errorf("%q: namespace %q, cluster %q, tenants %v (%v); want %+v", args, opts.Namespace, opts.ClusterName, n.Tenants, err, want)
		}
	}
}

// Nothing may be created for a run with a mistake in its flags.
func TestInvalidFlagsAreReportedFirst(t *testing.T) {
	isolate(t)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(kubeconfig, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"--kubeconfig " + kubeconfig:  "run `vaultproof audit` (read-only)",
		"--profile smok":              `unknown profile "smok"`,
		"--run-checks NO-*":           "no check matches",
		"--seed x":                    `invalid --seed "x": must be a non-negative integer`,
		"--trials -1":                 `invalid --trials "-1": must be a non-negative integer, such as 3`,
		"--budgets /absent":           "cannot read the budgets file: open /absent",
		"--baseline /absent":          "/absent",
		"--target /absent":            "cannot read the target file: open /absent",
		"--kubeconfig /absent":        "--kubeconfig",
		"--tenant-kubeconfig /absent": "--tenant-kubeconfig",
		"--terraform /absent":         "--terraform",
		"--walk 10s":                  "invalid --walk",
		"--dry-run -o json":           "prints only text",
	} {
		if _, _, err := execute(t, strings.Fields("certify "+args)...); ExitCode(err) != exitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

func TestList(t *testing.T) {
	isolate(t)
	out, log, err := execute(t, "certify", "--list", "--run-checks", "TLS-01")
	if err != nil || !strings.Contains(out, "TLS-01") || strings.Contains(out, "TLS-02") || !strings.Contains(log, "Checks: 1 ") {
		t.Errorf("it printed %q and %q (%v)", out, log, err)
	}
	out, log, err = execute(t, "certify", "--list", "--profile=smoke")
	if err != nil || strings.Contains(out, "RES-08") || !strings.Contains(log, "in profile smoke") || !strings.Contains(log, "inject a fault: 0") {
		t.Errorf("it printed %q and %q (%v)", out, log, err)
	}
	list := executeJSON[listing](t, "certify", "--list", "--profile", "failover", "-o", "json")
	effects := map[string]conformance.Effect{}
	for _, check := range list.Checks {
		effects[check.ID] = check.Effect
	}
	if list.Profile != "failover" || effects["RES-01"] != conformance.EffectFault || effects["REH-01"] != conformance.EffectRestart || effects["RES-10"] != conformance.EffectNone {
		t.Errorf("profile %q has the effects %v", list.Profile, effects)
	}
}

// This runs the suites as the program does, outside a Go test and through to the report.
func TestForbiddenClusterIsAnInfrastructureFailure(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer api.Close()
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	text := "apiVersion: v1\nkind: Config\ncurrent-context: a\ncontexts: [{name: a, context: {cluster: a}}]\nclusters: [{name: a, cluster: {server: '" + api.URL + "'}}]\n"
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	isolate(t)
	t.Setenv("KUBECONFIG", kubeconfig)
	artifacts := t.TempDir()
	out, _, err := execute(t, "certify", "--context", "a", "--profile", "smoke", "--artifacts", artifacts, "-ojson")
	var printed report.Report
	if err := json.Unmarshal([]byte(out), &printed); err != nil || printed.Verdict != report.Infrastructure || printed.Target.Cluster != api.URL {
		t.Errorf("standard output is not the report (%v):\n%s", err, out)
	}
	if ExitCode(err) != report.ExitCode(report.Infrastructure) {
		t.Errorf("got %v", err)
	}
	if r, err := report.Load(filepath.Join(artifacts, "latest")); err != nil || r.Verdict != report.Infrastructure || r.Profile != "smoke" {
		t.Errorf("the report is %+v (%v)", r, err)
	}
}

func TestOnlyTheNeededImagesAreBuilt(t *testing.T) {
	for args, want := range map[string]bool{
		"":                   false,
		"--profile smoke":    true,
		"--profile failover": false,
	} {
		if _, n, err := planOf(t, args); err != nil || n.WithoutChaosMesh != want {
			t.Errorf("%q: without Chaos Mesh: %t (%v), want %t", args, n.WithoutChaosMesh, err, want)
		}
	}
}
