package nextstart

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// ipPlaceholder matches what HashiCorp's chart and Vault's go-sockaddr templates replace with an IP address.
var ipPlaceholder = regexp.MustCompile(`\b(POD|HOST)_IP\b|\bGet\w*IP\b`)

// CheckPeers verifies that each pod advertises addresses that lead to it, and that Raft's address survives a restart.
func (s *Start) CheckPeers(c Cluster, live *Running) Report {
	var r Report
	c = c.reporting(&r)
	next := s.stanzas()
	lock, _ := next.lockStorage()
	if next.Enabled("disable_clustering") || lock.Enabled("disable_clustering") || s.workload.replicas < 2 {
		return r
	}
	isRaft := cmp.Or(lock.Type, live.traits.Storage) == raft
	s.checkPeerIdentity(&r, next, live, isRaft)
	if provides, known := s.providesHA(lock); !isRaft && (provides || !known) {
		s.checkSharedAddress(&r, c, next, live)
	}
	for _, pod := range s.pods() { // the pods share the template, so one pod per problem is enough
		if len(r.Defects) == 0 {
			s.checkPeerAddress(&r, c, next, live, pod, isRaft)
		}
	}
	s.checkAPIAddress(&r, c, next, live)
	return r
}

// AdvertisesPodName reports whether the cluster address is the DNS name of the pod, or why that is unknown. Vault
// derives it from the API address if it is not set.
func (s *Start) AdvertisesPodName() (bool, error) {
	if s.workload.replicas < 2 {
		return false, nil
	}
	next, pod := s.stanzas(), s.pods()[0]
	address := s.advertised(next, pod, "cluster_addr")
	if address.known && address.value == "" {
		if next.incomplete != nil {
			return false, next.incomplete
		}
		address = s.advertised(next, pod, "api_addr")
	}
	if !address.known {
		return false, errors.New("the cluster address is set at startup, or cannot be read")
	}
	u, err := url.Parse(address.value) // OPS-17 reports the syntax
	return err == nil && strings.HasPrefix(u.Hostname()+".", pod.Name+"."), nil
}

// checkPeerIdentity verifies that the cluster address of each Raft server is its own, and does not change.
func (s *Start) checkPeerIdentity(r *Report, next stanzas, live *Running, isRaft bool) {
	owners := map[string]string{}
	for _, pod := range s.pods() {
		address := s.advertised(next, pod, "cluster_addr")
		other, taken := owners[address.value]
		switch isIP := strings.Contains(address.value, podIP); {
		case address.value == "" && next.incomplete != nil:
			r.skip(Settings, "the cluster address", next.incomplete)
		case !address.known || address.value == "":
		case isIP && isRaft && !s.Spec.HostNetwork:
			r.failFor(changingAddress, Settings, address.where, "cluster_addr is the IP address of the pod or its node, which Raft stores when a pod joins, so the other pods cannot reach a pod that restarts with another one")
		case isIP:
			s.checkClusterPort(r, next, live, portOf(address.value))
		case taken && isRaft && !strings.Contains(address.value, generatedName):
			r.failFor(legacyIfVariable(sharedAddress, address), Settings, address.where, "cluster_addr is %q for both %s and %s, but each Raft server needs its own, so no pod can join",
				redacted(address.value), cmp.Or(other, "one pod"), cmp.Or(pod.Name, "the next"))
			return
		}
		owners[address.value] = pod.Name
	}
}

// namesActive matches a host name that suggests that it follows the active pod, such as active.vault.service.consul.
var namesActive = regexp.MustCompile(`active|leader|primary`)

// checkSharedAddress reports a cluster address that all pods advertise, with storage other than Raft. Standbys forward
// requests to that address, so it must lead only to the active pod.
func (s *Start) checkSharedAddress(r *Report, c Cluster, next stanzas, live *Running) {
	pods, setting := s.pods(), "cluster_addr"
	lock, _ := next.lockStorage()
	if own := s.advertised(next, pods[0], setting); own.known && own.value == "" && next.incomplete == nil && !lock.Has(setting) {
		setting = "api_addr"
	}
	address := s.advertised(next, pods[0], setting)
	u := ParseEndpoint(address.value)
	if !address.known || u == nil || address != s.advertised(next, pods[1], setting) ||
		strings.Contains(address.value, podIP) || strings.Contains(address.value, generatedName) {
		return
	}
	subject := fmt.Sprintf("cluster_addr is %q for every pod", u.Redacted())
	if setting == "api_addr" {
		subject = fmt.Sprintf("cluster_addr is not set, so every pod derives it from api_addr %q", u.Redacted())
	}
	const unless = "%s: %s, so standbys cannot forward requests unless it leads only to the active pod: use the pod's name or IP address"
	to, _ := s.resolve(c, live, u.Hostname(), portOf(u.Host)) // the pods are known even if the port is wrong
	standbys := podspec.ReadinessOfStandby(s.Spec, s.Container)
	switch {
	case to.active, len(to.pods) == 1: // checkPeerAddress reports the address of one pod
	case len(to.pods) > 1 && (to.unready || standbys == podspec.StandbyReady):
		r.failFor(forwardsToStandby, Settings, address.where, "%s, which leads to any of them, so a request that a standby forwards fails if it reaches a standby", subject)
	case len(to.pods) > 1 && standbys == podspec.StandbyUnclear,
		len(to.pods) == 0 && setting == "cluster_addr" && !namesActive.MatchString(u.Hostname()) && !isLocal(u.Hostname()):
		r.Warn(unless, address.where, subject)
	}
}

// isLocal reports whether a host leads every pod to itself.
func isLocal(host string) bool { return vaulthcl.IsLoopback(host) || host == "0.0.0.0" || host == "::" }

// legacyIfVariable marks the findings that predate causes: only the variable was evaluated then.
func legacyIfVariable(cause conformance.Cause, address effective) conformance.Cause {
	cause.Legacy = strings.HasPrefix(address.where, "variable ") && strings.HasSuffix(address.where, "_CLUSTER_ADDR")
	return cause
}

// advertised returns api_addr or cluster_addr of a pod. An IP address that is known only at startup is podIP.
func (s *Start) advertised(next stanzas, pod corev1.Pod, setting string) effective {
	inFile, file := next.Setting(setting)
	address := s.nextValue(pod, &running{err: errNotRunning}, overrides[setting].variables[0], inFile, file)
	switch fromFile := inFile != "" && address.where == file.Name; {
	case ipPlaceholder.MatchString(address.value) && !strings.Contains(address.value, "$("):
		scheme, _, _ := strings.Cut(address.value, "://")
		_, port := vaulthcl.SplitAddress(address.value)
		return effective{scheme + "://" + podIP + ":" + strconv.Itoa(port), address.where, true}
	case !podspec.Literal(address.value), fromFile && s.substitutes(inFile):
		address.known = false
	}
	address.value = strings.Replace(address.value, "["+podIP+"]", podIP, 1)
	return address
}

func portOf(address string) int {
	_, port := vaulthcl.SplitAddress(strings.TrimSuffix(address, "/"))
	return port
}

// redacted removes a password from a URL.
func redacted(address string) string {
	if u, err := url.Parse(address); err == nil {
		return u.Redacted()
	}
	return "not a URL"
}

// checkPeerAddress follows the cluster address of a pod. Without Raft, any Service may be used, because standbys only
// connect to the active pod.
func (s *Start) checkPeerAddress(r *Report, c Cluster, next stanzas, live *Running, pod corev1.Pod, isRaft bool) {
	address := s.advertised(next, pod, "cluster_addr")
	u, err := url.Parse(address.value)
	if !address.known || err != nil || u.Port() == "" || u.Hostname() == podIP {
		return // OPS-17 reports the syntax
	}
	host := u.Hostname()
	to, err := s.resolve(c, live, host, portOf(u.Host))
	switch {
	case isLocal(host):
		err = errors.New("it leads every pod to itself")
	case errors.Is(err, errUnknown), err != nil && !isRaft:
		return
	case err == nil && !slices.Contains(to.pods, pod.Name):
		err = errors.New("it leads to pod " + to.pods[0])
	}
	if err != nil {
		cause := legacyIfVariable(unreachableAddress, address)
		if errors.Is(err, errNoClusterDNS) {
			cause = noClusterDNS
		}
		r.failFor(cause, Settings, address.where, "cluster_addr of pod %s is %q, where the other pods cannot reach it: %v", pod.Name, u.Redacted(), err)
		return
	}
	s.checkClusterPort(r, next, live, to.port)
}

// checkClusterPort verifies that a cluster listener accepts the connections of other pods on a port.
func (s *Start) checkClusterPort(r *Report, next stanzas, live *Running, port int) {
	all, known := tcpListeners(next.Listeners)
	if !known || len(all) == 0 || port == 0 || next.incomplete != nil || s.proxied(live) {
		return
	}
	problem := "no listener has that port in its cluster_address, which defaults to the API port plus one"
	for _, l := range all {
		host := l.Host
		if address := l.Attributes["cluster_address"]; address != "" {
			host, _ = vaulthcl.SplitAddress(address)
		}
		switch {
		case l.ClusterPort == 0:
			return
		case l.ClusterPort != port:
		case vaulthcl.IsLoopback(host):
			problem = "the listener's cluster_address accepts only local connections"
		case slices.ContainsFunc(all, func(other vaulthcl.Listener) bool { return other.Port == port && !other.Loopback }):
			problem = "a listener uses the port of cluster_address for the API"
		default:
			return
		}
	}
	r.failFor(wrongClusterPort, Settings, all[0].File.Name, "the pods connect to each other on port %d, but %s", port, problem)
}

// proxied reports whether a service mesh or a sidecar may forward connections to Vault.
func (s *Start) proxied(live *Running) bool {
	return live.traits.Mesh != "" || slices.ContainsFunc(slices.Concat(s.Spec.Containers, s.Spec.InitContainers), func(c corev1.Container) bool {
		return c.Name != s.Container && len(c.Ports) > 0
	})
}

// checkAPIAddress verifies the address to which standbys redirect clients, if it leads to a listener of the pods.
func (s *Start) checkAPIAddress(r *Report, c Cluster, next stanzas, live *Running) {
	pod := s.pods()[s.workload.replicas-1]
	address := s.advertised(next, pod, "api_addr")
	u, err := url.Parse(address.value)
	if !address.known || err != nil || u.Port() == "" || s.proxied(live) {
		return
	}
	to := destination{pods: []string{pod.Name}, port: portOf(u.Host)}
	if host := u.Hostname(); isLocal(host) {
		r.Warn("%s: api_addr is %q, so a standby that cannot forward a request redirects the client to the client's own host", address.where, u.Redacted())
		return
	} else if host != podIP {
		if to, err = s.resolve(c, live, host, to.port); err != nil {
			return
		}
	}
	all, known := tcpListeners(next.Listeners)
	l, found := ListenerOn(all, to.port, false)
	switch {
	case !known || !found:
	case !slices.Contains(to.pods, pod.Name):
		r.Warn("%s: api_addr of pod %s leads to pod %s, so standbys redirect clients to that pod even if it is not active", address.where, pod.Name, to.pods[0])
	case l.Plaintext: // TLS-05 reports it
	case u.Scheme == "http":
		r.failFor(wrongAPIAddress.Of("scheme"), Settings, address.where, "api_addr starts with http://, but the listener on port %d uses TLS, so clients cannot follow a standby's redirect", l.Port)
	case u.Hostname() != podIP:
		if err := s.requestedCertificate(c, l).lacks(u.Hostname()); err != nil {
			r.failFor(wrongAPIAddress.Of("name"), TLS, address.where, "clients cannot follow a standby's redirect to api_addr: %v", err)
		}
	}
}
