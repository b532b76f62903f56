package nextstart

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// Address is api_addr or cluster_addr as a pod would get it.
type Address struct {
	// Name identifies the variable or the setting, and Written is the value before the kubelet expands it.
	Name, Written string
	// Value is empty if the address is not known, or is filled in at startup.
	Value string
	// Unexpanded is a reference in Value that nothing replaces, if any.
	Unexpanded string
	// Secret is true if a Secret provides the value, and Err is set if its source could not be read.
	Secret bool
	Err    error
}

// reference matches a reference to a variable as a shell has it, and the placeholders that HashiCorp's chart replaces in
// the configuration file only.
var reference = regexp.MustCompile(`\$\{(\w+)\}|\$([A-Za-z_]\w*)|\$\(\w+\)|\b(HOSTNAME|POD_IP|HOST_IP)\b`)

// Addresses returns the addresses that a pod advertises at its next start, from a variable or else from the files.
// inManifests means that a GitOps tool may still substitute a placeholder.
func (s *Start) Addresses(pod corev1.Pod, inManifests bool) (all []Address) {
	values := ExpandVariables(envVars(s.Variables(s.Vault())), map[string]string{
		"metadata.name": pod.Name, "metadata.namespace": pod.Namespace, "spec.nodeName": pod.Spec.NodeName,
		"status.podIP": pod.Status.PodIP, "status.hostIP": pod.Status.HostIP,
	})
	for _, name := range []string{"api_addr", "cluster_addr"} {
		variable := overrides[name].variables[0]
		v := s.Variable(spellings(variable)...)
		a := Address{Name: cmp.Or(v.Name, variable), Written: v.Value, Value: values[v.Name], Secret: v.Source.Kind == podspec.Secret, Err: v.Err}
		if v.ValueFrom != nil || v.Source.Name != "" {
			a.Written = "valueFrom"
		}
		inFile, _ := s.stanzas().Setting(name)
		fromFile := a.Value == "" && a.Err == nil
		if fromFile {
			a = Address{Name: name, Written: inFile, Value: inFile}
		}
		if a.Value == "" && a.Err == nil {
			continue
		}
		rewritten := s.scriptsMention(strings.TrimPrefix(variable, "VAULT")+"=") || fromFile && (s.substitutes(inFile) || s.scriptsMention(name))
		if a.Err != nil || rewritten || !s.isFinal(&a, values, fromFile, inManifests) {
			a.Value = ""
		}
		all = append(all, a)
	}
	return all
}

// isFinal reports whether Vault gets an address as it is, and sets Unexpanded.
func (s *Start) isFinal(a *Address, values map[string]string, fromFile, inManifests bool) bool {
	if strings.Contains(a.Value, Unresolved) || strings.Contains(a.Value, "{{") { // Vault evaluates go-sockaddr templates
		return false
	}
	m := reference.FindStringSubmatch(a.Value)
	if m == nil {
		return !strings.Contains(a.Value, "${") && (!fromFile || podspec.Literal(a.Value) && len(s.Generators()) == 0)
	}
	_, defined := values[m[1]]
	_, unread := values[""] // envFrom refers to an object that could not be read
	switch byKubelet := strings.HasPrefix(m[0], "$("); {
	case byKubelet && (unread || fromFile): // the kubelet expands VAULT_LOCAL_CONFIG
		return false
	case byKubelet:
	case inManifests && m[1] != "" && !defined && m[1] != "HOSTNAME":
		return false
	case !podspec.OfficialImage.MatchString(s.Vault().Image), s.loadsVariables(), fromFile && len(s.Generators()) > 0:
		return false
	case fromFile && slices.ContainsFunc([]string{"envsubst", "awk", "templat", "sed", `\$`}, s.scriptsMention):
		return false
	}
	a.Unexpanded = m[0]
	return true
}

// bareIP matches a URL whose host is the pod's IP address without brackets, in an expanded value or in a script.
var bareIP = regexp.MustCompile(`://(` + regexp.QuoteMeta(podIP) + `|[${(]*\w*(POD|HOST|NODE)_?IP[?})]*|\$\(hostname -i\)):`)

// CheckIPv6 warns about what works only with IPv4, if a Service of the pods shows that they get IPv6 addresses.
func (s *Start) CheckIPv6(c Cluster) (r Report) {
	services, _ := c.services(s.Namespace) // without them, nothing shows the family
	pods, next := s.pods(), s.stanzas()
	i := slices.IndexFunc(services, func(service corev1.Service) bool {
		return slices.Index(service.Spec.IPFamilies, corev1.IPv6Protocol) == 0 && len(pods) > 0 && selects(service.Spec.Selector, pods[0])
	})
	if i < 0 {
		return r
	}
	for _, setting := range []string{"api_addr", "cluster_addr"} {
		variable := overrides[setting].variables[0]
		inFile, file := next.Setting(setting)
		address := s.nextValue(pods[0], &running{err: errNotRunning}, variable, inFile, file)
		if exported := regexp.MustCompile(strings.TrimPrefix(variable, "VAULT") + `=\S+( -i\S+)?`).FindString(s.Script(s.Vault())); exported != "" {
			address = effective{value: exported, where: "variable " + variable}
		}
		if bareIP.MatchString(address.value) {
			r.Warn("%s: %s has the pod's IP address without brackets, and Service %s uses IPv6, so Vault 2.0 and later fails to start: "+
				"use the pod's DNS name, or https://[$(POD_IP)]:PORT", address.where, setting, services[i].Name)
		}
	}
	listeners := slices.DeleteFunc(vaulthcl.TCPListeners(next.Listeners), func(l vaulthcl.Listener) bool { return l.Loopback })
	onlyIPv4 := !slices.ContainsFunc(listeners, func(l vaulthcl.Listener) bool { return l.Host != "0.0.0.0" })
	if len(listeners) > 0 && onlyIPv4 && next.incomplete == nil && !s.proxied(&Running{}) {
		r.Warn("%s: the listener on %s accepts only IPv4, and Service %s uses IPv6: listen on [::]",
			listeners[0].File.Name, listeners[0].Address, services[i].Name)
	}
	return r
}
