package target

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"

	"sigs.k8s.io/yaml"
)

// File returns a target file that selects this Vault without discovery. It omits the traits that Vault or its
// configuration reports, so that the file does not keep outdated values.
func (t *Target) File() (File, error) {
	plaintext := t.Plaintext
	f := File{
		Namespace: t.Namespace, StatefulSet: t.StatefulSet, Deployment: t.Deployment, Container: t.Container, Port: t.Port(), ActiveLabel: t.ActiveLabel,
		Services: FileServices{Headless: t.HeadlessService, Clients: slices.Clone(t.ClientServices)},
		TLS:      FileTLS{Plaintext: &plaintext},
		Ingress:  slices.Clone(t.Ingress), Unsealer: cmp.Or(t.unsealer, t.told.Unsealer), Outside: t.Outside,
		Fence: t.told.Fence, Storage: t.told.Storage, PerformanceMultiplier: t.told.PerformanceMultiplier, StandbyReads: t.told.StandbyReads,
		Probes: cloneProbes(t.told.Probes), ClientBudget: t.told.ClientBudget, Backup: t.told.Backup,
	}
	if t.activeRoute {
		f.Services.Active = t.ActiveService
	}
	if t.seen.reasons["server name"] == "" { // else the certificate is not for it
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
	if t.told.Custody != nil {
		custody := *t.told.Custody
		f.Custody = &custody
	}
	f.TokenFile, f.SharesFile = t.told.TokenFile, t.told.SharesFile
	// Paths were relative to another file.
	paths := []*string{&f.TLS.CAFile, &f.TokenFile, &f.SharesFile}
	if f.Custody != nil {
		paths = append(paths, &f.Custody.CAFile)
	}
	for _, probe := range f.Probes {
		if probe.HTTP != nil {
			paths = append(paths, &probe.HTTP.CAFile)
		}
	}
	for _, path := range paths {
		if *path == "" {
			continue
		}
		absolute, err := filepath.Abs(t.told.path(*path))
		if err != nil {
			return f, err
		}
		*path = absolute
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
	return yaml.Marshal(said(fields))
}

// said leaves out the fields that are empty. One that is false is not.
func said(fields map[string]any) map[string]any {
	maps.DeleteFunc(fields, func(_ string, value any) bool {
		switch value := value.(type) {
		case map[string]any:
			return len(said(value)) == 0
		case []any:
			for _, entry := range value {
				if entry, ok := entry.(map[string]any); ok {
					said(entry)
				}
			}
			return len(value) == 0
		default:
			return value == nil || value == "" || value == 0.0
		}
	})
	return fields
}
