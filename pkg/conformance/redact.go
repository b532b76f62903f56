package conformance

import (
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
)

// knownSecrets are redacted from every file and message of a run. The zero value is ready for concurrent use.
type knownSecrets struct {
	mu       sync.Mutex
	needles  []leak.Needle
	compiled *leak.Scanner // nil after a change
}

func (s *session) keepSecret(needles ...leak.Needle) {
	s.secrets.mu.Lock()
	defer s.secrets.mu.Unlock()
	s.secrets.needles, s.secrets.compiled = append(s.secrets.needles, needles...), nil
}

func (k *knownSecrets) scanner() (_ *leak.Scanner, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.compiled == nil {
		k.compiled, err = leak.New(k.needles...)
	}
	return k.compiled, err
}

// redact removes secrets from a message, which may quote a log, an Event or a response. s may be nil.
func (s *session) redact(message string) string {
	if s == nil || message == "" {
		return leak.RedactText(message)
	}
	known, err := s.secrets.scanner()
	if err != nil {
		return leak.Redacted
	}
	return string((&leak.Redactor{Known: known}).Redact([]byte(message)))
}

// printable redacts a message and escapes its control characters. s may be nil.
func (s *session) printable(message string) string { return bounded.Printable(s.redact(message)) }

// withoutValues returns a copy of the pod with its environment values redacted, because they may contain credentials.
func withoutValues(pod *corev1.Pod) *corev1.Pod {
	pod = pod.DeepCopy()
	pod.ManagedFields = nil
	delete(pod.Annotations, corev1.LastAppliedConfigAnnotation) // it repeats the values
	empty := func(variables []corev1.EnvVar) {
		for i := range variables {
			if variables[i].Value != "" {
				variables[i].Value = leak.Redacted
			}
		}
	}
	for _, c := range podspec.Containers(&pod.Spec) {
		empty(c.Env)
	}
	for i := range pod.Spec.EphemeralContainers {
		empty(pod.Spec.EphemeralContainers[i].Env)
	}
	return pod
}
