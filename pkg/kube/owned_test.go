package kube

import (
	"errors"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

const (
	ourLabel     = `{"f:metadata":{"f:labels":{"f:app.kubernetes.io/managed-by":{}}}}`
	otherLabel   = `{"f:metadata":{"f:labels":{"f:team":{}}}}`
	dataField    = `{"f:data":{"f:key":{}}}`
	libraryUser  = "payments.test"
	testRunLabel = "vaultproof.dev/run"
)

var testMarks = Marks{Labels: map[string]string{ManagedByLabel: ManagedBy, testRunLabel: "r1"}}

func writtenBy(manager, fields string) metav1.ManagedFieldsEntry {
	entry := metav1.ManagedFieldsEntry{Manager: manager, FieldsV1: &metav1.FieldsV1{}}
	if err := entry.FieldsV1.UnmarshalJSON([]byte(fields)); err != nil {
		panic(err)
	}
	return entry
}

func createdByRun(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: namespace, Name: name, UID: "ours", ResourceVersion: "1",
		Labels:        map[string]string{ManagedByLabel: ManagedBy, testRunLabel: "r1"},
		ManagedFields: []metav1.ManagedFieldsEntry{writtenBy(libraryUser, ourLabel)},
	}
}

func deletions(client *fake.Clientset) (all []metav1.DeleteOptions) {
	for _, action := range client.Actions() {
		if deletion, is := action.(k8stesting.DeleteAction); is {
			all = append(all, deletion.GetDeleteOptions())
		}
	}
	return all
}

func forbid(client *fake.Clientset, verb, resource string) {
	client.PrependReactor(verb, resource, func(action k8stesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(action.GetResource().GroupResource(), "", errors.New("no role"))
	})
}

func TestChangesThatKeepAnObject(t *testing.T) {
	write := func(manager, fields string) func(*corev1.ConfigMap) {
		return func(c *corev1.ConfigMap) { c.ManagedFields = append(c.ManagedFields, writtenBy(manager, fields)) }
	}
	adopt := func(c *corev1.ConfigMap) {
		c.OwnerReferences = []metav1.OwnerReference{{Kind: "Application", Name: "shop", Controller: new(true)}}
	}
	for name, c := range map[string]struct {
		change func(*corev1.ConfigMap)
		reason string
	}{
		"untouched":                  {func(*corev1.ConfigMap) {}, ""},
		"labeled by a controller":    {write("calico", otherLabel), ""},
		"defaulted by a controller":  {write("external-secrets", `{"f:spec":{"f:data":{}}}`), ""},
		"filled in by Kubernetes":    {write("kube-controller-manager", dataField), ""},
		"written by its creator":     {write(libraryUser, dataField), ""},
		"written by the CLI":         {write("vaultproof", dataField), ""},
		"a test named like a tool":   {write("helm-chart.test", otherLabel), ""},
		"labeled with kubectl":       {write("kubectl-label", otherLabel), "changed with kubectl-label"},
		"taken over by Helm":         {write("helm", otherLabel), "changed with helm"},
		"data from an unknown tool":  {write("in-house-tool", dataField), "changed with in-house-tool"},
		"adopted by another manager": {adopt, "belongs to Application shop"},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			created := &corev1.ConfigMap{ObjectMeta: createdByRun("ns", "c")}
			live := created.DeepCopy()
			c.change(live)
			byUID, byMarks, forced := fake.NewSimpleClientset(live), fake.NewSimpleClientset(live), fake.NewSimpleClientset(live)

			uidErr := DeleteOwned(t.Context(), byUID.CoreV1().ConfigMaps("ns"), created)
			deleted, marksErr := DeleteMarked(t.Context(), byMarks.CoreV1().ConfigMaps("ns"), "c", testMarks)
			g.Expect(DeleteOwned(t.Context(), forced.CoreV1().ConfigMaps("ns"), created, EvenIfChanged)).To(Succeed())

			g.Expect(deletions(forced)).To(HaveLen(1))
			g.Expect(deleted).To(Equal(c.reason == ""))
			for client, err := range map[*fake.Clientset]error{byUID: uidErr, byMarks: marksErr} {
				if c.reason == "" {
					g.Expect(err).NotTo(HaveOccurred())
					preconditions := &metav1.Preconditions{UID: &live.UID, ResourceVersion: &live.ResourceVersion}
					g.Expect(deletions(client)).To(ConsistOf(metav1.DeleteOptions{Preconditions: preconditions}))
					continue
				}
				g.Expect(err).To(MatchError(ContainSubstring(c.reason)))
				g.Expect(err).To(MatchError(HaveSuffix("kubectl --context CONTEXT delete configmap c --namespace ns")))
				g.Expect(deletions(client)).To(BeEmpty())
			}
		})
	}
}

func TestARecreatedObjectIsKept(t *testing.T) {
	g := NewWithT(t)
	created := &corev1.Pod{ObjectMeta: createdByRun("ns", "p")}
	other := created.DeepCopy()
	other.UID = "theirs"
	client := fake.NewSimpleClientset(other)
	g.Expect(DeleteOwned(t.Context(), client.CoreV1().Pods("ns"), created, EvenIfChanged)).To(Satisfy(owned.IsKept))
	g.Expect(deletions(client)).To(BeEmpty())
}

func TestMarksMustMatch(t *testing.T) {
	g := NewWithT(t)
	pod := &corev1.Pod{ObjectMeta: createdByRun("ns", "p")}
	anyRun := Marks{Labels: map[string]string{testRunLabel: ""}}
	g.Expect(Marks{}.Prove(pod)).To(Satisfy(owned.IsKept))
	pod.Labels[testRunLabel] = "r2"
	g.Expect(testMarks.Prove(pod, EvenIfChanged)).To(MatchError(ContainSubstring("label vaultproof.dev/run=r1")))
	g.Expect(anyRun.Prove(pod)).To(Succeed())
	delete(pod.Labels, testRunLabel)
	g.Expect(anyRun.Prove(pod)).To(Satisfy(owned.IsKept))
}

func TestAMissingObjectIsNotAnError(t *testing.T) {
	g := NewWithT(t)
	pods := fake.NewSimpleClientset().CoreV1().Pods("ns")
	g.Expect(DeleteOwned(t.Context(), pods, &corev1.Pod{ObjectMeta: createdByRun("ns", "p")})).To(Succeed())
	g.Expect(DeleteMarked(t.Context(), pods, "p", testMarks)).To(BeFalse())
}

// The released roles may delete Jobs and Leases that they may not get.
func TestDeleteOwnedRequiresOnlyThePermissionToDelete(t *testing.T) {
	g := NewWithT(t)
	created := &corev1.Pod{ObjectMeta: createdByRun("ns", "p")}
	client := fake.NewSimpleClientset(created)
	forbid(client, "get", "pods")
	g.Expect(DeleteOwned(t.Context(), client.CoreV1().Pods("ns"), created)).To(Succeed())
	g.Expect(deletions(client)).To(ConsistOf(*metav1.NewPreconditionDeleteOptions("ours")))
}

func TestAChangeJustBeforeTheDeletionKeepsTheObject(t *testing.T) {
	g := NewWithT(t)
	created := &corev1.Pod{ObjectMeta: createdByRun("ns", "p")}
	client := fake.NewSimpleClientset(created)
	client.PrependReactor("delete", "pods", func(action k8stesting.Action) (bool, runtime.Object, error) {
		changed := created.DeepCopy()
		changed.ManagedFields = append(changed.ManagedFields, writtenBy("kubectl-edit", otherLabel))
		g.Expect(client.Tracker().Update(action.GetResource(), changed, "ns")).To(Succeed())
		return true, nil, apierrors.NewConflict(action.GetResource().GroupResource(), "p", errors.New("modified"))
	})
	g.Expect(DeleteOwned(t.Context(), client.CoreV1().Pods("ns"), created)).To(Satisfy(owned.IsKept))
	g.Expect(deletions(client)).To(HaveLen(1))
}
