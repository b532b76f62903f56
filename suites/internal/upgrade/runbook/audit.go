package runbook

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// readAuditFiles finds the audit files that a rollback deletes. A failure does not prevent the upgrade: the rollback
// then refuses to start until the operator confirms.
func (v *Vault) readAuditFiles(ctx context.Context, t *target.Target, set *appsv1.StatefulSet) {
	err := t.WithRoot(ctx, func(ctx context.Context, client *api.Client) error {
		devices, err := client.Sys().ListAuditWithContext(ctx)
		v.selectAuditFiles(devices, set)
		return err
	})
	if err != nil {
		v.AuditUnknown = "Vault's audit devices (sys/audit) could not be read when these commands were generated"
	}
}

// selectAuditFiles omits the files on a PVC that the rollback keeps.
func (v *Vault) selectAuditFiles(devices map[string]*api.Audit, set *appsv1.StatefulSet) {
	for _, name := range slices.Sorted(maps.Keys(devices)) {
		file, isSet := devices[name].Options["file_path"]
		if !isSet {
			file = devices[name].Options["path"]
		}
		isStream := strings.EqualFold(file, "stdout") || strings.EqualFold(file, "discard") || file == "/dev/null" ||
			strings.HasPrefix(file, "/dev/std") || strings.HasPrefix(file, "/proc/")
		mount, _ := podspec.MountOf(kube.Container(set.Spec.Template.Spec, v.Container), file)
		isKept := mount != nil && !slices.Contains(v.Claims, mount.Name+"-"+v.pod(0)) &&
			slices.ContainsFunc(set.Spec.VolumeClaimTemplates, func(c corev1.PersistentVolumeClaim) bool { return c.Name == mount.Name })
		switch {
		case devices[name].Type != "file" || isStream || isKept:
		case path.IsAbs(file):
			v.AuditFiles = append(v.AuditFiles, path.Clean(file))
		default: // Vault's working directory may differ from that of kubectl exec
			v.AuditUnknown = bounded.Printable("Audit device " + name + " has the relative path " + file)
		}
	}
}

// saveAuditFiles returns the commands that must succeed before Vault's data is deleted, and their definitions. The
// operator can accept a loss, so that a pod whose Vault cannot start does not prevent the rollback.
func (v Vault) saveAuditFiles() (commands, definitions []string) {
	if v.AuditUnknown != "" {
		commands = append(commands, "confirm_cluster "+shell.Quote(v.AuditUnknown+
			". The rollback permanently deletes any audit file on a data volume, so first copy those from each pod."))
	}
	if len(v.AuditFiles) == 0 {
		return commands, nil
	}
	return append(commands, `{ save_audit_files || `+
		`confirm_cluster 'Not all audit files were copied, and the rollback permanently deletes them.'; }`,
	), []string{v.defineSaveAuditFiles()}
}

// defineSaveAuditFiles defines a function that copies the audit files to a new directory. It tries every pod, because
// each one has the records of the times when it was active.
func (v Vault) defineSaveAuditFiles() string {
	var patterns, pods []string
	for _, file := range v.AuditFiles {
		// Rotated files have names such as audit.log.1, audit.log.2.gz and audit-20270110.log.
		extension := path.Ext(file)
		patterns = append(patterns, shell.Quote(strings.TrimSuffix(file, extension))+"*"+shell.Quote(extension)+"*")
	}
	for i := range v.Replicas {
		pods = append(pods, v.pod(i))
	}
	list := v.inVault(`"$pod"`, "", fmt.Sprintf(`for file in %s; do test ! -f "$file" || printf '%%s\n' "$file"; done`,
		strings.Join(patterns, " ")))
	download := v.Kubectl(`exec "$pod" -c %s -- cat "$file"`, v.Container) + ` > "$directory/$(printf %s "$pod$file" | tr / _)"`
	return subshellFunction("save_audit_files",
		`directory=$(mktemp -d audit-XXXXXX) || exit`,
		"failed=0",
		"for pod in "+strings.Join(pods, " ")+"; do files=$("+list+") || failed=1",
		`printf '%s\n' "$files" | while IFS= read -r file; do test -z "$file" || `+download+" || exit; done || failed=1",
		"done",
		`printf 'The copies of the audit files are in %s.\n' "$directory" >&2`,
		`exit "$failed"`)
}
