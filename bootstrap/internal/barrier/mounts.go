package barrier

// Mount is an audit device or an auth method.
type Mount struct {
	Path    string            `json:"path"`
	Type    string            `json:"type"`
	Options map[string]string `json:"options"`
}

// Mounts returns the content of those tables that exist.
func (k Keyring) Mounts(e Entries, tables ...string) (all []Mount, err error) {
	for _, path := range tables {
		if e[path] == nil {
			continue
		}
		table, err := Decode[struct{ Entries []Mount }](k, path, e[path])
		if err != nil {
			return nil, err
		}
		all = append(all, table.Entries...)
	}
	return all, nil
}

// AuditDevices returns Vault's audit devices.
func (k Keyring) AuditDevices(e Entries) ([]Mount, error) {
	return k.Mounts(e, AuditTablePath, LocalAuditTablePath)
}
