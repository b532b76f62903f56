//go:build e2e

package e2e

import (
	"bufio"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
)

// namespace is the namespace of the tests' own Vault.
const namespace = "vault-audit"

func connect(t *testing.T) *rest.Config {
	config := harness.Config(t)
	config.QPS = -1
	return config
}

// install starts a Vault with file storage, which creates tokens much faster than Raft.
func install(t *testing.T) *thirdparty.Vault {
	kindenv.LoadVault(t, thirdparty.Setup{}.Version())
	setup := thirdparty.Standalone
	setup.Namespace = namespace
	vault, _ := setup.ForTest(t, connect(t))
	return vault
}

type result struct {
	*report.Report
	megabytes int64
}

func runAudit(t *testing.T, namespace string, with access) result {
	t.Helper()
	artifacts := harness.Reports(t, t.Name())
	run := harness.Command(t, "certify", "--profile", "audit", "--namespace", namespace,
		"--kubeconfig", with.kubeconfig, "--token-file", writeFile(t, "token", with.token), "--artifacts", artifacts)
	run.Cmd.Env = append(os.Environ(), "GOGC=100") // the default, which determines the peak memory
	started := time.Now()
	run.Run()
	took := time.Since(started)
	r := run.Report(artifacts)
	for _, c := range r.Checks {
		if c.Status == report.Inconclusive {
			t.Errorf("%s is inconclusive: %s", c.ID, c.Reason)
		}
	}
	usage, _ := run.Cmd.ProcessState.SysUsage().(*syscall.Rusage)
	t.Logf("%s in %s with %d MB", r.Verdict, took.Round(100*time.Millisecond), usage.Maxrss*1024/1e6)
	return result{r, usage.Maxrss * 1024 / 1e6}
}

// expectNothingDenied verifies that the documented permissions are complete. They omit only the creation of pods, and
// the Secrets and port-forwards of other namespaces.
func expectNothingDenied(t *testing.T, r result) {
	t.Helper()
	for _, c := range r.Checks {
		for _, warning := range c.Warnings {
			t.Logf("%s: %s", c.ID, warning)
			denied := strings.Contains(warning, "permission denied") || strings.Contains(warning, "is forbidden")
			omitted := []string{`resource "secrets"`, `cannot create resource "pods"`, `"pods/portforward" in API group "" in the namespace "ingress"`}
			if denied && !slices.ContainsFunc(omitted, func(text string) bool { return strings.Contains(warning, text) }) {
				t.Errorf("%s lacks a permission that deploy/audit should grant", c.ID)
			}
		}
	}
}

func TestHardenedStackIsCertified(t *testing.T) {
	vault, err := target.Find(t.Context(), connect(t), target.Options{Namespace: "vault"})
	harness.Must(t, err)
	r := runAudit(t, vault.Namespace, documentedAccess(t, vault, vault.WithProvisioner))
	expectNothingDenied(t, r)
	if r.Verdict != report.Certified {
		t.Errorf("the verdict is %s:\n%s", r.Verdict, strings.Join(r.Reasons, "\n"))
	}
}

// The run has a root token and cluster-admin, so that only vaultproof itself keeps it from writing.
func TestAuditCreatesNothing(t *testing.T) {
	vault := install(t)
	harness.Must(t, vault.AsRoot(t.Context(), func(c *api.Client) error {
		if err := addAuthMount(t.Context(), c, "kubernetes"); err != nil {
			return err
		}
		return c.Sys().EnableAuditWithOptions("stdout", &api.EnableAuditOptions{Type: "file", Options: map[string]string{"file_path": "stdout"}})
	}))
	created := watchCreations(t, vault.Target.Config)
	r := runAudit(t, namespace, access{harness.Kubeconfig(), vault.Token})
	if policies := expect.Check(t, r.Report, "ISO-05"); policies.Status != report.Failed {
		t.Errorf("ISO-05 is %s for a Vault without a NetworkPolicy, want the finding of lint", policies.Status)
	}
	if names := created(); len(names) > 0 {
		t.Errorf("the run created %v", names)
	}

	log, err := vault.Target.Log(t.Context(), "vault-0", vault.Target.Container, false)
	harness.Must(t, err)
	defer log.Close()
	lookups := 0
	lines := bufio.NewScanner(log)
	for lines.Buffer(nil, 1<<20); lines.Scan(); {
		var entry struct {
			Type    string
			Request struct{ Operation, Path string }
		}
		_, text, _ := strings.Cut(lines.Text(), " ") // after the timestamp
		if json.Unmarshal([]byte(text), &entry) != nil || entry.Type != "request" {
			continue
		}
		switch request := entry.Request; {
		case request.Path == "auth/token/lookup-accessor":
			lookups++
		case request.Operation == "read", request.Operation == "list":
		case !slices.Contains([]string{"sys/leases/lookup", "sys/capabilities-self", "sys/audit/test"}, request.Path):
			t.Errorf("Vault's audit log has the operation %s on %s", request.Operation, request.Path)
		}
	}
	harness.Must(t, lines.Err())
	if lookups == 0 {
		t.Error("Vault's audit log has none of the run's token lookups, so it proves nothing")
	}
}

// watchCreations returns a function that lists the objects created since, even if they were deleted again.
func watchCreations(t *testing.T, config *rest.Config) func() []string {
	client, err := dynamic.NewForConfig(config)
	harness.Must(t, err)
	resources := []schema.GroupVersionResource{{Group: "coordination.k8s.io", Version: "v1", Resource: "leases"}}
	for _, core := range []string{"pods", "configmaps", "secrets", "serviceaccounts"} {
		resources = append(resources, schema.GroupVersionResource{Version: "v1", Resource: core})
	}
	var replays []func() []string
	for _, resource := range resources {
		for _, ns := range []string{namespace, target.SystemNamespace} {
			objects := client.Resource(resource).Namespace(ns)
			list, err := objects.List(t.Context(), metav1.ListOptions{Limit: 1})
			harness.Must(t, err)
			replays = append(replays, func() (names []string) {
				w, err := objects.Watch(t.Context(), metav1.ListOptions{ResourceVersion: list.GetResourceVersion(), TimeoutSeconds: new(int64(1))})
				harness.Must(t, err)
				defer w.Stop()
				for event := range w.ResultChan() {
					if event.Type == watch.Error {
						t.Fatalf("watching %s: %v", resource.Resource, event.Object)
					}
					if object, ok := event.Object.(metav1.Object); ok && event.Type == watch.Added {
						names = append(names, resource.Resource+" "+ns+"/"+object.GetName())
					}
				}
				return names
			})
		}
	}
	return func() (names []string) {
		for _, replay := range replays {
			names = append(names, replay()...)
		}
		return names
	}
}
