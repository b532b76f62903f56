package chaosmesh

// These tests are in this package because only it can render Chaos Mesh, whose daemon shares Vault's nodes.

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	podresource "k8s.io/component-helpers/resource"

	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// capacity is an amount of CPU in millicores, and of memory in MiB.
type capacity struct{ cpu, memory int64 }

// GKE does not document the requests of its system pods, which vary by version. These are estimates, rounded up.
var (
	// gkeDaemonSets are anetd, fluentbit-gke, gke-metadata-server, gke-metrics-agent, netd, node-local-dns, pdcsi-node
	// and the Prometheus collector.
	gkeDaemonSets = capacity{500, 1000}
	// gkeDeployments are one replica each of kube-dns, konnectivity-agent, metrics-server and the smaller controllers.
	gkeDeployments = capacity{450, 600}
)

// The pods that checks create: the prober (pkg/probe), and a copy of a Vault pod with capped requests
// (suites/bootstrap).
var (
	prober    = capacity{250, 64}
	vaultCopy = capacity{350, 160}
)

func moduleFile(t *testing.T, name string) string {
	t.Helper()
	text, err := terraform.FS.ReadFile("gke/" + name)
	testutil.Must(t, err)
	return string(text)
}

// allocatable returns what pods can request on the machine type that follows prefix in a file of the module. The
// reservations are those of https://cloud.google.com/kubernetes-engine/docs/concepts/plan-node-sizes.
func allocatable(t *testing.T, file, prefix string) capacity {
	t.Helper()
	match := regexp.MustCompile(prefix + `\s*= "e2-standard-([24])"`).FindStringSubmatch(moduleFile(t, file))
	if match == nil {
		t.Fatalf("%s has no known machine type after %s: add its size and reservations to this test", file, prefix)
	}
	cores, err := strconv.ParseInt(match[1], 10, 64)
	testutil.Must(t, err)
	const evictionThreshold = 100
	memory := cores * 4096
	kernel := memory * 3 / 100
	reserved := 4096*25/100 + 4096*20/100 + (memory-8192)*10/100
	return capacity{cores*1000 - 60 - 10 - (cores-2)*5, memory - kernel - reserved - evictionThreshold}
}

// podOf returns the pod of a workload.
func podOf(t *testing.T, objects kube.Objects, kind, name string) *corev1.Pod {
	t.Helper()
	object := objects.Find(kind, name)
	if object == nil {
		t.Fatalf("there is no %s %s", kind, name)
	}
	path := []string{"spec", "template"}
	if kind == "CronJob" {
		path = []string{"spec", "jobTemplate", "spec", "template"}
	}
	template, _, err := unstructured.NestedMap(object.Object, path...)
	testutil.Must(t, err)
	pod := &corev1.Pod{}
	testutil.Must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(template, pod))
	return pod
}

func requestsOf(pod *corev1.Pod) capacity {
	requests := podresource.PodRequests(pod, podresource.PodResourcesOptions{})
	return capacity{requests.Cpu().MilliValue(), requests.Memory().Value() >> 20}
}

func checkFit(node capacity, pods ...capacity) error {
	for _, pod := range pods {
		node.cpu -= pod.cpu
		node.memory -= pod.memory
	}
	if node.cpu < 0 {
		return fmt.Errorf("the node lacks %dm of CPU", -node.cpu)
	}
	if node.memory < 0 {
		return fmt.Errorf("the node lacks %d MiB of memory", -node.memory)
	}
	return nil
}

func gkeStack(t *testing.T, patches ...string) kube.Objects {
	t.Helper()
	opts := stack.Options{Overlay: "gke", Custody: stack.Custody{Project: "example", Audience: "example"}}
	for _, text := range patches {
		opts.Patches = append(opts.Patches, stack.Patch{Text: text})
	}
	objects, err := stack.Render(opts)
	testutil.Must(t, err)
	return objects
}

func TestProductionAndTestVaultFitTheGKEVaultNodes(t *testing.T) {
	g := NewWithT(t)
	node := allocatable(t, "variables.tf", `(?s)variable "machine_type".*?default`)
	daemon := requestsOf(podOf(t, withoutCRDs(t, Options{}.withDefaults()), "DaemonSet", "chaos-daemon"))
	fit := func(production kube.Objects, others ...capacity) error {
		vault := requestsOf(podOf(t, production, "StatefulSet", "vault"))
		drill := requestsOf(podOf(t, production, "CronJob", "vault-restore-drill"))
		return checkFit(node, slices.Concat([]capacity{gkeDaemonSets, daemon, vault, drill}, others)...)
	}
	g.Expect(moduleFile(t, "outputs.tf")).To(ContainSubstring(`patch = file("${path.module}/test_vault_patch.yaml")`))
	patch := moduleFile(t, "test_vault_patch.yaml")
	production := gkeStack(t)
	testVault := podOf(t, gkeStack(t, patch), "StatefulSet", "vault")
	g.Expect(fit(production, requestsOf(testVault), vaultCopy)).To(Succeed())
	g.Expect(testVault.Spec.PriorityClassName).To(BeEmpty())
	g.Expect(podOf(t, production, "StatefulSet", "vault").Spec.PriorityClassName).NotTo(BeEmpty())

	const cpuPatch = "kind: StatefulSet\nmetadata: {name: vault}\nspec: {template: {spec: {containers: [" +
		"{name: vault, resources: {requests: {cpu: %s}}}, {name: bootstrap, resources: {requests: {cpu: %s}}}]}}}"
	formerPatch := fmt.Sprintf(cpuPatch, "100m", "25m")
	updated := podOf(t, gkeStack(t, patch, formerPatch), "StatefulSet", "vault")
	g.Expect(updated.Spec).To(Equal(testVault.Spec), "an older test-stack.yaml keeps its patch after the new one")

	formerTestVault := requestsOf(podOf(t, gkeStack(t, formerPatch), "StatefulSet", "vault"))
	g.Expect(fit(production, formerTestVault)).To(MatchError(ContainSubstring("of memory")))
	fullCPU := gkeStack(t, fmt.Sprintf(cpuPatch, "1000m", "100m"))
	g.Expect(fit(fullCPU, requestsOf(testVault))).To(MatchError(ContainSubstring("of CPU")))
}

// The pool has three nodes, but even one has room for a replica of everything.
func TestAddOnsFitTheGKEServiceNodes(t *testing.T) {
	g := NewWithT(t)
	chaos := withoutCRDs(t, Options{}.withDefaults())
	traefik, err := traefik.Render(traefik.Options{Overlay: "gke"})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(checkFit(allocatable(t, "cluster.tf", `services = \{\s*machine`),
		gkeDaemonSets, gkeDeployments, prober,
		requestsOf(podOf(t, chaos, "DaemonSet", "chaos-daemon")),
		requestsOf(podOf(t, chaos, "Deployment", "chaos-controller-manager")),
		requestsOf(podOf(t, traefik, "Deployment", "traefik")),
	)).To(Succeed())
}
