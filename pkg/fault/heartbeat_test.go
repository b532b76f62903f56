package fault

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/fault/watchdog"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func adminEnv(client *fake.Clientset) *Env {
	client.PrependReactor("create", "selfsubjectaccessreviews", func(k8stesting.Action) (bool, runtime.Object, error) {
		return true, &authorizationv1.SelfSubjectAccessReview{Status: authorizationv1.SubjectAccessReviewStatus{Allowed: true}}, nil
	})
	return &Env{Client: client, Namespace: "vault", RunID: "r1"}
}

func expectWatchdogs(t *testing.T, env *Env, want int) {
	t.Helper()
	g := NewWithT(t)
	g.Expect(env.Client.CoreV1().Pods(target.SystemNamespace).List(t.Context(), metav1.ListOptions{})).To(HaveField("Items", HaveLen(want)))
	g.Expect(env.Client.RbacV1().ClusterRoles().List(t.Context(), metav1.ListOptions{})).To(HaveField("Items", HaveLen(want)))
}

// expectHeartbeat keeps a fault in place for ten minutes, and requires a current heartbeat on the changed object.
func expectHeartbeat(t *testing.T, env *Env, f Fault, watchdogs int, changed func() (metav1.Object, error)) {
	t.Helper()
	g := NewWithT(t)
	ctx, cancel := context.WithCancel(t.Context())
	injected, err := f.Inject(ctx)
	cancel()
	g.Expect(err).NotTo(HaveOccurred())
	expectWatchdogs(t, env, watchdogs)
	for range 60 {
		g.Expect(changed()).To(HaveField("Annotations", HaveKeyWithValue("vaultproof.dev/heartbeat",
			"vaultproof run r1 at "+time.Now().UTC().Format(time.RFC3339))))
		time.Sleep(watchdog.HeartbeatInterval)
		synctest.Wait()
	}
	g.Expect(injected.Recover(t.Context())).To(Succeed())
	time.Sleep(time.Minute)
	g.Expect(changed()).To(HaveField("Annotations", BeEmpty()))
	expectWatchdogs(t, env, 0)
}

func TestCordonHasAHeartbeatAndAWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := evictingCluster(t, 0, nodeN(), ownedPod("vault-0", "StatefulSet"))
		env := adminEnv(client)
		expectHeartbeat(t, env, &NodeDrain{Env: env, Node: "n"}, 1, func() (metav1.Object, error) { return readNode(t, client), nil })
	})
}

func TestRestrictedRoleHasAHeartbeatAndAWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		role := &rbacv1.Role{ObjectMeta: labelled("registration", nil), Rules: []rbacv1.PolicyRule{rule("get", "patch")}}
		env := adminEnv(authorizing(role, "vault", new(false)))
		expectHeartbeat(t, env, &PatchDenied{Env: env, ServiceAccount: "vault", Pod: "vault-0"}, 1, func() (metav1.Object, error) {
			return env.Client.RbacV1().Roles("vault").Get(t.Context(), role.Name, metav1.GetOptions{})
		})
	})
}

func TestHoldHasAHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env, _, _ := heldEnv(t, nil)
		seal := &HeldSeal{Env: env, Pod: "vault-0", Seal: func(context.Context) error { return nil }}
		expectHeartbeat(t, env, seal, 0, func() (metav1.Object, error) {
			return env.Client.CoreV1().Pods("vault").Get(t.Context(), "vault-0", metav1.GetOptions{})
		})
	})
}

func TestWatchdogOutlivesAFailedUndoUntilRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewWithT(t)
		env := adminEnv(fake.NewClientset(nodeN()))
		cordon := env.watchCordon(t.Context(), Ref{Kind: KindCordon, Name: "n"})
		g.Expect(cordon.finish(t.Context(), errors.New("connection refused"))).NotTo(Succeed())
		time.Sleep(time.Hour)
		expectWatchdogs(t, env, 1)

		chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
		g.Expect((&recovery{client: env.Client, chaos: chaos}).all(t.Context(), t.TempDir())).Error().NotTo(HaveOccurred())
		expectWatchdogs(t, env, 0)
	})
}

func TestCheckHoldExpiry(t *testing.T) {
	for image, expires := range map[string]bool{
		"bootstrap:v0.9.0": false, "bootstrap:latest": false, "mirror:5000/bootstrap@sha256:12": false,
		"bootstrap:v0.10.0": true, "mirror:5000/bootstrap:v1.0.0@sha256:12": true,
	} {
		err := CheckHoldExpiry("sidecar", corev1.Pod{Spec: corev1.PodSpec{InitContainers: []corev1.Container{{Name: "sidecar", Image: image}}}})
		if (err == nil) != expires {
			t.Errorf("%s: got %v, want expiry: %t", image, err, expires)
		}
	}
}
