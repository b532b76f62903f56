package target

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// ReadStatefulSet returns Vault's StatefulSet from the API server.
func (t *Target) ReadStatefulSet(ctx context.Context) (*appsv1.StatefulSet, error) {
	set, err := t.Client.AppsV1().StatefulSets(t.Namespace).Get(ctx, t.StatefulSet, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("reading StatefulSet %s/%s: %w", t.Namespace, t.StatefulSet, err)
	}
	return set, nil
}

// Template returns the pod template of Vault's StatefulSet or Deployment.
func (t *Target) Template(ctx context.Context) (corev1.PodTemplateSpec, error) {
	if t.objects != nil {
		return *t.objects.template.DeepCopy(), nil
	}
	if t.Deployment != "" {
		deployment, err := t.Client.AppsV1().Deployments(t.Namespace).Get(ctx, t.Deployment, metav1.GetOptions{})
		if err != nil {
			return corev1.PodTemplateSpec{}, fmt.Errorf("reading Deployment %s/%s: %w", t.Namespace, t.Deployment, err)
		}
		return deployment.Spec.Template, nil
	}
	set, err := t.ReadStatefulSet(ctx)
	if err != nil {
		return corev1.PodTemplateSpec{}, err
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
	for _, c := range containersOf(template.Spec) {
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
	missing := []string{}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		for _, m := range c.VolumeMounts {
			defined := slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })
			if !defined && !slices.Contains(missing, m.Name) {
				missing = append(missing, m.Name)
			}
		}
	}
	return missing
}

// ConfigFiles returns the configuration files that Vault loads, by name: "CONFIGMAP/key", "Secret NAME/key" for a
// readable Secret, and "variable NAME.hcl" for VAULT_LOCAL_CONFIG. Where Vault's command does not show which files it
// loads, the result has every candidate. It omits the templates of init containers.
func (t *Target) ConfigFiles(ctx context.Context) (map[string]string, error) {
	pod, err := t.nextPod(ctx)
	files, _ := configTexts(pod)
	return files, err
}

// nextPod is readPod for the current pod template.
func (t *Target) nextPod(ctx context.Context) (*podspec.Pod, error) {
	template, templateErr := t.Template(ctx)
	pod, err := t.readPod(ctx, template.Spec)
	return pod, cmp.Or(templateErr, err)
}

// readPod reads the objects that Vault's configuration may come from. With an error, the pod has the other objects.
// A missing permission for Secrets is no error, because most roles lack it.
func (t *Target) readPod(ctx context.Context, spec corev1.PodSpec) (*podspec.Pod, error) {
	pod := &podspec.Pod{Namespace: t.Namespace, Container: t.Container, Spec: spec}
	used := pod.UsedBy(pod.StartContainers()...)
	err := pod.Read(ctx, t.Client, podspec.Secret, used)
	if apierrors.IsForbidden(err) {
		err = nil
	}
	return pod, cmp.Or(err, pod.Read(ctx, t.Client, podspec.ConfigMap, used))
}

// configTexts returns the result of ConfigFiles, and the templates that it omits.
func configTexts(pod *podspec.Pod) (files, templates map[string]string) {
	files, templates = map[string]string{}, map[string]string{}
	config := pod.Config()
	own := pod.UsedBy(pod.Vault())
	for _, f := range slices.Concat(config.Files, config.Candidates) {
		mounted := slices.ContainsFunc(own, func(r podspec.Reference) bool { return r.Object == f.Source })
		_, parseErr := vaulthcl.Parse(vaulthcl.File{}, string(f.Data))
		if (f.Source.Kind == podspec.ConfigMap && !mounted) || (f.InSecret() && parseErr != nil) {
			templates[f.ID()] = string(f.Data)
		} else {
			files[f.ID()] = string(f.Data)
		}
	}
	return files, templates
}

// SourceOf returns the display name of a file from [Target.ConfigFiles].
func SourceOf(file string) string {
	if strings.HasPrefix(file, "variable ") {
		return strings.TrimSuffix(file, ".hcl")
	}
	if strings.Contains(file, " ") { // only the files of ConfigMaps do not start with their kind
		return file
	}
	return "ConfigMap " + file
}

// Mounted returns the volumes that a container mounts.
func Mounted(spec corev1.PodSpec, container string) []corev1.Volume {
	mounts := kube.Container(spec, container).VolumeMounts
	return slices.DeleteFunc(slices.Clone(spec.Volumes), func(v corev1.Volume) bool {
		return !slices.ContainsFunc(mounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name })
	})
}

// SecretsIn returns the names of the Secrets that the volumes refer to.
func SecretsIn(volumes []corev1.Volume) []string {
	return podspec.SecretNames(corev1.PodSpec{Volumes: volumes})
}
