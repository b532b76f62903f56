//go:build e2e

package kms

import (
	"context"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

func TestHoldThatArrivesWhileVaultWaits(t *testing.T) {
	g, s := NewWithT(t), start(t)
	active, err := s.Target.Active(t.Context())
	harness.Must(t, err)
	standby := "vault-1"
	if active.Pod.Name == standby {
		standby = "vault-2"
	}
	pods := s.Target.Client.CoreV1().Pods(stack.DefaultNamespace)
	hold := func(ctx context.Context, value string) error {
		patch := `{"metadata":{"annotations":{"` + fault.HoldAnnotation + `":` + value + `}}}`
		_, err := pods.Patch(ctx, standby, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
		return err
	}
	release := func(ctx context.Context) error { return hold(ctx, "null") }
	status := func() (sidecar.Status, error) { return sidecar.ReadPod(t.Context(), s.Target, standby) }

	harness.Must(t, s.admin.AddFaults(t.Context(), secretmanager.Fault{Mode: secretmanager.FaultDeny, KMS: true}))
	harness.Must(t, pods.Delete(t.Context(), standby, metav1.DeleteOptions{}))
	g.Eventually(status, patience, time.Second).Should(HaveField("Why", ContainSubstring("lacks a permission")))
	harness.Cleanup(t, release)
	harness.Must(t, hold(t.Context(), `"test"`))
	harness.Must(t, s.admin.SetFaults(t.Context(), revoked))
	g.Consistently(status, 10*time.Second, time.Second).Should(HaveField("AwaitsStart", true))
	g.Expect(status()).To(HaveField("Why", ContainSubstring(fault.HoldAnnotation)))

	harness.Must(t, release(t.Context()))
	healthy, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	g.Expect(s.Target.WaitHealthy(healthy)).To(HaveLen(stack.Pods))
}
