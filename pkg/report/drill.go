package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// LatestDrill is the link to the directory of the latest drill.
const LatestDrill = "latest-drill"

// Drill describes the restore of a backup into an isolated copy. Its report also has an [Upgrade], with the answer, the
// version in From, and what was not checked.
type Drill struct {
	// Backup is the path or URL of the backup, or describes its source.
	Backup string `json:"backup"`
	// Bytes is its size; 0 unless it was restored.
	Bytes int64 `json:"bytes,omitempty"`
	// Taken is the time that Vault recorded in the backup; zero if it is missing or corrupt.
	Taken time.Time `json:"taken,omitzero"`
	// AgeMS is its age at the start of the drill. MaxAgeMS is 0 if any age passes.
	AgeMS    float64 `json:"ageMs"`
	MaxAgeMS float64 `json:"maxAgeMs,omitempty"`
	// RecoveryMS is the time from empty pods until Vault served requests; 0 if it did not.
	RecoveryMS float64 `json:"recoveryMs,omitempty"`
	// Contents and Probes count what was read and the requests that worked, such as "12 policies".
	Contents []string `json:"contents,omitempty"`
	Probes   []string `json:"probes,omitempty"`
	// FromManifests means that the drill ran on kind, without the original Vault.
	FromManifests bool `json:"fromManifests,omitempty"`
	// KeysRejected means that the backup's checksums are valid, but the keys do not unseal it.
	KeysRejected bool `json:"keysRejected,omitempty"`
}

// describeDrill replaces the texts and figures that are about an upgrade.
func (v *upgradeView) describeDrill() {
	r, d := v.Report, v.Report.Drill
	v.Subject, v.Tiles = strings.TrimSpace("Restore drill for Vault "+r.Upgrade.From), nil
	backup := cmp.Or(d.Backup, "the backup")
	switch {
	case d.KeysRejected:
		v.Lead = "These keys do not unseal " + backup + ". The file itself is intact."
	case r.Verdict == NotCertified:
		v.Lead = "Do not rely on " + backup + "."
	case denied(r):
		v.Lead = "The drill has neither confirmed nor ruled out a recovery:"
	default:
		v.Lead = fmt.Sprintf("An isolated copy was restored from %s (%s), unsealed and used.", backup, bytesOf(float64(d.Bytes)))
	}
	if !d.Taken.IsZero() {
		note := "taken " + d.Taken.Format(time.RFC3339)
		if d.MaxAgeMS > 0 {
			note += ", limit " + strings.TrimSuffix(span(d.MaxAgeMS), " 0 min")
		}
		v.Tiles = append(v.Tiles, tile{Name: "Backup age", Value: span(d.AgeMS), Note: note})
	}
	if d.RecoveryMS > 0 {
		v.Tiles = append(v.Tiles, tile{Name: "Recovery time", Value: span(d.RecoveryMS), Note: "from empty pods until Vault served requests"})
	}
	if len(d.Contents) > 0 {
		v.Readable = append(v.Readable, "Contents: "+strings.Join(d.Contents, ", ")+".")
	}
	if len(d.Probes) > 0 {
		v.Readable = append(v.Readable, "Probes that worked: "+strings.Join(d.Probes, ", ")+".")
	}
}

// drillCoverage returns the text that follows the answer of a drill.
func (r *Report) drillCoverage() string {
	coverage := r.Upgrade.Coverage
	if coverage == nil || coverage.Mounts.total() == 0 {
		return ""
	}
	return ": " + coverage.counts() + " used"
}

// briefLimits is the number of limits that fit on the screen of a drill.
const briefLimits = 4

// brief omits the details of the test pod, and shortens the summary of a drill to one screen.
func (v upgradeView) brief() upgradeView {
	v.TestPod = nil
	if more := len(v.NotChecked) - briefLimits; v.Report.Drill != nil && more > 1 {
		v.NotChecked = append(slices.Clone(v.NotChecked[:briefLimits]), fmt.Sprintf("%d more: see the report, or pass --verbose.", more))
	}
	return v
}
