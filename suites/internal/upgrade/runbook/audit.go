package runbook

import (
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// auditFiles returns the files of the audit devices that our sidecar enables.
func auditFiles(sidecar corev1.Container) []string {
	devices := strings.Split(podspec.LiteralVariable(sidecar, "AUDIT_FILES"), ",")
	return slices.DeleteFunc(devices, func(file string) bool { return !path.IsAbs(file) })
}

// saveAuditFiles copies the audit files. A pod whose Vault cannot start does not prevent the rollback.
const saveAuditFiles = `{ save_audit_files || ` +
	`confirm_cluster 'Not all audit files were copied, and the rollback permanently deletes them.'; }`

// defineSaveAuditFiles defines a function that writes each pod's audit records, oldest first, to a new directory. It
// tries every pod, because each one has the records of the times when it was active.
func (v Vault) defineSaveAuditFiles() string {
	var patterns, pods []string
	for _, file := range v.AuditFiles {
		patterns = append(patterns, shell.Quote(file)+"*") // rotated files end in .1, .2 and so on
	}
	for i := range v.Replicas {
		pods = append(pods, v.pod(i))
	}
	script := fmt.Sprintf(`set -- /dev/null; for file in %s; do test ! -e "$file" || set -- "$file" "$@"; done; cat "$@"`,
		strings.Join(patterns, " "))
	return subshellFunction("save_audit_files",
		`directory=$(mktemp -d audit-XXXXXX) || exit`,
		"failed=0",
		"for pod in "+strings.Join(pods, " ")+"; do "+v.inVault(`"$pod"`, "", script)+` > "$directory/$pod.log" || failed=1; done`,
		`printf 'The audit records are in %s.\n' "$directory" >&2`,
		`exit "$failed"`)
}
