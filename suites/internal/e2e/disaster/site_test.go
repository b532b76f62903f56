//go:build e2e

package disaster

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

const timeout = 5 * time.Minute

// site is a kind cluster with a deployment of Vault.
type site struct {
	*workstation
	name, kubeconfig, namespace string
	config                      *rest.Config
	client                      kubernetes.Interface
	// vault is set by find.
	vault atomic.Pointer[target.Target]
	// relay leads to the active pod, in place of Vault's DNS name.
	relay *portforward.Relay
}

func newSite(t *testing.T, w *workstation, name, kubeconfig, namespace string) *site {
	config, err := cluster.ReadConfig(kubeconfig)
	harness.Must(t, err)
	s := &site{workstation: w, name: name, kubeconfig: kubeconfig, namespace: namespace, config: kube.Fast(config)}
	s.client, err = kubernetes.NewForConfig(s.config)
	harness.Must(t, err)
	s.relay, err = portforward.Listen(t.Context(), func(ctx context.Context) (net.Conn, error) {
		active, err := s.vault.Load().Active(ctx)
		if err != nil {
			return nil, err
		}
		return portforward.Dial(ctx, s.config, s.client, namespace, active.Pod.Name, 8200)
	})
	harness.Must(t, err)
	t.Cleanup(s.relay.Stop)
	return s
}

// createSite creates a second cluster, and also returns a function that deletes it before the test ends.
func createSite(ctx context.Context, t *testing.T, w *workstation) (_ *site, destroy func()) {
	name := harness.Cluster() + "-recovery"
	kind, err := cluster.NewKind(cluster.Config{Name: name, NodeImage: images.NodeRef})
	harness.Must(t, err)
	var created *site
	destroy = once(func() {
		if created != nil {
			created.logIfFailed(t)
		}
		harness.Must(t, kind.Destroy(context.Background()))
	})
	t.Cleanup(destroy)
	env, err := environment.New(environment.Options{Cluster: name, Images: kindenv.Mode(t), Progress: os.Stderr})
	harness.Must(t, err)
	_, _, err = env.Cluster(ctx)
	harness.Must(t, err)
	_, err = env.Vault(ctx, images.PortableVault)
	harness.Must(t, err)
	created = newSite(t, w, name, kind.GetKubeconfig(), stack.DefaultNamespace)
	// Without a registry, deploy requires that the nodes report the sidecar's image.
	NewWithT(t).Eventually(ctx, func() (bool, error) {
		nodes, err := created.client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		return err == nil && kube.Preloaded(nodes.Items, kube.OfficialName(images.BootstrapRef)), err
	}, timeout, time.Second).Should(BeTrue())
	return created, destroy
}

// logIfFailed logs the pods and what the sidecars report.
func (s *site) logIfFailed(t *testing.T) {
	if t.Failed() {
		s.terminal(t).prepare("kubectl get pod -A -o wide; " +
			"kubectl logs -n vault -l component=server --all-containers --tail=30 --prefix").Run()
	}
}

// find discovers the site's Vault, and waits until it is healthy.
func (s *site) find(ctx context.Context, t *testing.T) *target.Target {
	t.Helper()
	vault := healthyVault(ctx, t, s.config, s.namespace)
	s.vault.Store(vault)
	return vault
}

func healthyVault(ctx context.Context, t *testing.T, config *rest.Config, namespace string) (vault *target.Target) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// Discovery must outlast ctx, because the key store's client keeps it.
	harness.Must(t, harness.Poll(ctx, time.Second, timeout, func(context.Context) (err error) {
		vault, err = target.Find(context.WithoutCancel(ctx), config, target.Options{Namespace: namespace})
		return err
	}))
	if store, open := vault.Custody.(io.Closer); open {
		t.Cleanup(func() { _ = store.Close() })
	}
	_, err := vault.WaitHealthy(ctx)
	harness.Must(t, err)
	return vault
}

// nodes returns the names of the running node containers, in the order of their addresses.
func (s *site) nodes(t *testing.T) []string {
	names := strings.Fields(docker(t, "ps", "--format", "{{.Names}}", "--filter", "label=io.x-k8s.kind.cluster="+s.name))
	addresses := map[string]netip.Addr{}
	for _, name := range names {
		address := docker(t, "inspect", "--format", "{{.NetworkSettings.Networks.kind.IPAddress}}", name)
		addresses[name] = netip.MustParseAddr(address)
	}
	slices.SortFunc(names, func(a, b string) int { return addresses[a].Compare(addresses[b]) })
	return names
}

// powerOff stops all nodes without any cleanup. It returns a function that starts them before the test ends.
func (s *site) powerOff(t *testing.T) (powerOn func()) {
	power, err := cluster.NewPower(t.Context(), s.name)
	harness.Must(t, err)
	nodes := s.nodes(t)
	powerOn = once(func() {
		ctx := context.Background()
		// Docker assigns the lowest free address, so this order returns to each node the one that it had.
		for _, node := range nodes {
			if err := power.On(ctx, node); err != nil {
				t.Error(err)
			}
		}
		healthyVault(ctx, t, s.config, stack.DefaultNamespace)
	})
	t.Cleanup(powerOn)
	var stopping errgroup.Group
	for _, node := range nodes {
		stopping.Go(func() error { return power.Off(t.Context(), node) })
	}
	harness.Must(t, stopping.Wait())
	return powerOn
}

// kind has no bucket, and no volume that its nodes share. A directory on the workstation is therefore the snapshot
// store, and the test copies it to and from this directory of each node. The pods mount that at the workstation's path.
const nodeSnapshots = "/var/disaster-snapshots"

const snapshotVolume = `apiVersion: v1
kind: Namespace
metadata:
  name: %[1]s
  labels:
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/enforce-version: latest
    pod-security.kubernetes.io/warn: restricted
    pod-security.kubernetes.io/audit: restricted
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: "%[1]s-snapshots"}
spec:
  accessModes: [ReadWriteMany]
  capacity: {storage: 10Gi}
  hostPath: {path: %[2]s}
  claimRef: {namespace: %[1]s, name: snapshots}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: snapshots, namespace: %[1]s}
spec:
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: 10Gi}}
  storageClassName: ""
  volumeName: "%[1]s-snapshots"
`

func (w *workstation) snapshots() string { return w.path("snapshots") }

// attachSnapshots creates Vault's namespace with the volume of the snapshots.
func (s *site) attachSnapshots(t *testing.T) {
	s.terminal(t).apply(fmt.Sprintf(snapshotVolume, s.namespace, nodeSnapshots))
	s.publishSnapshots(t)
}

// vaultNodes returns the nodes that can run Vault and the drill.
func (s *site) vaultNodes(t *testing.T) (names []string) {
	selector := metav1.ListOptions{LabelSelector: cluster.PoolLabel + "=" + cluster.PoolValue}
	nodes, err := s.client.CoreV1().Nodes().List(context.Background(), selector)
	harness.Must(t, err)
	for _, node := range nodes.Items {
		names = append(names, node.Name)
	}
	return names
}

func (s *site) publishSnapshots(t *testing.T) {
	for _, node := range s.vaultNodes(t) {
		docker(t, "cp", s.snapshots()+"/.", node+":"+nodeSnapshots)
		docker(t, "exec", node, "chmod", "-R", "a+rwX", nodeSnapshots)
	}
}

// takeSnapshot returns the name of a snapshot that has all earlier writes. A new active pod that finds no snapshot takes
// one immediately.
func (s *site) takeSnapshot(ctx context.Context, t *testing.T) (name string) {
	active, err := s.vault.Load().Active(ctx)
	harness.Must(t, err)
	others := slices.DeleteFunc(s.vaultNodes(t), func(node string) bool { return node == active.Pod.Spec.NodeName })
	for _, node := range others {
		docker(t, "exec", node, "sh", "-c", "rm -f "+nodeSnapshots+"/*")
	}
	harness.Must(t, s.client.CoreV1().Pods(s.namespace).Delete(ctx, active.Pod.Name, metav1.DeleteOptions{}))
	NewWithT(t).Eventually(ctx, func() string {
		for _, node := range others {
			found := strings.Fields(docker(t, "exec", node, "find", nodeSnapshots, "-name", "vault-*.snap"))
			if len(found) > 0 {
				docker(t, "cp", node+":"+found[0], s.snapshots())
				name = filepath.Base(found[0])
			}
		}
		return name
	}, timeout, time.Second).ShouldNot(BeEmpty())
	return name
}

// removeNamespace deletes a site's Vault without a handover, and then the other objects.
func (s *site) removeNamespace(t *testing.T, others string) {
	s.logIfFailed(t)
	s.terminal(t).run(command{text: "kubectl delete statefulset vault --ignore-not-found --wait=false -n " + s.namespace},
		command{text: "kubectl delete pod --all --grace-period=1 --wait=false -n " + s.namespace},
		command{text: fmt.Sprintf("kubectl delete --ignore-not-found --timeout=5m namespace/%s pv/%[1]s-snapshots %s",
			s.namespace, others)})
}

// removeObjects deletes what the test created in a cluster that it does not delete.
func (s *site) removeObjects(t *testing.T) {
	s.removeNamespace(t, "namespace/"+tenant.Namespace+" clusterrolebinding/disaster-login")
	for _, node := range s.vaultNodes(t) {
		docker(t, "exec", node, "rm", "-rf", nodeSnapshots)
	}
}

// once is sync.OnceFunc for a function that may end the test, which sync.OnceFunc would turn into a panic.
func once(f func()) func() {
	var done sync.Once
	return func() { done.Do(f) }
}
