package runbook

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// Script is a runbook as a bash script. The snapshot and the restore are separate subcommands, because a snapshot that
// is saved after the upgrade is of no use for the rollback.
type Script struct {
	// Cluster and Namespace name the Vault that the commands change, and Version is the one that it returns to.
	Cluster, Namespace, Version string
	// Kubeconfig is set if the steps do not select one. The script's second argument replaces it, because the file of
	// a CI job does not exist on the operator's machine.
	Kubeconfig string
	// Snapshot is empty if the snapshot has been saved.
	Snapshot, Restore []Step
}

// confirmStep lets the operator do the manual part of a step first, and resume a rollback at any step.
const confirmStep = `confirm() {
  printf '\n%s.\nRun this step? [y]es, [s]kip, [q]uit: ' "$1" >&2
  read -r answer || exit 2
  case $answer in y | yes) ;; s | skip) return 1 ;; *) exit 2 ;; esac
}`

// stopScript ends the script at a failed command, so that it does not offer the next step.
const stopScript = `stop() {
  echo 'Stopped. To resume, run the script again and skip the steps that have completed.' >&2
  exit 1
}`

// String returns the text of the script, or "" if there is no rollback.
func (s Script) String() string {
	if len(s.Restore) == 0 {
		return ""
	}
	var out strings.Builder
	about := bounded.Printable(fmt.Sprintf("Rollback to Vault %s in cluster %s, namespace %s", s.Version, s.Cluster, s.Namespace))
	usage := "restore"
	if len(s.Snapshot) > 0 {
		usage = "snapshot|restore"
	}
	fmt.Fprintf(&out, "#!/bin/bash\n# %s. It restores a snapshot, so later writes are lost.\n", about)
	if s.Kubeconfig != "" {
		usage += " [KUBECONFIG]"
		fmt.Fprintf(&out, "export KUBECONFIG=%s\n[ -z \"$2\" ] || KUBECONFIG=$2\n", shell.Quote(s.Kubeconfig))
	}
	writeDefinitions(&out, slices.Concat(s.Snapshot, s.Restore))
	fmt.Fprintf(&out, "%s\n%s\n\necho %s >&2\n", confirmStep, stopScript, shell.Quote(about))
	out.WriteString("case $1 in\n")
	writeSubcommand(&out, "snapshot", s.Snapshot)
	writeSubcommand(&out, "restore", s.Restore)
	fmt.Fprintf(&out, "*)\n  echo \"usage: bash $0 %s\" >&2\n  exit 2\n  ;;\nesac\n", usage)
	return out.String()
}

// writeDefinitions writes each definition once, so all steps use the context that is current when the script starts.
func writeDefinitions(out *strings.Builder, steps []Step) {
	written := map[string]bool{}
	for _, step := range steps {
		for _, definition := range step.Commands[:step.definitions] {
			if !written[definition] {
				out.WriteString(definition + "\n")
			}
			written[definition] = true
		}
	}
}

// writeSubcommand does not indent the commands, because they can contain quoted line breaks.
func writeSubcommand(out *strings.Builder, name string, steps []Step) {
	if len(steps) == 0 {
		return
	}
	out.WriteString(name + ")\n" + verifyTarget + " || exit 1\n")
	for i, step := range steps {
		fmt.Fprintf(out, "if confirm %s; then\n", shell.Quote(fmt.Sprintf("%d. %s", i+1, step.Why)))
		for _, command := range step.Commands[step.definitions:] {
			if command == readToken {
				out.WriteString("echo 'Enter a Vault token, which is not shown:' >&2\n")
			}
			out.WriteString(command + " || stop\n")
		}
		out.WriteString("fi\n\n")
	}
	out.WriteString(";;\n")
}
