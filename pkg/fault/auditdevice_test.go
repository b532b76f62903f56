package fault

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

func vaultNamespace(uid types.UID) *corev1.Namespace {
	return &corev1.Namespace{Name: "vault", UID: uid}
}

func TestTheJournalCanEnableAnAuditDeviceAgain(t *testing.T) {
	t.Parallel()
	g, root := NewWithT(t), testvault.Start(t).Root()
	device := api.EnableAuditOptions{Type: "file", Description: "for the SIEM", Local: true, Options: map[string]string{"file_path": "stdout"}}
	g.Expect(root.Sys().EnableAuditWithOptions("team/out", &device)).To(Succeed())
	before, err := root.Sys().ListAudit()
	g.Expect(err).NotTo(HaveOccurred())
	hash, err := root.Sys().AuditHash("team/out", "value")
	g.Expect(err).NotTo(HaveOccurred())
	path := filepath.Join(t.TempDir(), JournalFile)
	journal, err := OpenJournal(path, "r1")
	g.Expect(err).NotTo(HaveOccurred())
	defer journal.Close()
	env := &Env{Client: fake.NewClientset(vaultNamespace("uid")), Namespace: "vault", RunID: "r1", Journal: journal}

	enable, err := env.DisableAuditDevice(t.Context(), &target.Target{}, root, "team/out", device)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(root.Sys().ListAudit()).To(BeEmpty())

	// A killed run leaves only the journal.
	open, err := OpenIn(path)
	g.Expect(open, err).To(HaveLen(1))
	var detail auditDeviceDetail
	g.Expect(json.Unmarshal([]byte(open[0].Ref.Detail), &detail)).To(Succeed())
	g.Expect(enableAuditDevice(t.Context(), root, open[0].Ref.Name, detail.Device)).To(BeTrue())
	g.Expect(root.Sys().ListAudit()).To(Equal(before))
	g.Expect(root.Sys().AuditHash("team/out", "value")).NotTo(Equal(hash), "the salt survived, so the step is not irreversible")

	g.Expect(enable(t.Context())).To(Succeed())
	g.Expect(OpenIn(path)).To(BeEmpty())
}

// Without access to Vault, the entry stays open. It is closed once the namespace belongs to another Vault.
func TestRecoveryOfAnAuditDeviceIsOnlyForTheSameVault(t *testing.T) {
	g := NewWithT(t)
	detail := auditDeviceDetail{Namespace: "uid"}
	detail.Target.TokenFile = filepath.Join(t.TempDir(), "deleted")
	encoded, err := json.Marshal(detail)
	g.Expect(err).NotTo(HaveOccurred())
	for uid, wantOpen := range map[types.UID]int{"uid": 1, "another": 0} {
		dir := leftBy(t, Ref{Kind: kindAuditDevice, Namespace: "vault", Name: "out", Detail: string(encoded)})
		chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
		r := &recovery{config: &rest.Config{}, client: fake.NewClientset(vaultNamespace(uid)), chaos: chaos}
		g.Expect(r.all(t.Context(), dir)).Error().NotTo(HaveOccurred())
		g.Expect(OpenIn(filepath.Join(dir, "r1", JournalFile))).To(HaveLen(wantOpen))
	}
}
