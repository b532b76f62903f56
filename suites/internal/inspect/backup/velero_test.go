package backup

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	discoveryfake "k8s.io/client-go/discovery/fake"
	"k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

// backupOf returns the Backup that the Schedule made some days ago.
func backupOf(days int, status string) string {
	at := now.AddDate(0, 0, -days).Format("2006-01-02") + "T03:10:00Z"
	return fmt.Sprintf(`apiVersion: velero.io/v1, kind: Backup, spec: {snapshotMoveData: true}, status: {completionTimestamp: %q, %s},
  metadata: {namespace: velero, name: daily-%d, uid: u%[3]d, creationTimestamp: %[1]q, labels: {velero.io/schedule-name: daily}}`, at, status, days)
}

func podVolumeBackup(days int, namespace, volume, phase string) string {
	return fmt.Sprintf(`apiVersion: velero.io/v1, kind: PodVolumeBackup, metadata: {namespace: velero, name: v%d, labels: {velero.io/backup-uid: u%[1]d}},
  spec: {pod: {namespace: %s, name: vault-0}, volume: %s}, status: {phase: %s}`, days, namespace, volume, phase)
}

func dataUpload(claim, phase string) string {
	return `apiVersion: velero.io/v2alpha1, kind: DataUpload, metadata: {namespace: velero, name: d, labels: {velero.io/backup-uid: u0}},
  spec: {sourceNamespace: prod, sourcePVC: ` + claim + `}, status: {phase: ` + phase + `}`
}

// veleroWith returns a cluster with a daily Schedule and the given objects.
func veleroWith(t *testing.T, template string, texts ...string) (*discoveryfake.FakeDiscovery, *fake.FakeDynamicClient) {
	t.Helper()
	var objects []runtime.Object
	for _, text := range append(texts, `apiVersion: velero.io/v1, kind: Schedule, metadata: {namespace: velero, name: daily, creationTimestamp: "2026-01-01T00:00:00Z"},
  spec: {schedule: "0 3 * * *", template: {`+template+`}}`) {
		object := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte("{"+text+"}"), object); err != nil {
			t.Fatal(err)
		}
		objects = append(objects, object)
	}
	lists := map[schema.GroupVersionResource]string{
		velero.WithResource("schedules"): "ScheduleList", velero.WithResource("backups"): "BackupList", podVolumeBackups: "PodVolumeBackupList", dataUploads: "DataUploadList",
	}
	api := &discoveryfake.FakeDiscovery{Fake: &clienttesting.Fake{Resources: []*metav1.APIResourceList{{GroupVersion: velero.String()}}}}
	return api, fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists, objects...)
}

func TestVelero(t *testing.T) {
	const (
		none, noVolume, noCopy = "no backup of this Vault", "copies none of their data volumes", "its last Backup, daily-0, has no completed snapshot"
		onlyVault              = "includedNamespaces: [prod]"
	)
	completed, partial, failed := backupOf(0, "phase: Completed"), backupOf(0, "phase: PartiallyFailed"), backupOf(0, "phase: Failed")
	snapshots := func(phase string, completed, attempted int) []string {
		return []string{backupOf(0, fmt.Sprintf("phase: %s, volumeSnapshotsCompleted: %d, volumeSnapshotsAttempted: %d", phase, completed, attempted))}
	}
	files := podVolumeBackup(0, "prod", "data", "Completed")
	for name, c := range map[string]struct {
		template        string
		objects         []string
		defect, warning string
		fresh           bool
	}{
		"no snapshot provider":        {objects: []string{completed}, defect: none, warning: noVolume},
		"partially failed, no volume": {objects: []string{partial}, defect: none, warning: noVolume},
		"snapshots":                   {template: onlyVault, objects: snapshots("Completed", 1, 1), fresh: true},
		"CSI snapshots":               {template: onlyVault, objects: []string{backupOf(0, "phase: Completed, csiVolumeSnapshotsAttempted: 1, csiVolumeSnapshotsCompleted: 1")}, fresh: true},
		"snapshots of all namespaces": {objects: snapshots("Completed", 9, 9), warning: "does not record whether Vault's volumes", fresh: true},
		"some snapshots failed":       {objects: snapshots("PartiallyFailed", 8, 9), warning: "8 of 9 volume snapshots"},
		"all snapshots failed":        {objects: snapshots("PartiallyFailed", 0, 9), defect: noCopy},
		"snapshots without PVCs":      {template: "excludedNamespaceScopedResources: [persistentvolumeclaims]", objects: snapshots("Completed", 1, 1), defect: none, warning: noVolume},
		"file system backup":          {objects: []string{completed, files}, fresh: true},
		"by the server's default":     {template: "snapshotVolumes: false", objects: []string{completed, files}, fresh: true},
		"another namespace failed":    {objects: []string{partial, files}, fresh: true},
		"file system backup failed":   {objects: append(snapshots("PartiallyFailed", 9, 9), podVolumeBackup(0, "prod", "data", "Failed")), defect: noCopy},
		"only the audit volume":       {objects: []string{completed, podVolumeBackup(0, "prod", "audit", "Completed")}, defect: none, warning: noVolume},
		"another Vault's volume":      {objects: []string{completed, podVolumeBackup(0, "staging", "data", "Completed")}, defect: none, warning: noVolume},
		"data mover":                  {objects: []string{completed, dataUpload("data-vault-0", "Completed")}, fresh: true},
		"data mover failed":           {objects: []string{partial, dataUpload("data-vault-0", "Failed")}, defect: noCopy},
		"data mover, another volume":  {objects: []string{completed, dataUpload("db", "Completed")}, defect: none, warning: noVolume},
		"stopped copying":             {objects: []string{completed, backupOf(1, "phase: Completed"), podVolumeBackup(1, "prod", "data", "Completed")}, defect: noCopy, fresh: true},
		"recovered":                   {objects: []string{completed, files, backupOf(1, "phase: Failed")}, fresh: true},
		"too old":                     {objects: []string{backupOf(0, "phase: InProgress"), backupOf(5, "phase: Completed"), podVolumeBackup(5, "prod", "data", "Completed")}, defect: "missed its schedule"},
		"no Backup":                   {defect: "it has never succeeded"},
		"failed":                      {template: "includedNamespaces: [pro*], labelSelector: {matchLabels: {app: vault}}", objects: []string{failed}, defect: "its last Backup, daily-0, has the phase Failed"},
		"other namespace":             {template: "includedNamespaces: [shop]", objects: []string{failed}, defect: none},
		"excluded":                    {template: "excludedNamespaces: [prod]", objects: []string{failed}, defect: none},
		"other pods":                  {template: "labelSelector: {matchLabels: {app: shop}}", objects: []string{failed}, defect: none},
		"without volumes":             {template: "snapshotVolumes: false", objects: []string{failed}, defect: none, warning: noVolume},
	} {
		t.Run(name, func(t *testing.T) {
			api, client := veleroWith(t, c.template, c.objects...)
			search := vault.Velero(t.Context(), api, client)
			assesstest.Want(t, search.Evaluate(target.FileBackup{}, now), c.defect, c.warning)
			if fresh := now.Sub(search.Newest()) < 2*day; fresh != c.fresh {
				t.Errorf("the newest backup is from %s, want a fresh one: %t", search.Newest(), c.fresh)
			}
		})
	}
}

func TestVeleroIsNotInstalled(t *testing.T) {
	api, client := veleroWith(t, "")
	api.Resources = nil
	if search := vault.Velero(t.Context(), api, client); !search.FoundNone() || len(client.Actions()) > 0 {
		t.Errorf("got %+v after the requests %v, want no backup and no request that RBAC could deny", search, client.Actions())
	}
}
