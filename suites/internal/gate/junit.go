package gate

import (
	"path/filepath"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// The JUnit files of the steps, for pipelines that collect them separately. That of the check includes the manifests,
// and their run on kind.
const (
	checkJUnitFile     = "upgrade-check.xml"
	rehearsalJUnitFile = "upgrade-rehearse.xml"
)

// writeJUnitByStep writes each result of a report to the file of its step. A rehearsal without results has no file.
func writeJUnitByStep(artifacts string, r *report.Report) error {
	byFile := map[string][]report.Check{checkJUnitFile: nil}
	for _, c := range r.Checks {
		file := checkJUnitFile
		if c.ID == rehearsalStep.ID || strings.HasPrefix(c.ID, "rehearse-") {
			file = rehearsalJUnitFile
		}
		byFile[file] = append(byFile[file], c)
	}
	for file, checks := range byFile {
		step := *r
		step.Checks, step.Upgrade = checks, new(*r.Upgrade)
		if file == rehearsalJUnitFile {
			step.Faults, step.Promises = nil, nil
		}
		report.Judge(&step, nil) // the gate's verdict would add a failure to a step that passed
		if err := report.WriteJUnit(filepath.Join(artifacts, r.RunID, file), &step); err != nil {
			return err
		}
	}
	return nil
}
