package setup

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/deploy/images"
)

// adapt changes the pod of the overlay's CronJob, which logs in to Vault and tests failover, to run the job.
func (j Job) adapt(cronJob *unstructured.Unstructured, opts Options) error {
	path := []string{"spec", "jobTemplate", "spec", "template", "spec"}
	fields, _, err := unstructured.NestedMap(cronJob.Object, path...)
	if err != nil {
		return err
	}
	var pod corev1.PodSpec
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &pod); err != nil {
		return err
	}
	pod.ServiceAccountName = j.subject(opts).Name
	// On the stack, the key store has the token, and an audit, which does not read it, logs in with the pod's own token.
	if opts.Stack || j == NightlyDrill {
		removeLogin(&pod)
	}
	switch j {
	case NightlyAudit:
		runAudit(&pod.Containers[0])
	case NightlyDrill:
		runDrill(&pod, opts)
	}
	fields, err = runtime.DefaultUnstructuredConverter.ToUnstructured(&pod)
	if err != nil {
		return err
	}
	return unstructured.SetNestedMap(cronJob.Object, fields, path...)
}

func removeLogin(pod *corev1.PodSpec) {
	c := &pod.Containers[0]
	c.Env = slices.DeleteFunc(c.Env, func(v corev1.EnvVar) bool { return strings.HasPrefix(v.Name, "VAULTPROOF_VAULT_") })
	c.VolumeMounts = slices.DeleteFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == "jwt" })
	pod.Volumes = slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == "jwt" })
}

func withoutFlags(args []string, names ...string) []string {
	return slices.DeleteFunc(args, func(arg string) bool {
		name, _, _ := strings.Cut(arg, "=")
		return slices.Contains(names, name)
	})
}

func runAudit(c *corev1.Container) {
	c.Args = append(withoutFlags(c.Args, "-profile", "-trials", "-yes"), "-profile=audit")
	role := corev1.EnvVar{Name: "VAULTPROOF_VAULT_ROLE", Value: "vaultproof-audit"}
	c.Env = append(slices.DeleteFunc(c.Env, func(v corev1.EnvVar) bool { return v.Name == role.Name }), role)
}

// runDrill runs vaultproof, because the compiled suites have no drill.
func runDrill(pod *corev1.PodSpec, opts Options) {
	c := &pod.Containers[0]
	args := []string{"drill", "--kubeconfig=/dev/null"} // an empty kubeconfig selects the pod's service account
	for _, flag := range withoutFlags(c.Args, "-test.timeout", "-profile", "-trials", "-yes") {
		args = append(args, "-"+flag)
	}
	if opts.AllowSealAccess {
		args = append(args, "--allow-seal-access")
	}
	if !opts.Stack {
		args = append(args, "--keys-file=/keys")
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "keys", MountPath: "/keys", ReadOnly: true})
		// Without the Secret, the drill fails at once, whereas a pod that requires it would stay pending.
		keys := &corev1.SecretVolumeSource{SecretName: pod.ServiceAccountName + "-keys", Optional: new(true)}
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "keys", Secret: keys})
	}
	if opts.Backup != "" {
		args = append(args, unsetBackup)
	}
	c.Command, c.Args = []string{images.CommandPath}, args

	bucket := &corev1.SecretEnvSource{Name: pod.ServiceAccountName + "-bucket", Optional: new(true)}
	c.EnvFrom = append(c.EnvFrom, corev1.EnvFromSource{SecretRef: bucket})
	// The drill uses GKE's Workload Identity only if the metadata server is named.
	if strings.HasPrefix(strings.ToLower(opts.Backup), "gs://") || opts.Stack && !opts.OtherKeyStore {
		c.Env = append(c.Env, corev1.EnvVar{Name: "GCE_METADATA_HOST", Value: "metadata.google.internal"})
	}
}
