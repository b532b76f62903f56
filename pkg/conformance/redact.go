package conformance

import (
	"regexp"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/leak"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// printed matches secrets that the run does not know, by their prefix: the output of `vault operator init` and of dev
// mode as text, JSON or YAML, and environment variables in scripts. Each pattern starts with a literal, which makes
// searching long logs fast.
var printed = []*regexp.Regexp{
	regexp.MustCompile(`(Unseal Key(?: \d+)?: +)[^\s"'\\]+`),
	regexp.MustCompile(`(Recovery Key(?: \d+)?: +)[^\s"'\\]+`),
	regexp.MustCompile(`(Root Token: +)[^\s"'\\]+`),
	regexp.MustCompile(`(root_token\\?"?: *\\?"?)[^\s"'\\]+`),
	regexp.MustCompile(`(dev-root-token-id[= ]+)[^\s"'\\]+`),
	regexp.MustCompile(`(keys(?:_b64|_hex|_base64)?\\?": *\[)[^\]]+`),
	regexp.MustCompile(`(keys(?:_b64|_hex|_base64)?:)(?:\s+(?:\S+T\S+ )?- \S+)+`), // each log line has a timestamp
	regexp.MustCompile(`(PASSWORD[A-Z0-9_]*=)[^\s"'\\]+`),
	regexp.MustCompile(`(SECRET[A-Z0-9_]*=)[^\s"'\\]+`),
	regexp.MustCompile(`(TOKEN[A-Z0-9_]*=)[^\s"'\\]+`),
}

// withoutPrinted redacts Vault tokens, values that look like keys, and the secrets that printed matches.
func withoutPrinted(text []byte) []byte {
	text = leak.RedactKeys(report.Redact(text))
	for _, secret := range printed {
		text = secret.ReplaceAll(text, []byte("$1(redacted)"))
	}
	return text
}

// withoutKeys redacts the message of a check, which may quote a log, an Event or a termination message.
func withoutKeys(message string) string { return string(leak.RedactKeys([]byte(message))) }

// withoutValues returns a copy of the pod with its environment values redacted, because they may contain credentials.
func withoutValues(pod *corev1.Pod) *corev1.Pod {
	pod = pod.DeepCopy()
	pod.ManagedFields = nil
	delete(pod.Annotations, corev1.LastAppliedConfigAnnotation) // it repeats the values
	empty := func(variables []corev1.EnvVar) {
		for i := range variables {
			if variables[i].Value != "" {
				variables[i].Value = "(redacted)"
			}
		}
	}
	for i := range pod.Spec.InitContainers {
		empty(pod.Spec.InitContainers[i].Env)
	}
	for i := range pod.Spec.Containers {
		empty(pod.Spec.Containers[i].Env)
	}
	for i := range pod.Spec.EphemeralContainers {
		empty(pod.Spec.EphemeralContainers[i].Env)
	}
	return pod
}
