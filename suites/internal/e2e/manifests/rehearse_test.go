//go:build e2e

package manifests

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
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
	command := run(t, "upgrade", "rehearse", "--output", "json",
		"--base", values{Namespace: rehearsalNamespace}.file(t), "--manifests", values{Namespace: rehearsalNamespace, LogLevel: "loud"}.file(t))
	var result rollout.Result
	harness.Must(t, json.Unmarshal([]byte(command.Stdout()), &result))
	code := command.ExitCode()
	if code != 1 || result.Answer != report.No || !strings.Contains(strings.Join(result.Reasons, " "), "unknown log level") {
		t.Errorf("got %s with exit code %d: %v", result.Answer, code, result.Reasons)
	}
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
	result := rollout.NewRehearsal()
	rehearsal.Rehearsal{Sandbox: s, Upgrade: change, Logf: t.Logf}.Run(t.Context(), result)
	harness.Must(t, report.Summary(t.Output(), result.Summary()))
	return result
}
