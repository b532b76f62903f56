package sample

import "strings"

// belongs uses the host name (X-Vault-Hostname) to report whether a response from a pod's address came from that pod,
// since the address may have been reassigned. The host name is the pod's name, its FQDN (setHostnameAsFQDN), or its
// node's name (hostNetwork). The first response from an address therefore sets the expected name, and any other name
// afterward belongs to another pod.
func (s *Sampler) belongs(pod, host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known, met := s.hosts[pod]; met {
		return host == known
	}
	if name := firstLabel(host); name != pod {
		_, another := s.pods[name]
		_, gone := s.states[name] // states also holds pods that no longer exist
		if another || gone {
			return false
		}
	}
	s.hosts[pod] = host
	return true
}

// PodOf returns the pod with the given host name, or the host name itself if it is unknown.
func (s *Sampler) PodOf(host string) string {
	if host == "" {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, is := s.pods[host]; is {
		return host
	}
	for pod, name := range s.hosts {
		if name == host {
			return pod
		}
	}
	if name := firstLabel(host); s.pods[name] != "" {
		return name
	}
	return host
}

func firstLabel(host string) string {
	name, _, _ := strings.Cut(host, ".")
	return name
}
