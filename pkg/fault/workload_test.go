package fault

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func clusterWithWorkload(uid types.UID) *fake.Clientset {
	meta := metav1.ObjectMeta{Namespace: "vault", Name: "vault", UID: uid}
	return fake.NewClientset(
		&corev1.Namespace{Name: "kube-system", UID: "a"},
		&corev1.Namespace{Name: "vault"},
		&appsv1.StatefulSet{ObjectMeta: meta}, &appsv1.Deployment{ObjectMeta: meta}, &corev1.Pod{ObjectMeta: meta},
	)
}

func TestRecoverSendsNothingToARecreatedVault(t *testing.T) {
	for _, vault := range []*target.Target{{StatefulSet: "vault"}, {Deployment: "vault"}} {
		g, path := NewWithT(t), filepath.Join(t.TempDir(), JournalFile)
		vault.Namespace, vault.Client = "vault", clusterWithWorkload("original")
		journal, err := OpenJournal(path, "r1")
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(journal.SetTarget(t.Context(), vault)).To(Succeed())
		for kind, name := range map[string]string{kindUnseal: "vault.yaml", kindLoginRole: LoginAccount, kindAuditDevice: "file"} {
			g.Expect(journal.Begin(Ref{Kind: kind, Namespace: "vault", Name: name, Detail: "{}"})).To(Succeed())
		}
		g.Expect(journal.Close()).To(Succeed())

		same := &recovery{client: vault.Client, entry: openEntries(t, path)[0]}
		g.Expect(same.proveVault(t.Context(), "a role", "")).To(Succeed())

		r := &recovery{client: clusterWithWorkload("recreated"), cluster: "a"}
		g.Expect(r.journal(t.Context(), path)).To(BeFalse())
		r.finish()
		g.Expect(r.errs).To(BeEmpty())
		g.Expect(r.done.Kept).To(HaveLen(3))
		g.Expect(r.done.Kept).To(HaveEach(HaveField("Reason", ContainSubstring("deleted or recreated"))))
		g.Expect(openEntries(t, path)).To(BeEmpty())
	}
}
