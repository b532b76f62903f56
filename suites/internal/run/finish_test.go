package run

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/announce"
)

// After a second interrupt, Ginkgo runs none of the functions that a check deferred.
func TestFinishRevertsRemainingFaults(t *testing.T) {
	withCatalogue(t, checksNamed("RES-01")...)
	for name, test := range map[string]struct {
		left    fault.Ref
		verdict report.Verdict
		open    int
	}{
		"a cordon":                         {fault.Ref{Kind: fault.KindCordon, Name: "n"}, report.Certified, 0},
		"a node that cannot be powered on": {fault.Ref{Kind: fault.KindNode, Name: "n"}, report.Infrastructure, 1},
	} {
		s := newTestRun(t)
		s.plan.required, s.plan.selected = []string{"RES-01"}, []string{"RES-01"}
		s.checker.keep(report.Check{ID: "RES-01", Area: "routing", Level: "MUST", Status: report.Passed})
		client := fake.NewClientset(&corev1.Node{
			Name: "n", Annotations: map[string]string{"vaultproof.dev/cordon": "vaultproof run r"},
			Spec: corev1.NodeSpec{Unschedulable: true},
		})
		s.vault.Faults = &fault.Env{Client: client, Namespace: "vault", RunID: "r", Journal: s.vault.Journal}
		if err := s.vault.Journal.Begin(test.left); err != nil {
			t.Fatal(err)
		}
		if verdict, err := s.finish(t.Context()); err != nil || verdict != test.verdict {
			t.Errorf("%s: verdict %s (%v), want %s", name, verdict, err, test.verdict)
		}
		node, err := client.CoreV1().Nodes().Get(t.Context(), "n", metav1.GetOptions{})
		if err != nil || node.Spec.Unschedulable != (test.open > 0) {
			t.Errorf("%s: the node is cordoned: %t (%v)", name, node.Spec.Unschedulable, err)
		}
		file, err := os.Open(filepath.Join(s.recorder.dir, fault.JournalFile))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if open, _, err := fault.Open(file); err != nil || len(open) != test.open {
			t.Errorf("%s: unreverted faults are %v (%v), want %d", name, open, err, test.open)
		}
	}
}

// fullDisk is a writer that fails like a full disk.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

// hook starts a webhook that records the last message it received.
func hook(t *testing.T) (address string, received *announce.Message) {
	t.Helper()
	received = &announce.Message{}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if err := json.NewDecoder(r.Body).Decode(received); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, received
}

// If the results cannot be saved, no output may report a certification.
func TestUnsavedResultsPreventCertification(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01")...)
	block := func(t *testing.T, path string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Join(path, "x"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		prevent func(*testing.T, *runner)
		status  report.Status
		verdict report.Verdict
		result  string // in the evidence; empty: there is none
		written bool   // report.json
	}{
		"all is written": {func(*testing.T, *runner) {}, report.Passed, report.Certified, "PASSED", true},
		"no report":      {func(t *testing.T, s *runner) { block(t, filepath.Join(s.recorder.dir, report.JSONFile)) }, report.Passed, report.Infrastructure, "FAILED", false},
		"no page":        {func(t *testing.T, s *runner) { block(t, filepath.Join(s.recorder.dir, report.HTMLFile)) }, report.Passed, report.Infrastructure, "FAILED", true},
		"half a timeline": {func(_ *testing.T, s *runner) {
			s.recorder.log = timeline.New(fullDisk{})
			s.recorder.log.Append(timeline.Event{})
		}, report.Passed, report.Infrastructure, "FAILED", true},
		"no evidence":             {func(t *testing.T, s *runner) { block(t, s.plan.opts.Evidence) }, report.Passed, report.Infrastructure, "", true},
		"a failure and no report": {func(t *testing.T, s *runner) { block(t, filepath.Join(s.recorder.dir, report.JSONFile)) }, report.Failed, report.NotCertified, "FAILED", false},
	} {
		s := newTestRun(t)
		s.plan.required, s.plan.selected = []string{"ACT-01"}, []string{"ACT-01"}
		s.vault.about.Images = map[string]string{"hashicorp/vault:1.21.1": "sha256:" + strings.Repeat("ab", 32)}
		s.plan.opts.Evidence = filepath.Join(t.TempDir(), "evidence.json")
		var received *announce.Message
		s.plan.opts.Webhook, received = hook(t)
		s.checker.keep(report.Check{ID: "ACT-01", Area: "routing", Level: "MUST", Status: c.status})
		c.prevent(t, s)
		verdict, err := s.finish(t.Context())
		if verdict != c.verdict || (err == nil) != (c.verdict == report.Certified) {
			t.Errorf("%s: verdict %s (%v), want %s", name, verdict, err, c.verdict)
		}
		if received.Verdict != verdict || received.ExitCode != report.ExitCode(verdict) {
			t.Errorf("%s: the webhook received %s, but the verdict is %s", name, received.Verdict, verdict)
		}
		evidence, _ := os.ReadFile(s.plan.opts.Evidence)
		if (len(evidence) > 0) != (c.result != "") || !strings.Contains(string(evidence), c.result) {
			t.Errorf("%s: the evidence is %s, want %s", name, evidence, c.result)
		}
		if r, err := report.Load(s.recorder.dir); c.written && (err != nil || r.Verdict != verdict) {
			t.Errorf("%s: the report is %+v (%v), want %s", name, r, err, verdict)
		}
	}
}

// A run that finds no Vault reports that with the same labels as the previous run.
func TestWebhookIdentifiesAVaultThatWasNotFound(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01")...)
	gone := httptest.NewServer(http.NotFoundHandler()) // no Kubernetes API
	defer gone.Close()
	dir := t.TempDir()
	kubeconfig, file := filepath.Join(dir, "kubeconfig"), filepath.Join(dir, "vault.yaml")
	write(t, kubeconfig, `{apiVersion: v1, kind: Config, current-context: a, contexts: [{name: a, context: {cluster: a}}], clusters: [{name: a, cluster: {server: "`+gone.URL+`"}}]}`)
	write(t, file, "namespace: secrets\n")
	for name, c := range map[string]struct {
		edit               func(*conformance.Options)
		cluster, namespace string
	}{
		"named":         {func(o *conformance.Options) { o.ClusterName, o.Namespace = "prod", "vault" }, "prod", "vault"},
		"by its server": {func(o *conformance.Options) { o.Namespace = "vault" }, gone.URL, "vault"},
		"a target file": {func(o *conformance.Options) { o.TargetFile = file }, gone.URL, "secrets"},
		"no kubeconfig": {func(o *conformance.Options) { o.Kubeconfig, o.ClusterName, o.Namespace = dir, "prod", "vault" }, "prod", "vault"},
	} {
		s := newTestRun(t)
		s.plan.opts.Kubeconfig = kubeconfig
		var received *announce.Message
		s.plan.opts.Webhook, received = hook(t)
		c.edit(&s.plan.opts)
		err := s.setUp(t.Context())
		if err == nil {
			t.Fatalf("%s: a Vault was found", name)
		}
		s.results.recordInfraFailure(err.Error())
		if _, err := s.finish(t.Context()); err != nil {
			t.Fatal(err)
		}
		if received.Verdict != report.Infrastructure || received.Cluster != c.cluster || received.Namespace != c.namespace {
			t.Errorf("%s: the webhook received %s for %s in %s, want %s in %s", name, received.Verdict, received.Namespace, received.Cluster, c.namespace, c.cluster)
		}
	}
}

// The certificate names the initial images, so it must not cover images that were deployed during the run.
func TestImageChangeDuringTheRunIsInconclusive(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01")...)
	for id, want := range map[string]report.Verdict{"docker.io/hashicorp/vault@sha256:aa": report.Certified, "docker.io/hashicorp/vault@sha256:bb": report.VerdictInconclusive} {
		pods := corev1.PodList{Kind: "PodList", APIVersion: "v1", Items: []corev1.Pod{{
			Name: "vault-0", Namespace: "vault",
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "vault", Image: "hashicorp/vault:1.21", ImageID: id}}},
		}}}
		set := appsv1.StatefulSet{Kind: "StatefulSet", APIVersion: "apps/v1"}
		set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault"}}
		answers := map[string]any{"/api/v1/namespaces/vault/pods": pods, "/apis/apps/v1/namespaces/vault/statefulsets/vault": set}
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if answers[r.URL.Path] == nil {
				http.NotFound(w, r)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			if err := json.NewEncoder(w).Encode(answers[r.URL.Path]); err != nil {
				t.Error(err)
			}
		}))
		defer api.Close()
		config := &rest.Config{Host: api.URL}
		client, err := kubernetes.NewForConfig(config)
		if err != nil {
			t.Fatal(err)
		}
		s := newTestRun(t)
		s.plan.required, s.plan.selected = []string{"ACT-01"}, []string{"ACT-01"}
		s.checker.keep(report.Check{ID: "ACT-01", Area: "routing", Level: "MUST", Status: report.Passed})
		s.vault.about.Images = map[string]string{"hashicorp/vault:1.21": "docker.io/hashicorp/vault@sha256:aa"}
		s.vault.target = &target.Target{Config: config, Client: client, Namespace: "vault", StatefulSet: "vault", Selector: labels.Everything()}
		verdict, err := s.finish(t.Context())
		if err != nil || verdict != want {
			t.Errorf("%s: verdict %s (%v), want %s", id, verdict, err, want)
		}
		r, err := report.Load(s.recorder.dir)
		if err != nil {
			t.Fatal(err)
		}
		if output := strings.Contains(strings.Join(r.Reasons, "\n"), "images changed during the run"); output != (want != report.Certified) {
			t.Errorf("%s: the reasons are %q", id, r.Reasons)
		}
	}
}
