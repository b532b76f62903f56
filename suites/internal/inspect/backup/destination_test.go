package backup

import (
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

func TestBackupsThatStayInTheCluster(t *testing.T) {
	const claim = "{name: d, persistentVolumeClaim: {claimName: snaps}}"
	script := func(after string) string {
		return `command: [sh, -c, "vault operator raft snapshot save /d/$(date +%s); ` + after + `"], volumeMounts: [{name: d, mountPath: /d}]`
	}
	for name, c := range map[string]struct{ container, volumes, other, external, want string }{
		"a claim":               {container: script("find /d -mtime +7 -delete"), volumes: claim, want: "PersistentVolumeClaim snaps"},
		"a node":                {container: script(""), volumes: "{name: d, hostPath: {path: /backup}}", want: "directory /backup of its node"},
		"an emptyDir":           {container: script(""), volumes: "{name: d, emptyDir: {}}", want: "its own pod"},
		"no volume":             {container: save, want: "its own pod"},
		"a second local job":    {container: script(""), volumes: claim, other: "command: [ls]", want: "PersistentVolumeClaim snaps"},
		"NFS":                   {container: script(""), volumes: "{name: d, nfs: {server: nas, path: /}}"},
		"an upload":             {container: script("aws s3 sync /d $BUCKET"), volumes: claim},
		"combined flags":        {container: script("curl -fsST /d/1 $URL"), volumes: claim},
		"a file as data":        {container: script("curl -X PUT -d @/d/1 $URL"), volumes: claim},
		"an upload with curl":   {container: script("curl -T /d/1 $URL"), volumes: claim},
		"a script of the image": {container: script("/ship.sh"), volumes: claim},
		"an uploading sidecar":  {container: script("") + "}, {image: uploader", volumes: claim},
		"an uploading job":      {container: script(""), volumes: claim, other: "command: [rclone, sync, /d, 'remote:']"},
		"a declared copy":       {container: script(""), volumes: claim, external: "disk snapshots"},
	} {
		t.Run(name, func(t *testing.T) {
			client := fake.NewClientset(cronJob(t, "prod", "snapshot", c.container, c.volumes))
			if c.other != "" {
				client = fake.NewClientset(cronJob(t, "prod", "snapshot", c.container, c.volumes), cronJob(t, "prod", "other", c.other, claim))
			}
			assesstest.Want(t, vault.CronJobs(t.Context(), client).Destinations(target.FileBackup{External: c.external}), "", c.want)
		})
	}
}

func TestAJobThatExitsWithZeroIsNoBackupThatWasSeen(t *testing.T) {
	job := cronJob(t, "prod", "snapshot", save, "")
	job.Status.LastSuccessfulTime = new(ago(time.Hour))
	search := vault.CronJobs(t.Context(), fake.NewClientset(job))
	if got := search.RestoreTest(); got != "run `vaultproof drill` on what CronJob prod/snapshot wrote" {
		t.Errorf("got %q, want a drill of the CronJob's snapshot", got)
	}
	search.Sources = append(search.Sources, Source{Name: "sidecar", Verified: true})
	if got := search.RestoreTest(); got != "" {
		t.Errorf("with a verified source, got %q", got)
	}
}

func TestTheDrillIsNotAdvisedForCopiesOfTheVolume(t *testing.T) {
	api, client := veleroWith(t, "", backupOf(0, "phase: Completed"), dataUpload("data-vault-0", "Completed"))
	search := vault.Velero(t.Context(), api, client)
	if got := search.RestoreTest(); !strings.HasPrefix(got, "restore what Velero Schedule velero/daily wrote") {
		t.Errorf("got %q, want a restore with Velero", got)
	}
	search.Sources = append(search.Sources, Source{Name: "agent"})
	if got := search.RestoreTest(); got != "run `vaultproof drill` on what agent wrote" {
		t.Errorf("got %q, want a drill of only the snapshots", got)
	}
}
