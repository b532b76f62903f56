package ops

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

var ops07 = conformance.Check{
	ID: "OPS-07", Area: area, Level: conformance.Should,
	Title:     "the diagnostic bundle is complete and has no secrets",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the run's diagnostic bundle is complete (timeline, events, logs, Raft state) and contains no secrets",
	Source:    "failures.md \"Where secrets leak\", applied to vaultproof's own output",
	Observe: "checks the run directory for the steps of every fault and the load and probe events in the timeline, and for Kubernetes events, manifests, the logs of every Vault container and the Raft configuration in the bundle; " +
		"scans all files for every secret in the key store, in all encodings and with a positive control, and for text that looks like a Vault token",
	Last: true,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "The run's diagnostic data is incomplete or contains secrets",
		Impact:  "A failure cannot be investigated afterward, or the data is unsafe to share.",
		Fix:     "Check which item is reported as missing, and whether the account that runs vaultproof has permission to read it.",
	},
}

// Names in the run directory.
const (
	bundleDir  = "bundle"
	eventsFile = "events.txt"
	raftFile   = "raft-configuration.yaml"
	// missing is the suffix of a file that explains why a part could not be collected.
	missing = ".missing.txt"
)

var _ = conformance.Assert(ops07, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	dir := os.DirFS(r.Dir)
	if _, err := fs.Stat(dir, bundleDir); errors.Is(err, fs.ErrNotExist) {
		return r.Inconclusive("the diagnostic bundle does not exist yet; it is collected when the run ends")
	}
	pods := conformance.Observe(r.Target.Pods(ctx))
	var faults []report.Fault
	r.AmendFaults(func(f *report.Fault) { faults = append(faults, *f) })

	r.By("scanning the files of the run for secrets")
	scanner := conformance.Observe(r.Scanner(ctx))
	files := conformance.Observe(scanFiles(dir, scanner))
	r.Measure("files_total", float64(len(files)))
	r.Measure("files_bytes", totalBytes(files))
	r.Measure("secrets_searched_total", float64(scanner.Needles()))

	r.By("verifying that the bundle is redacted and complete")
	failures := expectAll(ctx, r,
		func(g Gomega) { g.Expect(files).To(beRedacted()) },
		func(g Gomega) {
			g.Expect(dir).To(haveCompleteBundle(pods, r.Target.Container, r.Traits.Raft(), faults))
		})
	return cmp.Or(failures, r.ObservationError(checkFullyScanned(files)))
})

// haveCompleteBundle requires all parts of the bundle, including the Raft configuration with Raft storage.
func haveCompleteBundle(pods []corev1.Pod, container string, raft bool, faults []report.Fault) OmegaMatcher {
	return conformance.Matcher(func(dir fs.FS) error {
		var lacking []string
		wanted := []string{eventsFile}
		if raft {
			wanted = append(wanted, raftFile)
		}
		mayBeEmpty := map[string]bool{} // a sidecar may log nothing, but Vault always logs its start
		for _, pod := range pods {
			wanted = append(wanted, pod.Name+".yaml")
			for _, c := range pod.Status.ContainerStatuses {
				log := pod.Name + "." + c.Name + ".log"
				wanted, mayBeEmpty[log] = append(wanted, log), c.Name != container
			}
		}
		for _, name := range wanted {
			info, err := fs.Stat(dir, path.Join(bundleDir, name))
			switch {
			case err != nil:
				lacking = append(lacking, bundleDir+"/"+name+why(dir, name))
			case info.Size() == 0 && !mayBeEmpty[name]:
				lacking = append(lacking, bundleDir+"/"+name+" (empty file)")
			}
		}
		if len(pods) == 0 {
			lacking = append(lacking, "data for any Vault pod")
		}
		steps, err := missingSteps(dir, faults)
		if err != nil {
			return err
		}
		lacking = append(lacking, steps...)
		if len(lacking) > 0 {
			return fmt.Errorf("the run directory is missing data needed to investigate a failure: %s", strings.Join(lacking, "; "))
		}
		return nil
	})
}

// why returns the reason that the bundle records for a missing part.
func why(dir fs.FS, name string) string {
	part := strings.TrimSuffix(name, path.Ext(name))
	text, err := fs.ReadFile(dir, path.Join(bundleDir, part+missing))
	if err != nil {
		return ""
	}
	return " (" + strings.TrimSpace(string(text)) + ")"
}

// missingSteps returns the fault steps that are missing from the timeline.
func missingSteps(dir fs.FS, faults []report.Fault) ([]string, error) {
	file, err := dir.Open(conformance.TimelineFile)
	if err != nil {
		return []string{conformance.TimelineFile}, nil
	}
	defer file.Close()
	events, err := timeline.Read(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", conformance.TimelineFile, err)
	}
	loggedSteps := map[string][]string{} // steps by fault
	kinds := map[timeline.Kind]bool{}
	for _, e := range events {
		kinds[e.Kind] = true
		if e.Kind == timeline.Fault {
			loggedSteps[e.Subject] = append(loggedSteps[e.Subject], e.Value)
		}
	}
	var lacking []string
	phased := slices.ContainsFunc(faults, func(f report.Fault) bool { return f.Phases != report.Phases{} })
	for _, kind := range []timeline.Kind{timeline.Operation, timeline.Leader, timeline.Seal} {
		if phased && !kinds[kind] {
			lacking = append(lacking, fmt.Sprintf("events of kind %q in %s, from which fault phases are calculated", kind, conformance.TimelineFile))
		}
	}
	for _, f := range faults {
		steps := []string{"injecting"}
		if f.Witness != "" { // otherwise the injection may not have completed
			steps = append(steps, "injected", "witnessed")
		}
		if !f.RecoveredAt.IsZero() {
			steps = append(steps, "recovered")
		}
		for _, step := range steps {
			if !slices.Contains(loggedSteps[f.ID], step) {
				lacking = append(lacking, fmt.Sprintf("step %q of fault %s (%s of %s) in %s", step, f.ID, f.Kind, f.Target, conformance.TimelineFile))
			}
		}
	}
	return lacking, nil
}

// scanFiles scans every file below dir.
func scanFiles(dir fs.FS, scanner *leak.Scanner) ([]scanned, error) {
	var files []scanned
	err := fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		f, err := dir.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		file, err := scan(scanner, name, f)
		if err != nil {
			return err
		}
		files = append(files, file)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("scanning the run directory: %w", err)
	}
	return files, nil
}

// beRedacted matches files that contain no secrets.
func beRedacted() OmegaMatcher {
	return conformance.Matcher(func(files []scanned) error {
		var words []string
		for _, f := range files {
			words = append(words, f.leaks(f.name)...)
		}
		if len(words) > 0 {
			return fmt.Errorf("the run directory contains unredacted secrets: %s", strings.Join(words, "; "))
		}
		return nil
	})
}
