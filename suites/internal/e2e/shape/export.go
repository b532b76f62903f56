package shape

import "slices"

// Manifests returns the objects of Vault as YAML, without the Secrets and the helpers, as its owner would keep them in Git.
func (s Shape) Manifests() ([]byte, error) {
	m, err := s.render()
	if err != nil {
		return nil, err
	}
	return slices.Concat(m.cluster, m.vault).YAML()
}
