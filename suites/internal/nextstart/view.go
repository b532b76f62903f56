package nextstart

import (
	"errors"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/podspec"
)

// Getenv returns a variable of Vault's container. known is false if its value is not in the objects that were read.
func (s *Start) Getenv(names ...string) (value string, known bool) {
	v := s.Variable(names...)
	return v.Value, v.Err == nil && v.ValueFrom == nil
}

// Sidecars returns the containers that run at the same time as Vault's.
func (s *Start) Sidecars() (all []corev1.Container) {
	for _, c := range s.Spec.InitContainers {
		if c.RestartPolicy != nil {
			all = append(all, c)
		}
	}
	for _, c := range s.Spec.Containers {
		if c.Name != s.Container {
			all = append(all, c)
		}
	}
	return all
}

// RequestFailure returns err if a failed request caused it, and nil if it is a limit of what objects can show.
func RequestFailure(err error) error {
	if errors.As(err, new(podspec.RequestError)) {
		return err
	}
	return nil
}
