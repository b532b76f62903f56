//go:build e2e

package manifests

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testaccepted"
	rehearsal "github.com/vaultproof/vaultproof/suites/internal/upgrade/manifests"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

const rehearsalNamespace = "manifests-rehearse"

func TestRehearseHarmlessChange(t *testing.T) {
	const replicas = 3
	result := rehearse(t, values{Replicas: replicas}, values{Replicas: replicas, LogLevel: "warn"})
	if result.Answer != report.Go || len(result.Steps) != replicas || result.Clients.Acknowledged == 0 {
		t.Fatalf("got %s after %d steps: %v", result.Answer, len(result.Steps), result.Reasons)
	}
	if last := result.Steps[replicas-1].What; !strings.Contains(last, "active pod") {
		t.Errorf("the last step is %q, want the active pod", last)
	}
}

func TestRehearseCommandFindsABrokenStart(t *testing.T) {
	base := values{Namespace: rehearsalNamespace}.file(t)
	broken := values{Namespace: rehearsalNamespace, LogLevel: "loud"}.file(t)
	// The comparison of the manifests predicts the failure, and the gate would end there.
	accepted := filepath.Join(t.TempDir(), "accepted.yaml")
	run(t, "gate", "--artifacts", t.TempDir(), "--base", base, "--manifests", broken, "--write-accepted", accepted)
	command := run(t, "gate", "--rollout", "--output", "json", "--artifacts", harness.Reports(t, t.Name()),
		"--base", base, "--manifests", broken, "--accepted", testaccepted.Review(t, accepted))
	var r report.Report
	harness.Must(t, json.Unmarshal([]byte(command.Stdout()), &r))
	g := NewWithT(t)
	g.Expect(command.ExitCode()).To(Equal(1))
	g.Expect(r.Answer()).To(Equal(report.No))
	g.Expect(r.Checks).To(ContainElement(And(
		HaveField("ID", "upgrade-rehearse"), HaveField("Status", report.Failed), HaveField("Reason", ContainSubstring("unknown log level")),
	)))
	requireRemoved(t, rehearsalNamespace)
}

func TestRehearseCannotTellIfTheBaseIsBroken(t *testing.T) {
	result := rehearse(t, values{LogLevel: "loud"}, values{})
	if result.Answer != report.CannotTell || !strings.Contains(result.Reasons[0], "unknown log level") {
		t.Errorf("got %s: %v", result.Answer, result.Reasons)
	}
}

func rehearse(t *testing.T, from, to values) *rollout.Result {
	t.Helper()
	read := func(v values) *manifest.Set {
		v.Namespace = rehearsalNamespace
		set, err := manifest.Read(nil, v.file(t))
		harness.Must(t, err)
		return set
	}
	s, err := sandbox.New(t.Context(), read(from), sandbox.Options{Cluster: harness.Cluster()})
	harness.Must(t, err)
	change, err := s.PlanUpgrade(t.Context(), read(to))
	harness.Must(t, err)
	harness.Cleanup(t, s.Remove)
	result, _ := rehearsal.Rollout{Sandbox: s, Upgrade: change, Logf: t.Logf}.Run(t.Context())
	harness.Must(t, report.Summary(t.Output(), result.Summary()))
	return result
}
