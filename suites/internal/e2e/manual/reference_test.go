//go:build e2e

package manual

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/reference"
)

type fields = map[string]any

// testClients also shows that CheckClients and the recorder notice a change.
func testClients(t *testing.T, _ *terminal, v *reference.Vault) {
	g := NewWithT(t)
	g.Expect(v.CheckClients(t.Context())).To(Succeed())

	config := api.DefaultConfig()
	config.Address = v.Forward(t)
	g.Expect(config.ConfigureTLS(&api.TLSConfig{CACert: v.CAFile(), TLSServerName: reference.Host})).To(Succeed())
	token, err := os.ReadFile(v.AdminTokenFile())
	g.Expect(err).NotTo(HaveOccurred())
	admin, err := vaultclient.New(config, string(token))
	g.Expect(err).NotTo(HaveOccurred())
	setTeam := func(ctx context.Context, name string) error {
		_, err := admin.Logical().WriteWithContext(ctx, "identity/entity/name/alice", fields{"metadata": fields{"team": name}})
		return err
	}
	before := v.Recorder().Record(t)
	defer func() { harness.Must(t, setTeam(t.Context(), "shop")) }()
	g.Expect(setTeam(t.Context(), "another")).To(Succeed())
	g.Expect(v.CheckClients(t.Context())).To(MatchError(HavePrefix("client alice with userpass auth")))
	g.Expect(before.Compare(v.Recorder().Record(t))).To(ContainElement(ContainSubstring("entity/name/alice: metadata changed")))
}

// testSeal restarts a standby while each switch of Cloud KMS is set. The pod must unseal once it is reset.
func testSeal(t *testing.T, _ *terminal, v *reference.Vault) {
	for code, breakSeal := range map[string]func(testing.TB){
		"PermissionDenied": v.RevokeSealPermission, "Unavailable": v.StartKMSOutage,
	} {
		t.Run(code, func(t *testing.T) {
			active, err := v.Target.Active(t.Context())
			harness.Must(t, err)
			standby := reference.StatefulSet + "-2"
			if active.Pod.Name == standby {
				standby = reference.StatefulSet + "-1"
			}
			began := time.Now()
			breakSeal(t)
			harness.Must(t, v.Target.Client.CoreV1().Pods(reference.Namespace).Delete(t.Context(), standby, metav1.DeleteOptions{}))
			NewWithT(t).Eventually(v.KMS().AccessLog, 3*time.Minute, time.Second).WithArguments(t.Context(), began).Should(
				ContainElement(And(HaveField("Method", "GetCryptoKey"), HaveField("Code", code))))
		})
		harness.Must(t, v.WaitHealthy(t.Context()))
	}
}
