package vaulttest

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestKubeconfigSelectsVaultsCluster(t *testing.T) {
	g, v, test := NewWithT(t), handle(t), &fakeT{}
	v.run.Kubeconfig, v.run.Context = filepath.Join(t.TempDir(), "config"), "staging"
	const text = "{apiVersion: v1, kind: Config, current-context: production, contexts: [{name: production}, {name: staging}]}"
	g.Expect(os.WriteFile(v.run.Kubeconfig, []byte(text), 0o600)).To(Succeed())
	path := v.Kubeconfig(test)
	g.Expect(clientcmd.LoadFromFile(path)).To(HaveField("CurrentContext", "staging"))
	g.Expect(os.ReadFile(path)).NotTo(ContainSubstring("production"))
	test.end()
	g.Expect(path).NotTo(BeAnExistingFile())
}

func TestOptionsMustSelectOneOfSeveralContexts(t *testing.T) {
	g, o := NewWithT(t), Options{Kubeconfig: filepath.Join(t.TempDir(), "config"), Yes: true}
	const text = "{current-context: production, contexts: [{name: production}, {name: staging}]}"
	g.Expect(os.WriteFile(o.Kubeconfig, []byte(text), 0o600)).To(Succeed())
	g.Expect(o.validate()).To(MatchError(ContainSubstring("Options.Context")))
	o.Context = "staging"
	g.Expect(o.validate()).To(Succeed())
}

func TestApplyRefusesAPodThatUnreachableWouldNotBlock(t *testing.T) {
	v, test := handle(t), &fakeT{}
	v.usage.unreachable.Store(true)
	NewWithT(t).Expect(test.run(func() { v.Apply(test, "a", "") })).To(ContainSubstring("use SealAll"))
}

func TestApplyDoesNotWaitForAMissingImage(t *testing.T) {
	g, v, pod := NewWithT(t), handle(t), shopPod("a", "False", 0)
	pod.Status.ContainerStatuses[0].State.Waiting = &corev1.ContainerStateWaiting{Reason: "ErrImageNeverPull"}
	v.Target = &target.Target{Client: fake.NewClientset(pod)}
	objects, err := kube.Decode([]byte(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: shop},
  spec: {selector: {matchLabels: {pod-template-hash: "1"}}}}`))
	g.Expect(err).NotTo(HaveOccurred())
	problem, timeout := v.startupProblem(t.Context(), objects[0])
	g.Expect(problem).To(ContainSubstring("ErrImageNeverPull"))
	g.Expect(timeout).To(BeZero())
}

func TestApplyReportsWhyAStatefulSetCannotStart(t *testing.T) {
	g, pod := NewWithT(t), shopPod("a", "False", 0)
	pod.Status.ContainerStatuses[0].State.Waiting = &corev1.ContainerStateWaiting{
		Reason: "CreateContainerConfigError", Message: "configmap not found",
	}
	event := &corev1.Event{ObjectMeta: pod.ObjectMeta, Reason: "FailedCreate", Message: "violates PodSecurity"}
	objects, err := kube.Decode([]byte(`{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: web, namespace: shop},
  spec: {selector: {matchLabels: {pod-template-hash: "1"}}}}`))
	g.Expect(err).NotTo(HaveOccurred())
	for cause, client := range map[string]*fake.Clientset{
		"configmap not found": fake.NewClientset(pod), "violates PodSecurity": fake.NewClientset(event),
	} {
		v := handle(t)
		v.Target = &target.Target{Client: client}
		problem, timeout := v.startupProblem(t.Context(), objects[0])
		g.Expect(problem).To(ContainSubstring(cause))
		g.Expect(timeout).To(BeNumerically("<", readyTimeout))
	}
}

func TestOnlyAnEarlierTestsObjectIsALeftover(t *testing.T) {
	for annotation, want := range map[string]bool{"me killed": true, "me " + processID: false, "other killed": false, "": false} {
		object := &metav1.ObjectMeta{Annotations: map[string]string{appliedBy: annotation}}
		NewWithT(t).Expect(isLeftover(object, "me")).To(Equal(want), annotation)
	}
}

func configMap(name, owner string) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	object.SetKind("ConfigMap")
	object.SetName(name)
	object.SetAnnotations(map[string]string{appliedBy: owner})
	kube.Objects{object}.Manage()
	return object
}

func TestCleanupKeepsAnObjectThatAnotherClientRecreated(t *testing.T) {
	g := NewWithT(t)
	live := map[string]*unstructured.Unstructured{"own": configMap("own", "me 1"), "other": configMap("other", "you 2")}
	get := func(_ context.Context, object *unstructured.Unstructured) (*unstructured.Unstructured, error) {
		return live[object.GetName()], nil
	}
	own, err := stillApplied(t.Context(), get, kube.Objects{configMap("own", "me 1"), configMap("other", "me 1")})
	g.Expect(own).To(ConsistOf(live["own"]))
	g.Expect(err).To(MatchError(ContainSubstring("kubectl --context CONTEXT delete configmap other")))
}

func TestLeftoverThatAnOperatorEditedIsKept(t *testing.T) {
	edited := configMap("settings", "me killed")
	edited.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: "kubectl-edit"}})
	err := handle(t).deleteLeftovers(t.Context(), nil, kube.Objects{edited})
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("changed with kubectl-edit")))
}
