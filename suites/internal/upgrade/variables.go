package upgrade

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// env returns the variables of Vault's container at its next start, with the values from ConfigMaps and Secrets and
// without those that a later one replaces. An envFrom source that could not be read has an empty name.
func (f *facts) env() []podspec.Variable {
	var all []podspec.Variable
	for _, v := range f.nextStart().Variables(f.vault()) {
		all = append(slices.DeleteFunc(all, func(earlier podspec.Variable) bool { return earlier.Name == v.Name }), v)
	}
	return all
}

// envFromError returns why an envFrom source could not be read; nil if all were.
func (f *facts) envFromError() error {
	for _, v := range f.env() {
		if v.Name == "" {
			return v.Err
		}
	}
	return nil
}
