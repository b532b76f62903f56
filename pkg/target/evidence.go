package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// evidence is the data from which traits are derived.
type evidence struct {
	template     corev1.PodTemplateSpec
	pods         []corev1.Pod
	nodes        []corev1.Node
	namespace    map[string]string // the namespace's labels; nil if they cannot be read
	podResponses []podResponse
	unresponsive []string // the errors of the pods that did not respond
	settings     settings
	running      running
	servers      []RaftServer
	unsealers    unsealerSearch
	// serversErr and nodesErr are the reasons why servers and nodes are unknown.
	serversErr, nodesErr error
}

// detectTraits collects the evidence from all pods concurrently and derives the traits. responded reports whether any pod
// responded.
func (t *Target) detectTraits(ctx context.Context) (_ Traits, responded bool, err error) {
	var e evidence
	e.template, err = t.Template(ctx)
	if err != nil {
		return Traits{}, false, err
	}
	e.pods, err = t.Pods(ctx)
	if err != nil {
		return Traits{}, false, err
	}
	var all sync.WaitGroup
	all.Go(func() { e.settings = t.settingsOf(ctx, e.template.Spec) })
	all.Go(func() { e.nodes, e.nodesErr = t.Nodes(ctx) })
	all.Go(func() { e.namespace, _ = t.NamespaceLabels(ctx, t.Namespace) }) // the traits report unknown labels
	e.podResponses, e.unresponsive = t.queryAll(ctx, e.pods)
	all.Go(func() { e.servers, e.serversErr = t.readRaftServers(ctx, e.podResponses) })
	all.Go(func() { e.running = t.readRunningConfig(ctx, e.podResponses) })
	// The target file may name an unsealer, but only the cluster shows where and how often it runs.
	unlocated := t.unsealerIn(e.template.Spec) == t.unsealer
	if len(e.podResponses) > 0 && !e.podResponses[0].seal.RecoverySeal && unlocated && !t.explicit.manualUnseal() {
		e.unsealers = t.searchUnsealers(ctx, e.template.Spec)
	}
	all.Wait()
	return t.traitsOf(e), len(e.podResponses) > 0, nil
}

func (t *Target) queryAll(ctx context.Context, pods []corev1.Pod) (podResponses []podResponse, unresponsive []string) {
	responses, errs := make([]podResponse, len(pods)), make([]error, len(pods))
	var all sync.WaitGroup
	for i := range pods {
		all.Go(func() { responses[i], errs[i] = t.queryStatus(ctx, pods[i].Name) })
	}
	all.Wait()
	for i, err := range errs {
		if err == nil {
			podResponses = append(podResponses, responses[i])
		} else {
			unresponsive = append(unresponsive, bounded.Sentence(err))
		}
	}
	// The active pod's response takes precedence.
	slices.SortStableFunc(podResponses, func(a, b podResponse) int { return cmp.Compare(rank(a), rank(b)) })
	return podResponses, unresponsive
}

func rank(a podResponse) int {
	switch {
	case a.active():
		return 0
	case a.leader != nil:
		return 1
	default:
		return 2
	}
}

// readRaftServers reads the Raft servers from the first unsealed pod.
func (t *Target) readRaftServers(ctx context.Context, podResponses []podResponse) ([]RaftServer, error) {
	if len(podResponses) == 0 || podResponses[0].leader == nil {
		return nil, errors.New("no pod is unsealed")
	}
	if kind := podResponses[0].seal.StorageType; kind != "" && kind != raftStorage {
		return nil, nil
	}
	secret, err := t.ReadPrivilegedOn(ctx, podResponses[0].pod, raftConfiguration)
	if err != nil {
		return nil, err
	}
	return parseRaftServers(secret.Data)
}

// running is the effective configuration that Vault reports to a privileged token.
type running struct {
	known        bool
	haStorage    string // empty if the storage backend also holds the HA lock
	standbyReads *bool  // OpenBao only; nil for Vault
}

func (t *Target) readRunningConfig(ctx context.Context, podResponses []podResponse) running {
	if len(podResponses) == 0 || podResponses[0].leader == nil {
		return running{}
	}
	secret, err := t.ReadPrivilegedOn(ctx, podResponses[0].pod, "sys/config/state/sanitized")
	if err != nil {
		return running{} // fall back to the configuration files
	}
	r := running{known: true}
	if stanza, ok := secret.Data["ha_storage"].(map[string]any); ok {
		r.haStorage, _ = stanza["type"].(string)
	}
	if disabled, ok := secret.Data["disable_standby_reads"].(bool); ok {
		r.standbyReads = new(!disabled)
	}
	return r
}

// hostnameHeader carries the pod name in responses, if Vault is configured to send it.
const hostnameHeader = "X-Vault-Hostname"

// podResponse holds the status that one pod reports.
type podResponse struct {
	pod    string
	health health
	seal   api.SealStatusResponse
	leader *api.LeaderResponse // nil if the pod is sealed
	named  bool                // the response includes hostnameHeader
}

// health holds the fields of sys/health that identify the kind of Vault.
type health struct {
	Version string `json:"version"`
	Sealed  bool   `json:"sealed"`
	// Enterprise is a field of Vault since 1.17. OpenBao has none.
	Enterprise         *bool  `json:"enterprise"`
	PerformanceStandby bool   `json:"performance_standby"`
	PerformanceMode    string `json:"replication_performance_mode"`
}

// healthCodes make sys/health return a success status in every state.
var healthCodes = map[string][]string{
	"uninitcode": {"299"}, "sealedcode": {"299"}, "standbycode": {"299"}, "drsecondarycode": {"299"},
	"performancestandbycode": {"299"}, "removedcode": {"299"}, "haunhealthycode": {"299"},
}

// queryStatus queries the status of a pod, over one connection and without a token.
func (t *Target) queryStatus(ctx context.Context, pod string) (a podResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, stateTimeout)
	defer cancel()
	client, closeClient, err := t.Pod(ctx, pod)
	if err != nil {
		return a, err
	}
	defer closeClient()
	a.pod = pod
	response, err := client.Logical().ReadRawWithDataWithContext(ctx, "sys/health", healthCodes)
	if err != nil {
		return a, fmt.Errorf("querying %s for sys/health: %w", pod, err)
	}
	defer response.Body.Close()
	if err := response.DecodeJSON(&a.health); err != nil {
		return a, fmt.Errorf("reading sys/health of %s: %w", pod, err)
	}
	a.named = response.Header.Get(hostnameHeader) != ""
	seal, err := client.Sys().SealStatusWithContext(ctx)
	if err != nil {
		return a, fmt.Errorf("querying %s for sys/seal-status: %w", pod, err)
	}
	a.seal = *seal
	if a.health.Sealed {
		return a, nil // sys/leader returns 503 on a sealed pod
	}
	a.leader, err = client.Sys().LeaderWithContext(ctx)
	if err != nil {
		return a, fmt.Errorf("querying %s for sys/leader: %w", pod, err)
	}
	return a, nil
}

// active reports whether the pod serves writes itself.
func (a podResponse) active() bool { return a.leader != nil && isActive(a.leader) }

// isActive reports whether a pod is active: it holds the HA lock, or high availability is disabled.
func isActive(leader *api.LeaderResponse) bool { return leader.IsSelf || !leader.HAEnabled }
