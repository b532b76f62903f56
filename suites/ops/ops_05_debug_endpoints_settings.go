package ops

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// offEndpoints are settings that must be off.
var offEndpoints = []string{"raw_storage_endpoint", "introspection_endpoint"}

// endpointSettings reads the settings by place, "where: setting". With an error, it returns those that it could read.
func endpointSettings(ctx context.Context, t *target.Target) (map[string]bool, error) {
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
			settings["sys/config/state/sanitized: "+setting] = on
		}
	}
	return settings, nil
}

func configuredEndpoints(files map[string]string) map[string]bool {
	settings := map[string]bool{}
	for name, text := range files {
		for setting, on := range settingsIn(text) {
			settings[target.SourceOf(name)+": "+setting] = on
		}
	}
	return settings
}

// settingsIn returns the offEndpoints settings in an HCL or JSON configuration file. Both default to false.
func settingsIn(text string) map[string]bool {
	found := map[string]bool{}
	for _, setting := range offEndpoints {
		for _, value := range vaulthcl.Settings(text, setting) {
			on, err := strconv.ParseBool(value)
			found[setting] = found[setting] || on || err != nil
		}
	}
	return found
}

// endpointsDisabled returns an error if any of the settings is enabled.
func endpointsDisabled(settings map[string]bool) error {
	var errs []error
	for _, place := range slices.Sorted(maps.Keys(settings)) {
		if setting := place[strings.LastIndexByte(place, ' ')+1:]; settings[place] {
			errs = append(errs, rawEndpoint.Of(setting).Errorf("", "%s is enabled, which lets a privileged token read raw storage or Vault's internal state; disable it (audit/index.mdx)", place))
		}
	}
	return errors.Join(errs...)
}
