package standalone

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// ReadConfig returns the configuration that Vault loads at its next start, by the name of its file or variable.
func ReadConfig(ctx context.Context, t *target.Target, next *nextstart.Start) (map[string]string, error) {
	texts, err := mountedConfig(ctx, t)
	if err == nil {
		return texts, nil
	}
	// The configuration may be in a template of an init container, or in a variable from an object. A template that
	// is not valid HCL is no defect, but it cannot be searched.
	config := next.Config()
	if config.Incomplete != nil || slices.ContainsFunc(config.Files, unparsable) {
		return nil, err
	}
	texts = map[string]string{}
	for _, file := range config.Files {
		texts[file.Name()] = string(file.Data)
	}
	return texts, nil
}

func mountedConfig(ctx context.Context, t *target.Target) (map[string]string, error) {
	files, err := t.ConfigFiles(ctx)
	if err != nil {
		return nil, err
	}
	config := map[string]string{}
	for name, text := range files {
		if !podspec.HasConfigExtension(name) {
			continue
		}
		if source := target.SourceOf(name); strings.HasPrefix(source, "variable ") {
			name = source
		}
		config[name] = text
	}
	if len(config) == 0 {
		return nil, errors.New("cannot find Vault's configuration in a readable ConfigMap or Secret that its container mounts, or in VAULT_LOCAL_CONFIG")
	}
	return config, nil
}

func unparsable(f podspec.File) bool { return !parses(string(f.Data)) }
