package target

import "github.com/vaultproof/vaultproof/pkg/base/bounded"

// FileBackup describes the backups of the Vault.
type FileBackup struct {
	// External describes a backup that is made outside the cluster, and so cannot be discovered.
	External string `json:"external"`
	// MaxAge is the maximum age of the newest backup.
	MaxAge FileDuration `json:"maxAge"`
}

// Backup returns the backup settings of the target file.
func (t *Target) Backup() FileBackup { return t.explicit.Backup }

func (b FileBackup) check(s *bounded.Source) error {
	if b.External != "" && meansNone(b.External) {
		return s.Errorf("backup.external",
			"backup.external is %q: describe the backup, such as \"nightly RDS snapshots\", or remove the field",
			b.External)
	}
	return b.MaxAge.check(s, "backup.maxAge", "26h or 7d")
}
