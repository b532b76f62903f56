package target

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
)

// File returns a target file that selects this Vault without discovery. It omits the traits that Vault or its
// configuration reports, so that the file does not keep outdated values.
func (t *Target) File() (File, error) {
	f := File{
		Namespace: t.Namespace, StatefulSet: t.StatefulSet, Deployment: t.Deployment,
		Container: t.Container, Port: t.Port(), ActiveLabel: t.ActiveLabel,
		Services: FileServices{Headless: t.HeadlessService, Clients: slices.Clone(t.ClientServices)},
		TLS:      FileTLS{Plaintext: new(t.Plaintext)},
		Ingress:  slices.Clone(t.Ingress), Unsealer: cmp.Or(t.unsealer, t.explicit.Unsealer), Outside: t.Outside,
		Fence: t.explicit.Fence, Storage: t.explicit.Storage,
		PerformanceMultiplier: t.explicit.PerformanceMultiplier, StandbyReads: t.explicit.StandbyReads,
		Probes: cloneProbes(t.explicit.Probes), ClientBudget: t.explicit.ClientBudget,
		Backup: t.explicit.Backup, Helpers: t.explicit.Helpers.clone(),
	}
	if t.activeRoute {
		f.Services.Active = t.ActiveService
	}
	if t.seen.reasons["server name"] == "" { // otherwise the certificate is not valid for that name
		f.TLS.ServerName = t.ServerName
	}
	switch t.ca.kind {
	case inConfigMap:
		f.TLS.CAConfigMap, f.TLS.CAKey = t.ca.name, t.ca.key
	case inSecret:
		f.TLS.CASecret, f.TLS.CAKey = t.ca.name, t.ca.key
	case inFile:
		f.TLS.CAFile = t.ca.name
	}
	if t.explicit.Custody != nil {
		f.Custody = new(*t.explicit.Custody)
	}
	f.TokenFile, f.SharesFile = t.explicit.TokenFile, t.explicit.SharesFile
	if secretfile.IsPipe(f.SharesFile) {
		f.SharesFile = ""
	}
	// The paths were relative to the original target file.
	for _, ref := range f.references() {
		absolute, err := filepath.Abs(t.explicit.path(*ref.path))
		if err != nil {
			return f, err
		}
		*ref.path = absolute
	}
	return f, nil
}

// YAML returns the text of the target file, without the fields that are empty.
func (f File) YAML() ([]byte, error) {
	text, err := yaml.Marshal(f)
	if err != nil {
		return nil, err
	}
	var fields map[string]any
	if err := yaml.Unmarshal(text, &fields); err != nil {
		return nil, err
	}
	return yaml.Marshal(specified(fields))
}

// specified removes empty fields recursively and returns the rest. It keeps fields that are false.
func specified(fields map[string]any) map[string]any {
	maps.DeleteFunc(fields, func(_ string, value any) bool {
		switch value := value.(type) {
		case map[string]any:
			return len(specified(value)) == 0
		case []any:
			for _, entry := range value {
				if entry, ok := entry.(map[string]any); ok {
					specified(entry)
				}
			}
			return len(value) == 0
		default:
			return value == nil || value == "" || value == 0.0
		}
	})
	return fields
}

// FindOptions returns options with which another process finds this Vault and its token again. They contain paths,
// but no secret.
func (t *Target) FindOptions() (Options, error) {
	file, err := t.File()
	file.Probes = nil // their URLs may contain credentials
	opts := Options{Settings: file, CustodyEndpoint: t.options.CustodyEndpoint, TokenFromEnv: t.options.TokenFromEnv}
	if t.UsesLogin() {
		opts.Login = t.options.Login
	}
	return opts, err
}
