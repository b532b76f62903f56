package lint

import (
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/maintenance"
)

// addMaintenance reports a release without security fixes. It is not a static part of its check, because nothing that
// the check asserts can be seen in manifests.
func (b *builder) addMaintenance(traits target.Traits) {
	if advice := maintenance.Of(traits, b.judged.Ended); advice.Warning != "" {
		b.Findings = append(b.Findings, Finding{
			Check: maintenance.CheckID, Severity: Warning, Location: b.locate("image", []string{"image"}), Message: advice.Warning,
		})
	} else if advice.Note != "" {
		b.Notes = append(b.Notes, advice.Note+".")
	}
}
