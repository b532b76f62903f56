//go:build e2e

package oracle

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

func pod(change func(*corev1.PodSpec)) edit {
	return func(v *vault) { harness.Must(v.t, v.EditPod(change)) }
}

func container(change func(*corev1.Container)) edit {
	return pod(func(p *corev1.PodSpec) { change(&p.Containers[0]) })
}

func config(old, replacement string) edit {
	return func(v *vault) { harness.Must(v.t, v.EditConfig(old, replacement)) }
}

func addConfig(text string) edit {
	return config("disable_mlock = true", "disable_mlock = true\n"+text)
}

func unsetEnv(names ...string) edit {
	return container(func(c *corev1.Container) {
		c.Env = slices.DeleteFunc(c.Env, func(e corev1.EnvVar) bool { return slices.Contains(names, e.Name) })
	})
}

func setEnv(variable corev1.EnvVar) edit {
	return func(v *vault) {
		unsetEnv(variable.Name)(v)
		container(func(c *corev1.Container) { c.Env = append(c.Env, variable) })(v)
	}
}

func write(path string, data map[string]any) edit {
	return func(v *vault) { v.write(path, data) }
}

// auditDevice enables a file audit device.
func auditDevice(options map[string]string) edit {
	return write("sys/audit/file", map[string]any{"type": "file", "options": options})
}

var (
	asRoot = pod(func(p *corev1.PodSpec) {
		p.SecurityContext = &corev1.PodSecurityContext{RunAsUser: new(int64(0))}
	})
	// asImageUser and byEntrypoint are the defaults of a plain manifest.
	asImageUser  = pod(func(p *corev1.PodSpec) { p.SecurityContext = nil })
	byEntrypoint = container(func(c *corev1.Container) { c.Command, c.Args = nil, []string{"server"} })

	withoutEntrypoint = container(func(c *corev1.Container) {
		c.Command, c.Args = []string{"/bin/vault", "server", "-config=/vault/config"}, nil
	})
	addIPCLock = container(func(c *corev1.Container) {
		c.SecurityContext = &corev1.SecurityContext{Capabilities: &corev1.Capabilities{Add: []corev1.Capability{"IPC_LOCK"}}}
	})
	dropCapabilities = container(func(c *corev1.Container) {
		c.SecurityContext.Capabilities = &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}
	})
)

// replaceTLSKey stores a private key that does not match the certificate.
func replaceTLSKey(v *vault) {
	ca, err := issuer.NewCA("other", time.Hour)
	harness.Must(v.t, err)
	other, err := ca.Server("vault", []string{"localhost"}, time.Hour)
	harness.Must(v.t, err)
	secrets := v.lab.client.CoreV1().Secrets(v.Namespace())
	secret, err := secrets.Get(v.t.Context(), "vault-tls", metav1.GetOptions{})
	harness.Must(v.t, err)
	secret.Data["tls.key"] = other.Key
	_, err = secrets.Update(v.t.Context(), secret, metav1.UpdateOptions{})
	harness.Must(v.t, err)
}
