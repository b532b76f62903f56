package status

// WarningKind identifies a problem that needs an operator, although Vault keeps serving. It is the label "kind" of the
// metric vaultproof_warning, which the alert rules select.
type WarningKind string

// The kinds of warnings.
const (
	// OutdatedKeys means that Vault needs older versions of its keys than the newest ones in the key store.
	OutdatedKeys WarningKind = "outdated-keys"
	// SecondVault means that another deployment may be serving from the same data.
	SecondVault WarningKind = "second-vault"
	// IncompleteClaim means that versions of the initialization claim are disabled or destroyed.
	IncompleteClaim WarningKind = "incomplete-claim"
	// MountedFile means that a mounted file is missing or invalid.
	MountedFile WarningKind = "mounted-file"
)

var warningDesc = describe("warning", "1 for each kind of warning that /status lists.", "kind")

// Warn publishes the cause of a problem and its fix. An empty text withdraws the warning.
func (b *Board) Warn(kind WarningKind, text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if text == "" {
		delete(b.warnings, kind)
		return
	}
	b.warnings[kind] = text
}
