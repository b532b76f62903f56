package vaultcopy

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/isolation"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/standalone"
)

const (
	// copyReplicas is the number of pods in a copy with a Shamir seal.
	copyReplicas = 3
	// logTailLines and logTailBytes limit the end of a log that is searched for a deadlock.
	logTailLines, logTailBytes = 2000, 16 << 20
	// terminationTimeout is the time allowed for the cluster to report that it terminated a pod.
	terminationTimeout = 5 * time.Second
)

// copies are the pods of one copy. Until a snapshot is restored, they are empty.
type copies struct {
	*copyNamespace
	job  string
	ca   []byte
	pods []corev1.Pod
}

// copySize returns the number of pods in a copy.
//
// An auto-unsealed copy has one, because no other can join reliably without a restart of the first. Vault reloads its
// Raft TLS key only if the term of the keyring changes, so after the restore it can keep the empty cluster's key
// while it gives new members the key in the snapshot. A standby that joins before the restore can receive a Raft
// snapshot that already includes the log entry that makes it reload its encryption keys, and then never does.
func (o *original) copySize() int {
	if o.seal != nil {
		return 1
	}
	return copyReplicas
}

// newCopies starts pods on an image with the original's configuration.
func (p *copyNamespace) newCopies(ctx context.Context, o *original, job, image string) (*copies, error) {
	pod, err := standalone.NewPod(ctx, p.t, image)
	if err != nil {
		return nil, err
	}
	c := &copies{copyNamespace: p, job: job, ca: pod.CA}
	for _, setting := range p.additions {
		if err := addSettings(pod.Files, setting); err != nil {
			return nil, err
		}
	}
	// If this fails, the result lists what could not be compared without a root token.
	_ = addSettings(pod.Files, allowRootGeneration)
	if err := setTimeouts(pod.Files); err != nil {
		return nil, err
	}
	pod.UseFiles(job)
	spec := &pod.Spec
	spec.ImagePullSecrets = p.pull
	isolation.Restrict(spec)
	schedule(spec, o.pod)
	limitVolumes(spec, o.dataSize)
	removeProxies(&spec.Containers[0])
	if p.seal != nil {
		if err := p.storeSeal(ctx, job, spec); err != nil {
			return nil, err
		}
	}
	if p.seal != nil && p.seal.proxy != "" {
		p.bypassProxy(ctx, &spec.Containers[0])
	}
	testpod.SetEnv(&spec.Containers[0], corev1.EnvVar{Name: mlockVariable, Value: "true"})
	p.advertisePodIP(&spec.Containers[0], o.pod.Status.PodIP, p.t.ClusterPort(nil))
	if _, err := p.t.Client.CoreV1().ConfigMaps(p.name).Create(ctx, &corev1.ConfigMap{ObjectMeta: p.meta(job), Data: pod.Files}, metav1.CreateOptions{}); err != nil {
		return nil, fmt.Errorf("%w: creating the configuration of a copy: %w", ErrCluster, err)
	}
	if err := p.run(ctx, roleCopy, job, int32(o.copySize()), *spec); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCluster, err)
	}
	c.pods, err = p.await(ctx, job, o.copySize())
	return c, err
}

// schedule keeps a copy, which holds all secrets, on the nodes that the original may run on.
func schedule(spec *corev1.PodSpec, original corev1.Pod) {
	spec.Affinity = nil
	if own := original.Spec.Affinity; own != nil && own.NodeAffinity != nil {
		spec.Affinity = &corev1.Affinity{NodeAffinity: own.NodeAffinity.DeepCopy()}
	}
	// Three copies of the data on one node could exhaust its disk or memory.
	spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
		MaxSkew: 1, TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.ScheduleAnyway,
		LabelSelector: copyPods.DeepCopy(),
	}}
}

// advertisePodIP makes a pod advertise its IP address, because the copy has no DNS. like is the address of any pod in
// the cluster, and determines the IP family.
func (p *copyNamespace) advertisePodIP(vault *corev1.Container, like string, port int) {
	field := func(path string) *corev1.EnvVarSource {
		return &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: path}}
	}
	host := "$(VAULTPROOF_POD_IP)"
	if strings.Contains(like, ":") {
		host = "[" + host + "]"
	}
	testpod.SetEnv(vault,
		corev1.EnvVar{Name: "VAULTPROOF_POD_IP", ValueFrom: field("status.podIP")},
		corev1.EnvVar{Name: "VAULT_API_ADDR", Value: fmt.Sprintf("%s://%s:%d", p.t.Scheme(), host, p.t.Port())},
		corev1.EnvVar{Name: "VAULT_CLUSTER_ADDR", Value: fmt.Sprintf("https://%s:%d", host, port)},
		corev1.EnvVar{Name: "VAULT_RAFT_NODE_ID", ValueFrom: field("metadata.name")})
}

// removeProxies lets a copy connect directly to its peers and the key service, because it cannot reach Vault's proxy.
func removeProxies(vault *corev1.Container) {
	proxies := []string{"HTTP_PROXY", "HTTPS_PROXY", "VAULT_HTTP_PROXY", "VAULT_PROXY_ADDR", "VAULT_AGENT_ADDR"}
	vault.Env = slices.DeleteFunc(vault.Env, func(e corev1.EnvVar) bool { return slices.Contains(proxies, strings.ToUpper(e.Name)) })
}

// address returns the URL at which the other pods of the copy reach a pod.
func (c *copies) address(pod *corev1.Pod) string {
	return (&url.URL{Scheme: c.t.Scheme(), Host: net.JoinHostPort(pod.Status.PodIP, strconv.Itoa(c.t.Port()))}).String()
}

// raft returns the Vault cluster that runs in the pods.
func (c *copies) raft() *raftCopy {
	r := &raftCopy{servers: c, standIn: c.reachStandIn}
	for _, pod := range c.pods {
		r.names = append(r.names, pod.Name)
	}
	return r
}

func (c *copies) client(pod string) (*api.Client, func(), error) { return c.route(pod).client() }

// route connects to one pod through the API server.
func (c *copies) route(pod string) route {
	return route{scheme: c.t.Scheme(), ca: c.ca, dial: func(ctx context.Context) (net.Conn, error) {
		return portforward.Dial(ctx, c.t.Config, c.t.Client, c.name, pod, c.t.Port())
	}}
}

func (c *copies) joinRequest() map[string]any {
	leader := map[string]any{"leader_api_addr": c.address(&c.pods[0])}
	if !c.t.Plaintext {
		leader["leader_ca_cert"], leader["leader_tls_servername"] = string(c.ca), "localhost"
	}
	return leader
}

func (c *copies) exited(ctx context.Context, name string) bool {
	pod, err := c.t.Client.CoreV1().Pods(c.name).Get(ctx, name, metav1.GetOptions{})
	return err == nil && isolation.Ended(pod)
}

func (c *copies) reachable(ctx context.Context) error { return c.t.Reach(ctx) }

// lastWords returns the errors at the end of a pod's log.
func (c *copies) lastWords(ctx context.Context, pod string) string {
	words := errortext.LastWords(ctx, c.t.Client, c.name, pod, c.pods[0].Spec.Containers[0].Name)
	if c.seal != nil {
		return c.seal.issued.redact(words)
	}
	return words
}

func (c *copies) logTail(ctx context.Context, pod string) string {
	options := &corev1.PodLogOptions{Container: c.pods[0].Spec.Containers[0].Name, TailLines: new(int64(logTailLines))}
	log, _ := kube.ReadLog(ctx, c.t.Client, c.name, pod, options, logTailBytes)
	return log
}

// taken returns ErrCluster if the cluster terminated a pod of the copy, which makes the result inconclusive.
func (c *copies) taken(ctx context.Context) error {
	how := ""
	_ = wait.PollUntilContextTimeout(ctx, time.Second, terminationTimeout, true, func(ctx context.Context) (bool, error) {
		now, err := c.t.Client.CoreV1().Pods(c.name).List(ctx, metav1.ListOptions{LabelSelector: "job-name=" + c.job})
		if err == nil {
			how = lost(c.pods, now.Items)
		}
		return how != "", nil
	})
	if how == "" {
		return nil
	}
	return fmt.Errorf("%w: it terminated a pod of the copy, which is not a finding about Vault: %s. Fix the cluster problem and repeat the run", ErrCluster, how)
}

// lost describes the first pod of a copy that the cluster terminated. It returns "" if a Vault process exited on its
// own, because the Job then deletes the other pods.
func lost(had, now []corev1.Pod) string {
	first := ""
	for _, pod := range had {
		how := "the pod no longer exists"
		if at := slices.IndexFunc(now, func(p corev1.Pod) bool { return p.Name == pod.Name }); at >= 0 {
			how = isolation.Taken(&now[at])
			if how == "" && isolation.Ended(&now[at]) {
				return ""
			}
		}
		if how != "" {
			first = cmp.Or(first, "pod "+pod.Name+": "+how)
		}
	}
	return first
}
