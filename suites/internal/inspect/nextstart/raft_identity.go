package nextstart

import (
	"cmp"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// generatedID matches a node ID that Vault may have generated and stored in its data directory.
var generatedID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// checkRaftIdentity verifies that each pod would return as the Raft server that it is now.
func (s *Start) checkRaftIdentity(r *Report, c Cluster, next stanzas, live *Running) {
	storage, only := next.OnlyStorage()
	if kind := live.current().status.StorageType; !only || storage.Type != raft || kind != "" && kind != raft || next.incomplete != nil {
		return
	}
	// The pods share the template, so one pod per problem is enough.
	owners := map[string]string{}
	for _, pod := range s.pods() {
		current, before := live.named(pod.Name), len(r.Defects)
		if s.workload.kind != statefulSet {
			current = live.current()
		}
		id := s.nextValue(pod, current, nodeIDVariable, storage.Attributes["node_id"], storage.File)
		id.known = id.known && !s.scriptsMention("node_id") && (id.where != storage.File.Name || !s.substitutes(id.value))
		if strings.Contains(id.value, nodeName) && !s.pinnedToNode() {
			r.Warn("%s: node_id is the name of the node, so a pod that moves to another node does not return as the same Raft server; use the pod's name, unless its volume is local", id.where)
		}
		if id.known && s.changesWithPod(id.value) {
			r.failFor(changingNodeID, Settings, id.where, "node_id is a name or an address that changes when a pod is recreated, so that pod would not return as the same Raft server, and could neither vote nor lead")
		} else if other, taken := owners[id.value]; taken && id.known && id.value != "" && !strings.Contains(id.value, podIP) {
			r.failFor(sharedNodeID, Settings, id.where, "node_id is %q for both %s and %s, but each Raft server needs its own", id.value, cmp.Or(other, "one pod"), cmp.Or(pod.Name, "the next"))
		} else if id.known && current.err == nil {
			checkNodeID(r, id, current, live.traits.Servers)
		}
		owners[id.value] = pod.Name
		if s.checkClusterAddress(r, c, next, live, pod, current); len(r.Defects) > before {
			return
		}
	}
}

func checkNodeID(r *Report, id effective, current *running, servers []target.RaftServer) {
	loaded, _ := current.config.Storage.OfType(raft).Last()
	before, known := current.value(nodeIDVariable, loaded.Attributes["node_id"])
	if server, found := serverOf(current, servers); found && (!known || before == "") {
		before, known = server.ID, true
	}
	const consequence = "so it would not return as the same Raft server, and could neither vote nor lead"
	member := slices.ContainsFunc(servers, func(server target.RaftServer) bool { return server.ID == id.value })
	switch {
	case !known, id.value == before, id.value == podIP:
	case id.value == "" && !generatedID.MatchString(before):
		r.fail("node-id-changed", Settings, id.where, "sets no node_id, but pod %s runs with %q, %s", current.pod.Name, before, consequence)
	case id.value != "" && before != "":
		r.fail("node-id-changed", Settings, id.where, "node_id is %q, but pod %s runs with %q, %s", id.value, current.pod.Name, before, consequence)
	case id.value != "" && !member && !generatedID.MatchString(id.value):
		r.fail("node-id-changed", Settings, id.where, "node_id is %q, but pod %s runs with a generated ID, %s", id.value, current.pod.Name, consequence)
	}
}

// serverOf finds a pod in the Raft configuration by its name or its address.
func serverOf(r *running, servers []target.RaftServer) (target.RaftServer, bool) {
	for _, server := range servers {
		host, _ := vaulthcl.SplitAddress(server.Address)
		if server.ID == r.pod.Name || host == r.pod.Status.PodIP && host != "" || strings.HasPrefix(host+".", r.pod.Name+".") {
			return server, true
		}
	}
	return target.RaftServer{}, false
}

// checkClusterAddress verifies that the other pods could reach a pod at the cluster_addr that it would advertise.
func (s *Start) checkClusterAddress(r *Report, c Cluster, next stanzas, live *Running, pod corev1.Pod, current *running) {
	inFile, file := next.Setting("cluster_addr")
	address := s.nextValue(pod, current, clusterAddrVariable, inFile, file)
	if !address.known || s.scriptsMention("cluster_addr") {
		return
	}
	if address.value == "" {
		r.fail("no-cluster-address", Settings, address.where, "sets neither cluster_addr nor %s, which storage %q requires, so Vault would not start", clusterAddrVariable, raft)
		return
	}
	u, err := url.Parse(address.value)
	if err != nil || u.Port() == "" || current.err != nil || s.workload.replicas < 2 {
		return // OPS-17 reports the syntax, and OPS-11 the addresses in use
	}
	loaded, _ := current.config.Setting("cluster_addr")
	before, known := current.value(clusterAddrVariable, loaded)
	if server, found := serverOf(current, live.traits.Servers); found && !known {
		before, known = "https://"+server.Address, true
	}
	port, _ := strconv.Atoi(u.Port())
	if u.Hostname() != podIP && known && before != address.value {
		to, err := s.resolve(c, live, u.Hostname(), port)
		switch {
		case vaulthcl.IsLoopback(u.Hostname()):
			err = errors.New("it is a loopback address")
		case err == nil && !slices.Contains(to.pods, pod.Name):
			err = errors.New("it leads to pod " + to.pods[0])
		}
		if err != nil && !errors.Is(err, errUnknown) {
			r.fail("cluster-address-changed", Settings, address.where, "cluster_addr is %q, but pod %s runs with %q, and the other pods could not reach the new address: %v", address.value, pod.Name, before, err)
			return
		}
		if current == live.current() {
			r.Warn("%s: cluster_addr is %q, but pod %s runs with %q; the Raft configuration keeps the old address, which must remain valid", address.where, address.value, pod.Name, before)
		}
	}
	// A Service may map the advertised port to another, so only a port that matches now is compared.
	all, listenersKnown := tcpListeners(next.Listeners)
	l, found := ListenerOn(all, live.traits.Port, false)
	old, hadListener := ListenerOn(live.runningListeners(), live.traits.Port, false)
	if _, advertised := vaulthcl.SplitAddress(before); listenersKnown && found && l.ClusterPort != 0 && hadListener && known && advertised == old.ClusterPort &&
		!slices.ContainsFunc(all, func(l vaulthcl.Listener) bool { return l.ClusterPort == port }) {
		r.fail("cluster-port-changed", Settings, l.File.Name, "the listener's cluster_address has port %d and cluster_addr has port %d, but the pods run with %d for both, so the other pods could not reach a restarted pod", l.ClusterPort, port, advertised)
	}
}
