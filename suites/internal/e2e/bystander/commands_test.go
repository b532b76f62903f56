//go:build e2e

package bystander

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

// command prepares a command that treats the kind cluster as the user's own.
func command(t *testing.T, args ...string) *harness.Process {
	t.Helper()
	return harness.Command(t, append(args, "--kubeconfig", harness.Kubeconfig())...)
}

// certify prepares a run on the third party's Vault.
func (s *site) certify(t *testing.T, args ...string) *harness.Process {
	t.Helper()
	return harness.Certify(t, s.artifacts, append(args, "--target", s.targetFile)...)
}

// certifyWithKeys prepares a run that unseals the pods that it restarts.
func (s *site) certifyWithKeys(t *testing.T, args ...string) *harness.Process {
	t.Helper()
	return harness.Certify(t, s.artifacts, append(args, "--target", s.targetFileWithKeys, "--unseal")...)
}

// failoverWith returns the flags for one trial of some checks of the profile failover.
func failoverWith(checks string) []string {
	return []string{"--profile", "failover", "--run-checks", checks, "--trials", "1", "--test-logins"}
}

func requireOutput(t *testing.T, p *harness.Process, parts ...string) {
	t.Helper()
	unwrapped := strings.Join(strings.Fields(p.Output()), " ")
	for _, part := range parts {
		if !strings.Contains(unwrapped, part) {
			t.Errorf("the output does not contain %q", part)
		}
	}
}

// requireFault requires proof that a fault took effect. The check's result also depends on the machine's speed.
func requireFault(t *testing.T, got *report.Report, kind string) {
	t.Helper()
	if !slices.ContainsFunc(got.Faults, func(f report.Fault) bool { return f.Kind == kind && f.Witness != "" }) {
		t.Errorf("the report has no fault %s with a witness: %q", kind, got.Reasons)
	}
}

func (s *site) readOnlyCommands(t *testing.T) {
	requireOutput(t, command(t, "describe", "--target", s.targetFile).MustSucceed(), images.PortableVault, "vault-2")

	audit := s.certify(t, "--profile", "audit").Run().Report(s.artifacts)
	harness.Must(t, expect.Verify(audit, expect.Passes("ACT-01"), expect.Passes("OPS-18")))

	check := command(t, "gate", "--check-only", "--target", s.targetFile, "--to", s.nextImage, "--output", "json",
		"--artifacts", t.TempDir()).Run()
	var result report.Report
	harness.Must(t, json.Unmarshal([]byte(check.Stdout()), &result))
	if u := result.Upgrade; u.TestPod == nil || u.TestPod.Version != u.To {
		t.Errorf("the gate's test pod reported %+v, want version %s", u.TestPod, u.To)
	}
}

func (s *site) smoke(t *testing.T) {
	got := s.certifyWithKeys(t, "--profile", "smoke", "--test-logins").Run().Report(s.artifacts)
	harness.Must(t, expect.Verify(got, expect.Passes("ACT-01"), expect.Passes("OPS-18")))
}

func (s *site) failover(t *testing.T) {
	got := s.certifyWithKeys(t, failoverWith("REH-01,RES-01")...).Run().Report(s.artifacts)
	requireFault(t, got, "pod-delete")
	for name := range s.mustRecord(t) {
		if ofLoad.MatchString(name) && !strings.HasPrefix(name, "Vault's token ") { // a killed run's tokens expire
			t.Errorf("%s remains after a complete run", name)
		}
	}
}

// auditDeviceFailure runs the check that, on a test Vault, also disables an audit device.
func (s *site) auditDeviceFailure(t *testing.T) {
	got := s.certify(t, "--run-checks", "OPS-01").Run().Report(s.artifacts)
	requireFault(t, got, "audit-loss")
	check := expect.Check(t, got, "OPS-01")
	if check.Status == report.Failed || check.Status == report.Inconclusive {
		// On an overloaded machine, requests time out. The check reports that only if the prober has measured it.
		if check.Status == report.Inconclusive && strings.Contains(check.Reason, "the machine was overloaded") {
			t.Skipf("OPS-01 ended before the step that it must omit: %s", check.Reason)
		}
		t.Fatalf("OPS-01 has the status %s: %s", check.Status, check.Reason)
	}
	if !strings.Contains(strings.Join(check.Warnings, "\n"), "salt") {
		t.Errorf("OPS-01 has the warnings %q, want one about the step that it omitted", check.Warnings)
	}
}

// foreignLoadMount starts a run while the path of the load's kv mount is in use.
func (s *site) foreignLoadMount(t *testing.T) {
	const mount = "vaultproof-probe"
	s.write(t, write{"sys/mounts/" + mount, fields{"type": "kv"}}, write{mount + "/target", fields{"host": "shop.example"}})
	harness.Cleanup(t, func(ctx context.Context) error {
		return s.asRoot(ctx, func(c *api.Client) error { return c.Sys().UnmountWithContext(ctx, mount) })
	})
	requireOutput(t, s.certify(t, "--run-checks", "OPS-01").Run(), "vault secrets disable")
	if s.mustRecord(t)["Vault's "+mount+"/target"] == nil {
		t.Errorf("the run deleted the secret in %s/", mount)
	}
}

// pendingImageChange injects faults between the merge of a new image and the planned upgrade.
func (s *site) pendingImageChange(t *testing.T) {
	harness.Must(t, s.setImage(t.Context(), s.nextImage))
	harness.Cleanup(t, func(ctx context.Context) error { return s.setImage(ctx, s.image) })

	run := s.certifyWithKeys(t, failoverWith("REH-01,RES-01")...).Run()
	err := expect.Verify(run.Report(s.artifacts), expect.NotRun("REH-01", "OPS-18"), expect.NotRun("RES-01", "OPS-18"))
	if err != nil {
		t.Error(err)
	}
	requireOutput(t, run, s.nextImage)
	if testing.Short() {
		return
	}
	requireRefusal(t, s.library(t, "delete-active").Run(), s.nextImage)
}

func (s *site) setImage(ctx context.Context, image string) error {
	if err := s.vault.EditPod(func(pod *corev1.PodSpec) { pod.Containers[0].Image = image }); err != nil {
		return err
	}
	return s.vault.Apply(ctx)
}
