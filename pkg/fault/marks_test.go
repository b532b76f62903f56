package fault

import (
	"testing"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes/fake"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
)

var kubectlManager = []metav1.ManagedFieldsEntry{{Manager: "kubectl-create"}}

func TestRecoverKeepsWhatAnOperatorCopiedOrAdded(t *testing.T) {
	g := NewWithT(t)
	copied := func(name string) metav1.ObjectMeta {
		meta := labelled(name, ofARun)
		meta.ManagedFields = kubectlManager
		return meta
	}
	podOf := func(kind, owner string) *corev1.Pod {
		pod := &corev1.Pod{ObjectMeta: labelled(owner+"-0", ofARun)}
		pod.OwnerReferences = []metav1.OwnerReference{{Kind: kind, Name: owner, Controller: new(true)}}
		return pod
	}
	client := fake.NewSimpleClientset(
		&corev1.Pod{ObjectMeta: copied("debug")},
		podOf("ReplicaSet", "shop"),
		&batchv1.Job{ObjectMeta: copied("theirs")}, podOf("Job", "theirs"),
		&batchv1.Job{ObjectMeta: labelled("probers", ofARun)}, podOf("Job", "probers"),
		&corev1.Namespace{Name: "capture", Labels: ofARun},
		&corev1.Secret{Namespace: "capture", Name: "notes", ManagedFields: kubectlManager},
	)
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build()
	done, err := (&recovery{client: client, chaos: chaos}).all(t.Context(), t.TempDir())
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(done.Removed).To(ConsistOf("Pod vault/probers-0"))
	g.Expect(done.Kept).To(ConsistOf(
		HaveField("Object", "Pod vault/debug"), HaveField("Object", "Pod vault/shop-0"),
		HaveField("Object", "Job vault/theirs"), HaveField("Object", "Namespace capture"),
	))
}

// The cleanup pod would delete the namespace at the rehearsal's deadline.
func TestAKeptRehearsalNamespaceLosesItsJobs(t *testing.T) {
	g := NewWithT(t)
	labels := map[string]string{managedBy: managedByValue, runLabel: "r1", RehearsalLabel: "keeper"}
	client := fake.NewSimpleClientset(
		&corev1.Namespace{Name: "vault", Labels: labels},
		&batchv1.Job{ObjectMeta: labelled("keeper", labels)},
		&batchv1.Job{ObjectMeta: labelled("theirs", map[string]string{RehearsalLabel: RehearsalCopy})},
		&corev1.PersistentVolumeClaim{ObjectMeta: labelled("theirs", nil)},
	)
	g.Expect(RecoverNamespaces(t.Context(), client, "")).To(Succeed())
	g.Expect(client.CoreV1().Namespaces().List(t.Context(), metav1.ListOptions{})).To(HaveField("Items", HaveLen(1)))
	jobs, err := client.BatchV1().Jobs("vault").List(t.Context(), metav1.ListOptions{})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(jobs.Items).To(ConsistOf(HaveField("Name", "theirs")))
}

func TestAFaultDoesNotDeleteAnotherObjectOfItsName(t *testing.T) {
	g := NewWithT(t)
	theirs := &v1alpha1.PodChaos{ObjectMeta: labelled("kill", nil)}
	theirs.UID = "theirs"
	env := aCluster(t, nil)
	env.Chaos = ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(theirs).Build()
	object := &v1alpha1.PodChaos{ObjectMeta: labelled("kill", env.labels())}

	_, err := env.create(t.Context(), object)
	g.Expect(err).To(MatchError(ContainSubstring("already exists")))
	object.UID = "replaced"
	g.Expect((&chaosObject{env: env, object: object, ref: refOf(object)}).Recover(t.Context())).To(Succeed())

	g.Expect(env.Chaos.Get(t.Context(), ctrl.ObjectKeyFromObject(theirs), theirs)).To(Succeed())
	g.Expect(openEntries(t, env.Journal.file.Name())).To(BeEmpty())
}

// Every run gives its copy of an ExternalSecret the same name.
func TestRecoverDeletesOnlyTheExternalSecretOfTheJournalsRun(t *testing.T) {
	for run, want := range map[string]int{"r1": 1, "r2": 0} {
		g := NewWithT(t)
		ref := Ref{Kind: KindExternalSecret, Namespace: "shop", Name: "vaultproof-1", Detail: "external-secrets.io/v1"}
		object := &unstructured.Unstructured{Object: map[string]any{"apiVersion": ref.Detail, "kind": ref.Kind}}
		object.SetNamespace(ref.Namespace)
		object.SetName(ref.Name)
		object.SetLabels(runMarks(run).Labels)
		chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithObjects(object).Build()
		done, err := (&recovery{client: fake.NewSimpleClientset(), chaos: chaos}).all(t.Context(), leftBy(t, ref))
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(done.Removed).To(HaveLen(want))
		g.Expect(done.Kept).To(HaveLen(1 - want))
	}
}
