package nextstart

import (
	"errors"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// ParsedConfig returns the configuration that the next start would load. With an error, it may lack settings.
func (s *Start) ParsedConfig() (vaulthcl.Config, error) {
	all := s.Config().stanzas()
	return all.Config, all.incomplete
}

// FileAt returns the file that Vault's container gets at a path from a Secret or ConfigMap.
func (s *Start) FileAt(path string) (File, error) { return s.open(path) }

// Getenv returns a variable of Vault's container. known is false if its value is not in the objects that were read.
func (s *Start) Getenv(names ...string) (value string, known bool) {
	v := s.variable(names...)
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
	if errors.As(err, new(requestError)) {
		return err
	}
	return nil
}
