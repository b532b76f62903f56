//go:build e2e

package kms

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

const vaultAccount = "system:serviceaccount:vault:vault"

// scene is the stack with a Cloud KMS seal, whose pods cannot read the recovery keys.
type scene struct {
	*vaulttest.Vault
	admin secretmanager.AdminClient
}

func up(t *testing.T, more ...string) *harness.Process {
	return harness.Command(t, append([]string{"up", "--cluster", harness.Cluster(), "--images", harness.Images()}, more...)...)
}

func start(t *testing.T) scene {
	t.Helper()
	seal, hasData, err := stack.DeployedSeal(t.Context(), harness.Client(t), stack.DefaultNamespace)
	harness.Must(t, err)
	if seal == stack.Shamir {
		if hasData {
			kindenv.RemoveStack(t.Context(), t, harness.Config(t), harness.Client(t))
		}
		up(t, "--seal", "gcpckms").MustSucceed()
	}
	server, err := container.Find(t.Context())
	harness.Must(t, err)
	s := scene{admin: server.Admin(), Vault: vaulttest.Start(t, vaulttest.Options{
		Kubeconfig: harness.Kubeconfig(), Namespace: stack.DefaultNamespace, Artifacts: harness.Reports(t), Yes: true,
	})}
	harness.Must(t, s.admin.SetFaults(t.Context(), revoked))
	harness.Cleanup(t, s.admin.ClearFaults)
	return s
}

// revoked has the effect of the Terraform variable revoke_recovery_key_access.
var revoked = secretmanager.Fault{Mode: secretmanager.FaultDeny, Principal: vaultAccount, Secret: "vault-unseal-share-*"}

func TestChangeOfTheSealIsRefused(t *testing.T) {
	g := NewWithT(t)
	start(t)
	refused := up(t, "--seal", "shamir").Run()
	g.Expect(refused.ExitCode()).NotTo(BeZero())
	g.Expect(refused.Output()).To(ContainSubstring("has the seal " + string(stack.CloudKMS(environment.TestKey))))
}

// outage makes Cloud KMS unavailable.
func (s scene) outage(faulttest.State) (fault.Fault, error) {
	return &fault.Func{
		Name: "kms-outage", Of: "Cloud KMS", Obstacle: fault.NoUnseal,
		Do: func(ctx context.Context) (string, error) {
			down := secretmanager.Fault{Mode: secretmanager.FaultUnavailable, KMS: true}
			return "the server has the fault", s.admin.AddFaults(ctx, down)
		},
		Undo: func(ctx context.Context) error { return s.admin.SetFaults(ctx, revoked) },
	}, nil
}

func TestAllPodsCrashDuringAnOutage(t *testing.T) {
	g, s := NewWithT(t), start(t)
	diagnosed := make(chan bool, 1)
	result := s.Run(t, vaulttest.Scenario{
		Fault: vaulttest.Overlap(s.outage, vaulttest.RestartAll), Hold: 30 * time.Second,
		During: func(ctx context.Context) {
			undiagnosed := func(pod string) bool {
				status, err := sidecar.ReadPod(ctx, s.Target, pod)
				return err != nil || !strings.Contains(status.Why, "Cloud KMS is unreachable")
			}
			for ctx.Err() == nil && slices.ContainsFunc([]string{"vault-0", "vault-1", "vault-2"}, undiagnosed) {
				time.Sleep(time.Second)
			}
			diagnosed <- ctx.Err() == nil
		},
	}, nil)
	g.Expect(<-diagnosed).To(BeTrue(), "every sidecar must report the outage")
	g.Expect(result).To(vaulttest.KeepPromises(report.Reunseal, report.Writes))
}

func TestSealAll(t *testing.T) {
	result := start(t).Inject(t, vaulttest.SealAll, nil)
	NewWithT(t).Expect(result).To(vaulttest.KeepPromises(report.Reunseal, report.Writes))
}
