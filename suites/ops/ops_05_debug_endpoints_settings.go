package ops

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// offEndpoints are settings that must be off.
var offEndpoints = []string{"raw_storage_endpoint", "introspection_endpoint"}

// endpointSetting is one of offEndpoints in a file or in the running server.
type endpointSetting struct{ source, name string }

// endpointSettings reads the settings. With an error, it returns those that it could read.
func endpointSettings(ctx context.Context, t *target.Target) (map[endpointSetting]bool, error) {
	files, err := t.ConfigFiles(ctx)
	if err != nil {
		return nil, err
	}
	settings := configuredEndpoints(files)
	secret, err := t.ReadPrivileged(ctx, "sys/config/state/sanitized")
	if err != nil {
		return settings, err
	}
	for _, setting := range offEndpoints {
		if on, reported := secret.Data[setting].(bool); reported {
			settings[endpointSetting{"sys/config/state/sanitized", setting}] = on
		}
	}
	return settings, nil
}

// configuredEndpoints returns the offEndpoints that HCL or JSON configuration files enable. Both default to false.
func configuredEndpoints(files map[string]string) map[endpointSetting]bool {
	settings := map[endpointSetting]bool{}
	for name, text := range files {
		for _, setting := range offEndpoints {
			for _, value := range vaulthcl.Settings(text, setting) {
				if on, err := strconv.ParseBool(value); on || err != nil {
					settings[endpointSetting{target.SourceOf(name), setting}] = true
				}
			}
		}
	}
	return settings
}

// endpointsDisabled returns an error if any of the settings is enabled.
func endpointsDisabled(settings map[endpointSetting]bool) error {
	var errs []error
	for _, s := range slices.SortedFunc(maps.Keys(settings), func(a, b endpointSetting) int { return cmp.Compare(a.source+a.name, b.source+b.name) }) {
		if settings[s] {
			errs = append(errs, rawEndpoint.Of(s.name).Errorf("", "%s: %s is enabled, which lets a privileged token read raw storage or Vault's internal state; disable it (audit/index.mdx)", s.source, s.name))
		}
	}
	return errors.Join(errs...)
}
