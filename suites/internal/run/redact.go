package run

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/diagnose"
)

// knownSecrets are redacted from every file and message of a run. The zero value is ready for concurrent use.
type knownSecrets struct {
	mu       sync.Mutex
	needles  []leak.Needle
	compiled *leak.Scanner // nil after a change
}

func (k *knownSecrets) scanner() (_ *leak.Scanner, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.compiled == nil {
		k.compiled, err = leak.New(k.needles...)
	}
	return k.compiled, err
}

// redact removes secrets from a message, which may quote a log, an Event or a response.
func (k *knownSecrets) redact(message string) string {
	if message == "" {
		return leak.RedactText(message)
	}
	known, err := k.scanner()
	if err != nil {
		return leak.Redacted
	}
	return string((&leak.Redactor{Known: known}).Redact([]byte(message)))
}

// printable redacts a message and escapes its control characters.
func (k *knownSecrets) printable(message string) string { return bounded.Printable(k.redact(message)) }

func (k *knownSecrets) add(needles ...leak.Needle) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.needles, k.compiled = append(k.needles, needles...), nil
}

func (k *knownSecrets) all() []leak.Needle {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.needles)
}

// read adds the keys and tokens of a Vault. Those that are unavailable are only recognized by pattern.
func (k *knownSecrets) read(ctx context.Context, t *target.Target) {
	needles, err := t.Needles(ctx)
	if err != nil {
		slog.Warn("cannot read all of Vault's keys and tokens, so some are only redacted by pattern", "reason", err.Error())
	}
	k.add(needles...)
}

func (k *knownSecrets) evidenceRedactor() diagnose.Redactor {
	scanner, err := k.scanner()
	redactor := leak.Redactor{Known: scanner}
	return func(text string) (string, bool) {
		if err != nil {
			return "", false
		}
		clean := redactor.Redact([]byte(text))
		return string(clean), len(scanner.ScanBytes(clean)) == 0
	}
}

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
