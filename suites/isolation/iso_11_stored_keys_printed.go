package isolation

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/storedkeys"
)

var keysInLog = conformance.Cause{
	ID: "keys-printed-to-log", Risk: conformance.RiskData,
	Problem: "A workload prints Vault's keys and root token to its log",
	Fix: "Send the output of vault operator init only to a key store, or encrypt it with -recovery-pgp-keys or " +
		"-pgp-keys and -root-token-pgp-key. If the workload has run, it has disclosed them. " + promisecheck.ReplaceKeysFix,
}

var keysOnVolume = conformance.Cause{
	ID: "keys-written-to-volume", Risk: conformance.RiskData, Problem: "A workload stores Vault's keys and root token on a volume", Fix: keysInLog.Fix,
}

// keepScripts remembers the keys of a ConfigMap in Vault's namespace that may initialize Vault.
func (s *keySearch) keepScripts(c *corev1.ConfigMap) {
	scripts := map[string][]byte{}
	for key, text := range c.Data {
		if c.Namespace == s.namespace && storedkeys.MayInitialize(text) {
			scripts[key] = []byte(text)
			s.scripts[podspec.Object{Kind: podspec.ConfigMap, Namespace: c.Namespace, Name: c.Name}] = podspec.Content{Data: scripts}
		}
	}
}

// findPrintedKeys records a workload that initializes this Vault and logs or stores the result. The workload of a pod, a ReplicaSet
// or a scheduled Job has the same command.
func (s *keySearch) findPrintedKeys(id objectID, controller *metav1.OwnerReference, spec corev1.PodSpec) {
	if controller != nil && slices.Contains([]string{"StatefulSet", "Deployment", "DaemonSet", "ReplicaSet", "CronJob", "Job"}, controller.Kind) {
		return
	}
	pod := podspec.Pod{Namespace: id.namespace, Spec: spec, Contents: s.scripts}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		if len(c.Command) == 0 && len(c.Args) > 0 && c.Args[0] == "operator" { // the image's entrypoint runs vault
			c.Command = []string{"vault"}
		}
		text := podspec.CommandLines(c)
		scripts, _ := pod.MountedFiles(c)
		if !storedkeys.MayInitialize(text) && len(scripts) == 0 {
			continue
		}
		for _, e := range c.Env {
			text += " " + e.Value
		}
		if id.namespace != s.namespace && !strings.Contains(text, "."+s.namespace+".svc") && !strings.Contains(text, "."+s.namespace+":") {
			continue
		}
		for _, trigger := range podspec.Triggers {
			printed, files := storedkeys.FollowKeys(trigger.Command(c), scripts)
			if printed && trigger == podspec.Main || slices.Contains(files, "/proc/1/fd/1") { // a hook has its own output
				s.printed = append(s.printed, keysInLog.With(c.Name).Errorf(id.kind+" "+id.name,
					"%s: the %s of container %s prints the result of vault operator init, so anyone who can read pod logs or the log store gets Vault's keys and root token", id, trigger, c.Name))
			}
			for _, name := range files {
				name = pod.Absolute(c, pod.Expand(c, name))
				if mount, _ := podspec.MountOf(c, name); mount != nil && podspec.VolumeNamed(spec, mount.Name).EmptyDir == nil {
					s.printed = append(s.printed, keysOnVolume.With(name).Errorf(id.kind+" "+id.name,
						"%s: the %s of container %s writes the result of vault operator init to %s, so anyone who can read volume %s or its backups gets Vault's keys and root token", id, trigger, c.Name, name, mount.Name))
				}
			}
		}
	}
}
