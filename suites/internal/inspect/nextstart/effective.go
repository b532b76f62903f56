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

// Vault's variables that override a setting of the configuration. OpenBao also reads them with the prefix BAO_.
const (
	nodeIDVariable      = "VAULT_RAFT_NODE_ID"
	clusterAddrVariable = "VAULT_CLUSTER_ADDR"
	apiAddrVariable     = "VAULT_API_ADDR"
)

// decisiveVariables returns the variables whose values are compared with the running ones.
func decisiveVariables() []string {
	names := []string{nodeIDVariable, clusterAddrVariable, apiAddrVariable}
	for _, settings := range identities {
		for _, one := range settings {
			names = append(names, one.variable)
		}
	}
	for _, one := range endpoints {
		names = append(names, one.variable)
	}
	return names
}

const (
	// podIP stands for the address of a pod or its node, which is known only at its start.
	podIP = "pod-ip.invalid"
	// generatedName stands for a pod's UID, and for its name in a Deployment.
	generatedName = "generated-by-kubernetes"
)

// effective is the value of a setting after a variable has overridden it.
type effective struct {
	value, where string
	// known is false if the value is filled in at startup or cannot be read.
	known bool
}

// expand returns the values of variables as the kubelet sets them for a pod. A value that is not known is unresolved.
func expand(variables []corev1.EnvVar, pod corev1.Pod) map[string]string {
	fields := map[string]string{
		"metadata.name": pod.Name, "metadata.namespace": pod.Namespace, "metadata.uid": generatedName, "status.podIP": podIP, "status.hostIP": podIP,
		"spec.nodeName": nodeName,
	}
	if pod.Name == "" && pod.GenerateName != "" {
		fields["metadata.name"] = generatedName
	}
	return ExpandVariables(variables, fields)
}

// VariableReference matches a $(NAME) reference to an earlier variable, and the escape $$.
var VariableReference = regexp.MustCompile(`\$\$|\$\([-._a-zA-Z][-.\w]*\)`)

// ExpandVariables is like expand, given the values of the downward API's fields.
func ExpandVariables(variables []corev1.EnvVar, fields map[string]string) map[string]string {
	values := map[string]string{}
	for _, v := range variables {
		values[v.Name] = VariableReference.ReplaceAllStringFunc(v.Value, func(reference string) string {
			if value, set := values[strings.Trim(reference, "$()")]; set && reference != "$$" {
				return value
			}
			return strings.Replace(reference, "$$", "$", 1)
		})
		if v.ValueFrom != nil {
			values[v.Name] = cmp.Or(fields[cmp.Or(v.ValueFrom.FieldRef, &corev1.ObjectFieldSelector{}).FieldPath], Unresolved)
		}
	}
	return values
}

// environmentOf is like expand for a container, including the variables from objects.
func environmentOf(from *podspec.Pod, c corev1.Container, pod corev1.Pod) map[string]string {
	return expand(envVars(from.Variables(c)), pod)
}

func envVars(variables []podspec.Variable) (all []corev1.EnvVar) {
	for _, v := range variables {
		all = append(all, v.EnvVar)
	}
	return all
}

// changesWithPod reports whether an expanded value differs after a pod is recreated.
func (s *Start) changesWithPod(value string) bool {
	return strings.Contains(value, generatedName) || strings.Contains(value, podIP) && !s.Spec.HostNetwork
}

// Unresolved stands for the value of a variable that is not known.
const Unresolved, nodeName = "$(unresolved)", "$(spec.nodeName)"

func spellings(variable string) []string {
	return []string{strings.Replace(variable, "VAULT_", "BAO_", 1), variable}
}

// nextValue returns what a pod would get for a variable, or else for the setting that a file has.
func (s *Start) nextValue(pod corev1.Pod, current *running, variable, inFile string, file vaulthcl.File) effective {
	v := s.Variable(spellings(variable)...)
	if v.Err != nil || strings.Contains(s.Script(s.Vault()), strings.TrimPrefix(variable, "VAULT")+"=") {
		return effective{}
	}
	vault := s.Vault()
	if v.Name == "" && !current.declared && s.upToDate(current.pod) { // a webhook may add it
		for _, e := range current.vault.Env {
			if _, fromObject := podspec.EnvReference(e, ""); !fromObject && slices.Contains(spellings(variable), e.Name) {
				v, vault.Env = podspec.Variable{EnvVar: e}, slices.Concat(current.vault.Env, vault.Env)
			}
		}
	}
	if value := environmentOf(&s.Pod, vault, pod)[v.Name]; value != "" {
		return effective{value, v.Origin(), !strings.Contains(value, "$(")}
	}
	if inFile == "" {
		return effective{where: "Vault's configuration", known: true}
	}
	return effective{inFile, file.Name, podspec.Literal(inFile)}
}

// value returns what the pod started with for a variable, or else for the setting that its configuration has.
func (r *running) value(variable, inFile string) (value string, known bool) {
	values := expand(r.vault.Env, r.pod)
	for _, name := range spellings(variable) {
		if value := cmp.Or(r.environment[name], values[name]); value != "" {
			return value, !strings.Contains(value, "$(")
		}
	}
	if _, observed := r.environment[variable]; len(r.vault.EnvFrom) > 0 && !observed {
		return "", false
	}
	return inFile, r.hasConfig()
}

// Getenv returns a variable of Vault's container; empty if it is unset or unknown.
func (s *Start) Getenv(names ...string) string { return s.Variable(names...).Value }
