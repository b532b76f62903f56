package report

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// The additional files of an upgrade's report, and the link to the directory of the latest one.
const (
	MarkdownFile  = "report.md"
	RollbackFile  = "rollback.sh"
	LatestUpgrade = "latest-upgrade"
)

// Upgrade describes the upgrade that a report is about.
type Upgrade struct {
	// Answer is [Report.Answer]. [Judge] sets it.
	Answer string `json:"answer"`
	// From and To are Vault's versions. Each is empty if it is unknown.
	From  string `json:"from"`
	To    string `json:"to"`
	Image string `json:"image,omitempty"`
	// Kubernetes is the minor version that the node pool is upgraded to; empty if that does not change.
	Kubernetes string `json:"kubernetes,omitempty"`
	// Performed is true for the report of an upgrade, and false for a prediction.
	Performed bool `json:"performed,omitempty"`
	// OutageMS is the longest outage of a performed upgrade, or the expected outage of a leader change. It is nil if it
	// was not measured. BudgetMS is 0 if no budget applies.
	OutageMS *float64 `json:"outageMs,omitempty"`
	BudgetMS float64  `json:"budgetMs,omitempty"`
	// Writes counts the writes that Vault acknowledged during a performed upgrade, including LostWrites.
	Writes     int `json:"writes,omitempty"`
	LostWrites int `json:"lostWrites,omitempty"`
	// RollbackMS is how long a rehearsed rollback took until Vault served requests; 0 if none succeeded.
	RollbackMS float64 `json:"rollbackMs,omitempty"`
	// RollbackScript is the name of the script in the report's directory; empty if there is none.
	RollbackScript string `json:"rollbackScript,omitempty"`
	// Next has the shell commands that complete or revert an upgrade that stopped.
	Next []string `json:"next,omitempty"`
	// TestPod is nil unless the check started the new version in a test pod.
	TestPod *TestPod `json:"testPod,omitempty"`
	// Coverage is nil unless a rehearsal compared requests.
	Coverage *UpgradeCoverage `json:"coverage,omitempty"`
	// Failover is nil unless the new manifests ran on kind.
	Failover *UpgradeFailover `json:"failover,omitempty"`
	// Limited states what a rehearsal without recovery keys omitted. It is empty for any other.
	Limited string `json:"limited,omitempty"`
	// Changed describes each image and script that the new manifests change.
	Changed []string `json:"changed,omitempty"`
	// NotChecked lists the limits of the verdict, in addition to the checks without a result.
	NotChecked []string `json:"notChecked,omitempty"`
	// Text is not stored.
	Text UpgradeText `json:"-"`
}

// TestPod describes the pod in which the check ran the new version with Vault's configuration.
type TestPod struct {
	// Version is the one that it reported.
	Version string `json:"version"`
	// Accepted counts the items of the configuration, policies, audit devices and mounts that it accepted.
	Accepted int `json:"accepted"`
	// Differences list how it differed from the pod that the next restart creates.
	Differences []string `json:"differences,omitempty"`
}

// The checks of the copies whose findings can be accepted.
const (
	RehearseNewID  = "rehearse-new"
	RehearseBackID = "rehearse-back"
	// RehearseKeysID stands for the probes that are omitted without a root token.
	RehearseKeysID = "rehearse-without-keys"
	BackupAgeID    = "backup-age"
)

// UpgradeCheck returns a MUST check. It has failed if failure is set, and is otherwise inconclusive if untested is.
// Not intended for use outside vaultproof.
func UpgradeCheck(id, assertion, failure, untested string) Check {
	c := Check{ID: id, Area: "upgrade", Level: Must, Assertion: assertion, Status: Passed}
	switch {
	case failure != "":
		c.Status, c.Reason = Failed, failure
	case untested != "":
		c.Status, c.Reason = Inconclusive, untested
	}
	return c
}

// UpgradeText adapts [Summary] to upgrade run and upgrade watch.
type UpgradeText struct {
	// Subject and Lead replace the text before and below the answer, unless they are empty.
	Subject, Lead string
	// Lists follow the figures. Commands end the summary, and are never wrapped, so that they can be copied.
	Lists, Commands []TextList
}

// TextList is omitted if it has no items.
type TextList struct {
	Title string
	Items []string
}

// WriteUpgrade writes a report that has an [Upgrade] to a directory in artifacts, and links latest-upgrade or
// latest-drill to that directory. rollback is the text of the rollback script, and may be empty.
func WriteUpgrade(artifacts string, r *Report, rollback string) error {
	dir := filepath.Join(artifacts, r.RunID)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating the report directory: %w", err)
	}
	defer RefreshHistory(artifacts)
	var scriptErr error
	if rollback != "" {
		scriptErr = writeFile(filepath.Join(dir, RollbackFile), func(b *bytes.Buffer) error {
			_, err := b.WriteString(rollback)
			return err
		})
		if scriptErr == nil {
			r.Upgrade.RollbackScript = RollbackFile
		}
	}
	latest := LatestUpgrade
	if r.Drill != nil {
		latest = LatestDrill
	}
	return errors.Join(scriptErr, Write(dir, r, nil), link(artifacts, latest, r.RunID))
}

// UpgradeCoverage states which mounts and roles a rehearsal used on both versions.
type UpgradeCoverage struct {
	// Mounts are the secrets engines and auth methods, except for the built-in ones.
	Mounts ComparedObjects `json:"mounts"`
	// Roles are those that could be listed in the mounts that received requests.
	Roles ComparedObjects `json:"roles"`
}

// ComparedObjects counts the objects that were compared, and has the paths of the others.
type ComparedObjects struct {
	Compared    int      `json:"compared"`
	NotCompared []string `json:"notCompared,omitempty"`
	// Reasons explains each entry of NotCompared. Older reports lack it.
	Reasons map[string]string `json:"reasons,omitempty"`
}

func (o ComparedObjects) total() int { return o.Compared + len(o.NotCompared) }

// String returns a text such as "11 of 12 mounts and 38 of 40 roles compared".
func (c UpgradeCoverage) String() string { return c.counts() + " compared" }

func (c UpgradeCoverage) counts() string {
	text := fmt.Sprintf("%d of %s", c.Mounts.Compared, english.Count(c.Mounts.total(), "mount"))
	if c.Roles.total() > 0 {
		text += fmt.Sprintf(" and %d of %s", c.Roles.Compared, english.Count(c.Roles.total(), "role"))
	}
	return text
}
