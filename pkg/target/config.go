package target

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// Template returns the pod template of Vault's StatefulSet or Deployment.
func (t *Target) Template(ctx context.Context) (corev1.PodTemplateSpec, error) {
	if t.Deployment != "" {
		deployment, err := t.Client.AppsV1().Deployments(t.Namespace).Get(ctx, t.Deployment, metav1.GetOptions{})
		if err != nil {
			return corev1.PodTemplateSpec{}, fmt.Errorf("reading Deployment %s/%s: %w", t.Namespace, t.Deployment, err)
		}
		return deployment.Spec.Template, nil
	}
	set, err := t.Client.AppsV1().StatefulSets(t.Namespace).Get(ctx, t.StatefulSet, metav1.GetOptions{})
	if err != nil {
		return corev1.PodTemplateSpec{}, fmt.Errorf("reading StatefulSet %s/%s: %w", t.Namespace, t.StatefulSet, err)
	}
	return set.Spec.Template, nil
}

const (
	// sidecarPort is the default port on which the sidecar serves its status and metrics.
	sidecarPort = 8210
	// sidecarPortName is the name of that port in the pod template.
	sidecarPortName = "status"
)

// SidecarPort returns the port on which the sidecar serves its status and metrics.
func (t *Target) SidecarPort(ctx context.Context) (int, error) {
	template, err := t.Template(ctx)
	if err != nil {
		return 0, err
	}
	for _, c := range slices.Concat(template.Spec.Containers, template.Spec.InitContainers) {
		for _, p := range c.Ports {
			if c.Name == t.SidecarContainer && p.Name == sidecarPortName {
				return int(p.ContainerPort), nil
			}
		}
	}
	return sidecarPort, nil
}

// Unclaimed returns the names of the volumes that are mounted but not defined in a pod template. A StatefulSet
// creates those from its volumeClaimTemplates.
func Unclaimed(spec corev1.PodSpec) []string {
	known, missing := map[string]bool{}, []string{}
	for _, v := range spec.Volumes {
		known[v.Name] = true
	}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		for _, m := range c.VolumeMounts {
			if !known[m.Name] {
				known[m.Name] = true
				missing = append(missing, m.Name)
			}
		}
	}
	return missing
}

// ConfigFiles returns Vault's configuration files by name: every file in the ConfigMaps that the Vault container
// mounts as "CONFIGMAP/key", configuration in readable Secrets as "Secret NAME/key", and VAULT_LOCAL_CONFIG as
// "variable NAME.hcl".
func (t *Target) ConfigFiles(ctx context.Context) (map[string]string, error) {
	template, err := t.Template(ctx)
	if err != nil {
		return nil, err
	}
	return t.configFilesOf(ctx, template.Spec)
}

// SourceOf returns the display name of a file from [Target.ConfigFiles].
func SourceOf(file string) string {
	if name, is := strings.CutPrefix(file, fromVariable); is {
		return fromVariable + strings.TrimSuffix(name, ".hcl")
	}
	if strings.HasPrefix(file, fromSecret) || strings.HasPrefix(file, fromCommand) {
		return file
	}
	return "ConfigMap " + file
}

// The name prefixes that ConfigFiles uses for files that are not in a ConfigMap.
const (
	fromVariable = "variable "
	fromSecret   = "Secret "
	// fromCommand is for a file that a script writes. ConfigFiles has none, but lint passes them to the same checks.
	fromCommand = "the command of "
)

// configFilesOf implements ConfigFiles. On error, it also returns the files read so far.
func (t *Target) configFilesOf(ctx context.Context, spec corev1.PodSpec) (map[string]string, error) {
	files := map[string]string{}
	for _, name := range []string{"VAULT_LOCAL_CONFIG", "BAO_LOCAL_CONFIG"} { // the image entrypoints write it to a file
		if text := variable(spec, t.Container, name); text != "" {
			files[fromVariable+name+".hcl"] = text
		}
	}
	if err := t.addConfigMapFiles(ctx, Mounted(spec, t.Container), files); err != nil {
		return files, err
	}
	return files, t.addSecretFiles(ctx, spec, files)
}

// configTemplates returns the configuration in the ConfigMaps of init containers. A template may have any file name.
func (t *Target) configTemplates(ctx context.Context, spec corev1.PodSpec) (map[string]string, error) {
	all, templates := map[string]string{}, map[string]string{}
	err := t.addConfigMapFiles(ctx, mountedByInit(spec), all)
	for name, text := range all {
		if configures(text) {
			templates[name+".hcl"] = text
		}
	}
	return templates, err
}

func (t *Target) addConfigMapFiles(ctx context.Context, volumes []corev1.Volume, files map[string]string) error {
	for _, name := range configMapsIn(volumes) {
		cm, err := t.Client.CoreV1().ConfigMaps(t.Namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue // the ConfigMap is optional
		}
		if err != nil {
			return fmt.Errorf("reading ConfigMap %s/%s: %w", t.Namespace, name, err)
		}
		for key, text := range cm.Data {
			files[name+"/"+key] = text
		}
	}
	return nil
}

// addSecretFiles adds the configuration files in Secrets that the Vault container or an init container mounts. It
// ignores all other content of the Secrets.
func (t *Target) addSecretFiles(ctx context.Context, spec corev1.PodSpec, files map[string]string) error {
	names := SecretsIn(append(Mounted(spec, t.Container), mountedByInit(spec)...))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		secret, err := t.Client.CoreV1().Secrets(t.Namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("reading Secret %s/%s: %w", t.Namespace, name, err)
		}
		for key, text := range secret.Data {
			if isConfiguration(key) && configures(string(text)) {
				files[fromSecret+name+"/"+key] = string(text)
			}
		}
	}
	return nil
}

// configures reports whether text is Vault configuration, as opposed to credentials in JSON.
func configures(text string) bool {
	var s settings
	err := s.read("", text)
	return err == nil && (!vaulthcl.IsJSON(text) || len(s.Listeners)+len(s.Storage)+len(s.HAStorage) > 0)
}

// Mounted returns the volumes that a container mounts.
func Mounted(spec corev1.PodSpec, container string) []corev1.Volume {
	var mounts []corev1.VolumeMount
	for _, c := range spec.Containers {
		if c.Name == container {
			mounts = append(mounts, c.VolumeMounts...)
		}
	}
	return volumesOf(spec, mounts)
}

// mountedByInit returns the volumes that init containers mount.
func mountedByInit(spec corev1.PodSpec) []corev1.Volume {
	var volumes []corev1.Volume
	for _, c := range spec.InitContainers {
		volumes = append(volumes, volumesOf(spec, c.VolumeMounts)...)
	}
	return volumes
}

// volumesOf returns the volumes of a pod that the mounts refer to.
func volumesOf(spec corev1.PodSpec, mounts []corev1.VolumeMount) []corev1.Volume {
	return slices.DeleteFunc(slices.Clone(spec.Volumes), func(v corev1.Volume) bool {
		return !slices.ContainsFunc(mounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name })
	})
}

func configMapsIn(volumes []corev1.Volume) []string {
	var names []string
	for _, v := range volumes {
		if v.ConfigMap != nil {
			names = append(names, v.ConfigMap.Name)
		}
		if v.Projected != nil {
			for _, s := range v.Projected.Sources {
				if s.ConfigMap != nil {
					names = append(names, s.ConfigMap.Name)
				}
			}
		}
	}
	return names
}

// SecretsIn returns the names of the Secrets that the volumes refer to.
func SecretsIn(volumes []corev1.Volume) []string {
	var names []string
	for _, v := range volumes {
		if v.Secret != nil {
			names = append(names, v.Secret.SecretName)
		}
		if v.Projected != nil {
			for _, s := range v.Projected.Sources {
				if s.Secret != nil {
					names = append(names, s.Secret.Name)
				}
			}
		}
	}
	return names
}
