package target

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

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
