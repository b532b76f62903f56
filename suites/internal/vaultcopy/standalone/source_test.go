package standalone

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// source is what a test builds a pod from.
type source struct {
	container, podNamespace string
	pod                     corev1.PodSpec
	config                  map[string]string
	objects                 map[podspec.Object]podspec.Content
}

func (s *source) nextStart() *nextstart.Start {
	return &nextstart.Start{Namespace: s.podNamespace, Container: s.container, Spec: s.pod, Contents: s.objects}
}

func build(s *source, image string) (*Pod, error) {
	return Build(s.nextStart(), s.config, "https", image)
}

// with gives the pod a Vault container with these variables.
func with(s *source, variables ...corev1.EnvVar) *source {
	s.pod.Containers = []corev1.Container{{Name: "vault", Env: variables}}
	return s
}

func variable(name, value string) corev1.EnvVar { return corev1.EnvVar{Name: name, Value: value} }
