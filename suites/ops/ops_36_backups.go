package ops

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/backup"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var ops36 = conformance.Check{
	ID: "OPS-36", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Vault has a backup, and none has failed or is overdue",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault has a backup, the last one succeeded, and the newest one is not too old",
	Source:    "openbao/openbao-helm#128: the snapshot CronJob sent its request to a standby, and failed unnoticed",
	Observe: "finds the CronJobs, snapshot agents, Velero Schedules, sidecar snapshots and automated snapshots that back up this Vault, and reads their last results. " +
		"It fails if a complete search finds none, unless the target file sets backup.external; for a Vault that vaultproof created for a test, that is a warning. " +
		"A CronJob counts if it takes a Raft snapshot from an address or pod of this Vault. In Vault's namespace, it also counts if that address cannot be read, or if it copies the data volume or dumps the storage database. " +
		"Its name counts only if it runs a program whose actions are unknown. " +
		"Velero completes a Backup even if it skips every volume, so one of the 10 newest must have copied Vault's data. " +
		"The results of a snapshot agent cannot be read, which is a warning, and so are backups that never leave the cluster. " +
		"Only the sidecar's snapshots can pass, because it verifies and restores them, and they fail if the last Job of that restore drill has failed. A Job can succeed without a snapshot, " +
		"so any other backup that has not failed is reported as not tested: `vaultproof drill` restores a Raft snapshot",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault's backup is failing or too old",
		Impact:  "If Vault's storage is lost or corrupted, everything written since the last successful backup is lost.",
		Fix:     "Read the log of the failed backup. Send snapshot requests to the active pod, and check that the backup's token has not expired. Then run the backup again.",
		Example: "kubectl --context CONTEXT create job -n NAMESPACE --from=cronjob/NAME NAME-retry\n",
	},
}

var _ = conformance.Assert(ops36, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("finding the backups of this Vault")
	pods := requirePods(ctx, g, r)
	t, now := r.Target, time.Now()
	search := backup.Search{Optional: r.InSandbox() || r.OnTestVault()}
	routes, err := routesTo(ctx, r)
	search.Unchecked("for backups that use a public name of this Vault", err)
	claims, claimsErr := dataClaims(ctx, r, pods)
	vault := backup.Vault{Names: namesWithRoutes(t, routes), Storage: r.Traits.Storage, Pods: pods, Claims: claims}
	if t.SidecarContainer != "" {
		status, err := sidecar.Read(ctx, t)
		search.Unchecked("the sidecar's snapshots", err)
		search.Sources = backup.Sidecar(status, backup.SnapshotInterval(pods[0].Spec, t.SidecarContainer), now)
		if len(search.Sources) > 0 {
			search.Add(vault.Drill(ctx, t.Client))
		}
	}
	search.Merge(vault.CronJobs(ctx, t.Client), vault.Agents(ctx, t.Client))
	if client, err := dynamic.NewForConfig(t.Config); err != nil {
		search.Unchecked("for Velero Schedules", err)
	} else {
		search.Merge(vault.Velero(ctx, t.Client.Discovery(), client))
	}
	if len(search.Sources) > 0 && len(claims) > len(pods) && !errors.Is(claimsErr, target.ErrDataUnseen) {
		search.Unchecked("which volume has Vault's data", claimsErr)
	}
	if target.IsEnterprise(r.Traits.Version) && r.Traits.Raft() {
		err := walk.Read(ctx, r, func(c *api.Client) error {
			search.Merge(backup.Automated(ctx, c))
			return nil
		})
		search.Unchecked("for automated snapshots", err)
	}
	var names []string
	copies := 0
	for _, source := range search.Sources {
		names = append(names, source.Name)
		r.Note("%s backs up this Vault", source.Name)
		if source.CopiesStorage {
			copies++
		}
	}
	if external := t.Backup().External; external != "" {
		r.Remark("the target file declares an external backup, which this run cannot verify: %s", external)
		r.Omit("the external backup that the target file declares")
	}
	r.By("evaluating their last results")
	r.Measure("backup_sources_total", float64(len(search.Sources)))
	r.Measure("backup_storage_copies_total", float64(copies))
	if newest := search.Newest(); !newest.IsZero() {
		r.Measure("backup_age_s", now.Sub(newest).Round(time.Second).Seconds())
	}
	if search.FoundNone() && t.Backup() == (target.FileBackup{}) {
		onKind, err := isStackOnKind(ctx, t, pods[0])
		search.Unchecked("whether Vault runs on kind", err)
		if onKind {
			g.Expect(search.Result).To(haveNoDefects(r))
			return r.NotApplicable("the stack on kind takes no snapshots, because its pods could share them only through " +
				"a hostPath or another server; elsewhere, use --snapshots")
		}
	}
	result := search.Evaluate(t.Backup(), now)
	result.Add(search.Destinations(t.Backup()))
	g.Expect(result).To(haveNoDefects(r))
	if len(search.Sources) == 0 {
		return r.NotApplicable("no backup was found whose results can be read")
	}
	if test := search.RestoreTest(); test != "" {
		r.NotTested("no backup was seen, and a restore was not tested: %s", test)
		return r.NotApplicable("%s reported no failure, which does not prove that a backup exists", english.List(names))
	}
	if !slices.ContainsFunc(search.Sources, func(s backup.Source) bool { return s.Restored }) {
		r.Omit("a restore, which `vaultproof drill` tests")
	}
	return nil
})

var _ = conformance.Lint(ops36, conformance.Static{
	Body: checkBackupDestinations, Remaining: "whether a backup exists and succeeds", Superseded: true,
	Settings: []string{"claimName", "hostPath", "schedule"},
})

func checkBackupDestinations(ctx context.Context, r *conformance.Case) error {
	pods, err := r.Pods(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	claims, _ := dataClaims(ctx, r, pods) // without the data directory, it returns all of them
	t := r.Target
	vault := backup.Vault{Names: namesWithRoutes(t, ingress.Ways{}), Storage: r.Traits.Storage, Pods: pods, Claims: claims}
	search := vault.CronJobs(ctx, t.Client)
	search.Merge(vault.Agents(ctx, t.Client))
	result := search.Destinations(t.Backup())
	result.Add(search.IdleWorkloads(t.Backup()))
	return result.RecordAll(r)
}

// disposableAnnotation marks the pods of the stack's kind overlay.
const disposableAnnotation = "vaultproof.dev/disposable"

// isStackOnKind reports whether the target is the stack's kind overlay, on kind. Other manifests that are tested on kind
// are meant for a real cluster, so they need a backup.
func isStackOnKind(ctx context.Context, t *target.Target, pod corev1.Pod) (bool, error) {
	if t.SidecarContainer == "" || pod.Annotations[disposableAnnotation] != "true" {
		return false, nil
	}
	nodes, err := t.Nodes(ctx)
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n corev1.Node) bool { return !strings.HasPrefix(n.Spec.ProviderID, "kind://") }), err
}

// dataClaims returns the PVCs with Vault's data. If the data directory is unknown, it returns all PVCs of the pods
// and the reason.
func dataClaims(ctx context.Context, r *conformance.Case, pods []corev1.Pod) (claims []string, err error) {
	if !r.Traits.DataInFolder() {
		return nil, nil
	}
	directory, err := r.Target.DataDirectory(ctx)
	for _, pod := range pods {
		data := target.VolumeAt(pod.Spec, r.Target.Container, directory)
		for _, v := range pod.Spec.Volumes {
			if v.PersistentVolumeClaim != nil && (err != nil || data != nil && data.Name == v.Name) {
				claims = append(claims, v.PersistentVolumeClaim.ClaimName)
			}
		}
	}
	return claims, err
}
