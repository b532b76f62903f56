package ops

import (
	"context"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/backup"
	"github.com/vaultproof/vaultproof/suites/internal/sidecar"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

var ops36 = conformance.Check{
	ID: "OPS-36", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly,
	Assertion: "the last backup of Vault succeeded, and the newest one is not too old",
	Source:    "openbao/openbao-helm#128: the snapshot CronJob sent its request to a standby, and failed unnoticed",
	Observe:   "finds the CronJobs, Velero Schedules, sidecar snapshots and automated snapshots that back up this Vault, and reads their last results; warns if there are none, unless the target file sets backup.external",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault's backup is failing or too old",
		Impact:  "If Vault's storage is lost or corrupted, everything written since the last successful backup is lost.",
		Fix:     "Read the log of the failed backup. Send snapshot requests to the active pod, and check that the backup's token has not expired. Then run the backup again.",
		Example: "kubectl create job -n NAMESPACE --from=cronjob/NAME NAME-retry\n",
	},
}

var _ = conformance.It(ops36, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	t, now := r.Target, time.Now()
	ways, _ := routesTo(ctx, r) // without them, a backup that uses a public name is reported as unrecognized
	vault := backup.Vault{Names: namesWithRoutes(t, ways), Storage: r.Traits.Storage, Pods: pods, Claims: dataClaims(ctx, r, pods)}
	var search backup.Search
	if t.SidecarContainer != "" {
		status, err := sidecar.Read(ctx, t)
		search.Unchecked("the sidecar's snapshots", err)
		search.Sources = backup.Sidecar(status, now)
	}
	search.Merge(vault.CronJobs(ctx, t.Client), vault.Agents(ctx, t.Client))
	if client, err := dynamic.NewForConfig(t.Config); err != nil {
		search.Unchecked("for Velero Schedules", err)
	} else {
		search.Merge(vault.Velero(ctx, client))
	}
	if target.IsEnterprise(r.Traits.Version) && r.Traits.Raft() {
		err := walk.Read(ctx, r, func(c *api.Client) error {
			search.Merge(backup.Automated(ctx, c))
			return nil
		})
		search.Unchecked("for automated snapshots", err)
	}
	for _, source := range search.Sources {
		r.Note("%s backs up this Vault", source.Name)
	}
	if external := t.Backup().External; external != "" {
		r.Remark("the target file declares an external backup, which was not verified: %s", external)
	}
	r.Measure("backup_sources_total", float64(len(search.Sources)))
	if newest := search.Newest(); !newest.IsZero() {
		r.Measure("backup_age_s", now.Sub(newest).Round(time.Second).Seconds())
	}
	return search.Evaluate(t.Backup(), now).Record(r)
})

// dataClaims returns the PVCs with Vault's data. If the data directory is unknown, it returns all PVCs of the pods.
func dataClaims(ctx context.Context, r *conformance.Case, pods []corev1.Pod) (claims []string) {
	if !r.Traits.DataInFolder() {
		return nil
	}
	folders, _ := dataFolderOf(ctx, r.Target, r.Traits)
	for _, pod := range pods {
		for _, v := range pod.Spec.Volumes {
			if v.PersistentVolumeClaim == nil {
				continue
			}
			if len(folders) > 0 {
				if data := target.VolumeAt(pod.Spec, r.Target.Container, folders[0]); data == nil || data.Name != v.Name {
					continue
				}
			}
			claims = append(claims, v.PersistentVolumeClaim.ClaimName)
		}
	}
	return claims
}
