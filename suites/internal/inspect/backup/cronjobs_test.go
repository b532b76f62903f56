package backup

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
)

const day = assess.Day

var (
	now   = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	vault = Vault{
		Namespace: "prod", Services: []string{"vault", "vault-active", "vault-internal"}, Headless: "vault-internal",
		Storage: "raft", Claims: []string{"data-vault-0"},
		Pods: []corev1.Pod{{
			Name: "vault-0", Labels: map[string]string{"app": "vault"},
			Spec: corev1.PodSpec{Volumes: []corev1.Volume{
				{Name: "data", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-vault-0"}},
				{Name: "audit", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "audit-vault-0"}},
			}},
		}},
	}
)

const save = `command: [vault, operator, raft, snapshot, save, /tmp/s]`

func ago(d time.Duration) metav1.Time { return metav1.NewTime(now.Add(-d)) }

func cronJob(t *testing.T, namespace, name, container, volumes string) *batchv1.CronJob {
	t.Helper()
	job := &batchv1.CronJob{Namespace: namespace, Name: name, CreationTimestamp: ago(100 * day)}
	job.Spec.Schedule = "30 3 * * *"
	if err := yaml.UnmarshalStrict([]byte("{containers: [{"+container+"}], volumes: ["+volumes+"]}"), &job.Spec.JobTemplate.Spec.Template.Spec); err != nil {
		t.Fatal(err)
	}
	return job
}

func TestOnlyBackupsOfThisVaultAreRecognized(t *testing.T) {
	address := func(url string) string { return `, env: [{name: VAULT_ADDR, value: "` + url + `"}]` }
	config := &corev1.ConfigMap{Namespace: "prod", Name: "config", Data: map[string]string{
		"BAO_ADDR": "http://vault-active.prod.svc:8200", "nightly.sh": "curl -o s $BAO_ADDR/v1/sys/storage/raft/snapshot", "other.sh": "# vault operator raft snapshot save\ntrue",
	}}
	const scripts = "{name: s, configMap: {name: config}}"
	for name, c := range map[string]struct {
		namespace, name, container, volumes string
		want                                bool
	}{
		"CLI":                     {"prod", "x", save + address("https://vault-1.vault-internal:8200"), "", true},
		"address in a Secret":     {"prod", "x", save, "", true},
		"from another namespace":  {"ops", "x", save + address("https://vault.prod.svc:8200"), "", true},
		"agent image":             {"prod", "x", "image: ghcr.io/openbao/openbao-snapshot-agent:1, envFrom: [{configMapRef: {name: config}}]", "", true},
		"script":                  {"prod", "x", "command: [sh, /s/nightly.sh]", scripts, true},
		"kubectl exec":            {"ops", "x", `args: ["kubectl -n prod exec vault-0 -- vault operator raft snapshot save /tmp/s"]`, "", true},
		"copy of the volume":      {"prod", "x", "command: [restic, backup, /data]", "{name: d, persistentVolumeClaim: {claimName: data-vault-0}}", true},
		"another script":          {"prod", "x", "command: [sh, /s/other.sh]", scripts, false},
		"another Vault":           {"staging", "vault-snapshot", save + address("https://vault:8200"), "", false},
		"another Vault from here": {"prod", "vault-snapshot", save + address("https://vault.staging:8200"), "", false},
		"exec in another Vault":   {"prod", "x", `args: ["kubectl exec transit-0 -- vault operator raft snapshot save /tmp/s"]`, "", false},
		"a client's database":     {"prod", "db-backup", "command: [pg_dump]" + address("https://vault:8200"), "", false},
		"Vaultwarden":             {"prod", "vaultwarden-backup", "image: vaultwarden-backup:1", "", false},
		"restore drill":           {"prod", "vault-snapshot-restore", "image: hashicorp/vault:1", "", false},
	} {
		search := vault.CronJobs(t.Context(), fake.NewClientset(config, cronJob(t, c.namespace, c.name, c.container, c.volumes)))
		if got := len(search.Sources) == 1; got != c.want {
			t.Errorf("%s: got %+v, want a backup: %t", name, search, c.want)
		}
	}
}

func TestCronJobResults(t *testing.T) {
	job := func(name string, result batchv1.JobConditionType, age time.Duration) runtime.Object {
		return &batchv1.Job{
			Namespace: "prod", Name: name, OwnerReferences: []metav1.OwnerReference{{Kind: "CronJob", Name: "snapshot"}},
			Status: batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: result, Status: corev1.ConditionTrue, LastTransitionTime: ago(age)}}},
		}
	}
	good := func(age time.Duration) []runtime.Object {
		return []runtime.Object{job("good", batchv1.JobComplete, age)}
	}
	suspend := func(c *batchv1.CronJob) { c.Spec.Suspend = new(true) }
	for name, c := range map[string]struct {
		jobs            []runtime.Object
		edit            func(*batchv1.CronJob)
		settings        target.FileBackup
		defect, warning string
	}{
		"current":             {jobs: good(8 * time.Hour)},
		"one missed run":      {jobs: good(32 * time.Hour)},
		"last Job failed":     {jobs: append(good(day), job("bad", batchv1.JobFailed, time.Hour)), defect: "its last Job, bad, failed"},
		"failed and external": {jobs: append(good(day), job("bad", batchv1.JobFailed, time.Hour)), settings: target.FileBackup{External: "disks"}, defect: "bad"},
		"recovered":           {jobs: append(good(time.Hour), job("bad", batchv1.JobFailed, day))},
		"recovered, deleted":  {jobs: []runtime.Object{job("bad", batchv1.JobFailed, day)}, edit: func(c *batchv1.CronJob) { c.Status.LastSuccessfulTime = new(ago(time.Hour)) }},
		"too old":             {jobs: good(3 * day), defect: "missed its schedule: its newest backup is from 2026-05-29"},
		"weekly":              {jobs: good(6 * day), edit: func(c *batchv1.CronJob) { c.Spec.Schedule = "CRON_TZ=UTC @weekly" }},
		"older than maxAge":   {jobs: good(8 * time.Hour), settings: target.FileBackup{MaxAge: "6h"}, defect: "backup.maxAge (6h)"},
		"within maxAge":       {jobs: good(3 * day), settings: target.FileBackup{MaxAge: "7d"}, warning: "missed its schedule"},
		"never succeeded":     {defect: "it has never succeeded"},
		"new":                 {edit: func(c *batchv1.CronJob) { c.CreationTimestamp = ago(time.Hour) }, warning: "has not made a backup yet"},
		"just suspended":      {jobs: good(time.Hour), edit: suspend, warning: "is suspended"},
		"long suspended":      {jobs: good(9 * day), edit: suspend, defect: "(suspended) has missed"},
		"retired":             {jobs: good(9 * day), edit: suspend, settings: target.FileBackup{External: "disks"}, warning: "(suspended) has missed"},
	} {
		t.Run(name, func(t *testing.T) {
			snapshot := cronJob(t, "prod", "snapshot", save, "")
			if c.edit != nil {
				c.edit(snapshot)
			}
			search := vault.CronJobs(t.Context(), fake.NewClientset(append(c.jobs, snapshot)...))
			assesstest.Want(t, search.Evaluate(c.settings, now), c.defect, c.warning)
		})
	}
}

func TestNoBackup(t *testing.T) {
	const none = "no backup of this Vault was found"
	withJob := func(namespace, host string) Search {
		job := cronJob(t, namespace, "snapshot", save+`, env: [{name: VAULT_ADDR, value: "https://`+host+`"}]`, "")
		return vault.CronJobs(t.Context(), fake.NewClientset(job))
	}
	for _, namespace := range []string{"prod", "ops"} {
		got := withJob(namespace, "vault.example.com").Evaluate(target.FileBackup{}, now)
		assesstest.Want(t, got, "", "cannot check whether this Vault has a backup: CronJob "+namespace+"/snapshot backs up a Vault at")
	}
	search := withJob("prod", "vault.staging.svc")
	assesstest.Want(t, search.Evaluate(target.FileBackup{}, now), none, "")
	assesstest.Want(t, search.Evaluate(target.FileBackup{External: "disk snapshots"}, now), "", "")
	assesstest.Want(t, Search{Optional: true}.Evaluate(target.FileBackup{}, now), "", none)
	assesstest.Want(t, Search{Optional: true}.Evaluate(target.FileBackup{MaxAge: "1d"}, now), none, "")

	search.Cover(report.Coverage{What: "CronJobs", Checked: 20_000, Total: 20_001})
	assesstest.Want(t, search.Evaluate(target.FileBackup{}, now), "", "cannot check whether this Vault has a backup")
}

func TestAJobCountsForWhatItDoes(t *testing.T) {
	const (
		login = "export VAULT_TOKEN=$(vault write -field=token auth/kubernetes/login role=vault-snapshot jwt=@/token); "
		data  = "{name: d, persistentVolumeClaim: {claimName: data-vault-0}}"
		path  = ", env: [{name: API, value: sys/storage/raft/snapshot}]"
	)
	script := func(text string) string { return fmt.Sprintf("command: [sh, -c, %q]", text) }
	for name, c := range map[string]struct {
		name, container, volumes string
		want                     activity
	}{
		"only the status":           {container: script(login + "vault status"), want: idle},
		"a login with curl":         {container: script("curl -d @/login.json $VAULT_ADDR/v1/auth/kubernetes/login"), want: idle},
		"a comment":                 {container: script("vault status # vault operator raft snapshot save /s"), want: idle},
		"a message":                 {container: script("echo 'to do: vault operator raft snapshot save'; date"), want: idle},
		"a function that is unused": {container: script("save() { vault operator raft snapshot save /s; }; vault status"), want: idle},
		"a look at the volume":      {container: script("du -s /data"), volumes: data, want: idle},
		"a copy of the volume":      {container: script("cp -r /data /copy"), volumes: data, want: copiesStorage},
		"a snapshot":                {container: script(login + "vault operator raft snapshot save /s"), want: takesSnapshots},
		"a continued line":          {container: script("vault operator raft \\\n  snapshot save /s"), want: takesSnapshots},
		"the path in a variable":    {container: script("curl -o /s $VAULT_ADDR/v1/$API") + path, want: takesSnapshots},
		"a script of the image":     {container: script(login + "/backup.sh"), want: takesSnapshots},
		"a storage migration":       {container: script("vault operator migrate -config /c"), want: takesSnapshots},
		"restore in its name":       {name: "save-and-restore", container: save, want: takesSnapshots},
	} {
		t.Run(name, func(t *testing.T) {
			job := cronJob(t, "prod", cmp.Or(c.name, "vault-snapshot"), c.container, c.volumes)
			search := vault.CronJobs(t.Context(), fake.NewClientset(job))
			if c.want != idle {
				if len(search.Sources) != 1 || search.Sources[0].CopiesStorage != (c.want == copiesStorage) {
					t.Errorf("got %+v, want one backup that copies the storage: %t", search, c.want == copiesStorage)
				}
				return
			}
			const none = "CronJob prod/vault-snapshot makes no backup"
			assesstest.Want(t, search.Evaluate(target.FileBackup{}, now), none, "")
			assesstest.Want(t, search.IdleWorkloads(target.FileBackup{}), "", none)
			assesstest.Want(t, search.Destinations(target.FileBackup{}), "", "")
		})
	}
}

func TestBackupsOfAnotherStorage(t *testing.T) {
	for command, storage := range map[string]string{
		"consul kv export vault/ >/s":       "consul",
		"curl -o /s $CONSUL/v1/snapshot":    "consul",
		"etcdctl \\\n  snapshot save /s":    "etcd",
		"vault operator migrate -config /c": "postgresql",
	} {
		other := vault
		other.Storage = storage
		job := cronJob(t, "prod", "vault-backup", fmt.Sprintf("command: [sh, -c, %q]", command), "")
		search := other.CronJobs(t.Context(), fake.NewClientset(job))
		if len(search.Sources) != 1 || !search.Sources[0].CopiesStorage {
			t.Errorf("%s: got %+v, want one copy of the storage", command, search)
		}
	}
}

func TestAgentsCountForWhatTheyDo(t *testing.T) {
	const found, idles, none = "it appears to take snapshots", "makes no backup", "no backup of this Vault was found"
	loop := func(command string) []string {
		return []string{"sh", "-c", "while sleep 3600; do " + command + "; done"}
	}
	policy := `echo 'path "sys/storage/raft/snapshot" {}' | vault policy write backup -; /configure`
	for name, c := range map[string]struct {
		container       corev1.Container
		defect, warning string
	}{
		"an agent's image": {container: corev1.Container{Name: "main", Image: "example.com/vault-raft-snapshot-agent:1"}, warning: found},
		"any name":         {container: corev1.Container{Name: "main", Command: loop("vault operator raft snapshot save /s")}, warning: found},
		"only the name":    {container: corev1.Container{Name: "vault-backup", Command: loop("vault status")}, defect: idles},
		"a policy":         {container: corev1.Container{Name: "main", Command: loop(policy)}, defect: none},
	} {
		t.Run(name, func(t *testing.T) {
			deployment := &appsv1.Deployment{Namespace: "prod", Name: c.container.Name}
			deployment.Spec.Template.Spec.Containers = []corev1.Container{c.container}
			search := vault.Agents(t.Context(), fake.NewClientset(deployment))
			assesstest.Want(t, search.Evaluate(target.FileBackup{}, now), c.defect, c.warning)

			withSidecar := vault
			withSidecar.Pods = []corev1.Pod{{Spec: deployment.Spec.Template.Spec}}
			search = withSidecar.Agents(t.Context(), fake.NewClientset())
			assesstest.Want(t, search.Evaluate(target.FileBackup{}, now), c.defect, c.warning)
		})
	}
}

func TestAFailedDrillIsADefect(t *testing.T) {
	job := func(name string, result batchv1.JobConditionType, age time.Duration, env ...corev1.EnvVar) runtime.Object {
		j := &batchv1.Job{
			Namespace: vault.Namespace, Name: name, OwnerReferences: []metav1.OwnerReference{{Kind: "CronJob", Name: drillCronJob}},
			Status: batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: result, Status: corev1.ConditionTrue, LastTransitionTime: ago(age)}}},
		}
		j.Spec.Template.Spec.Containers = []corev1.Container{{Name: "drill", Env: env}}
		return j
	}
	for name, c := range map[string]struct {
		jobs   []runtime.Object
		defect string
	}{
		"not run yet":       {},
		"failed":            {[]runtime.Object{job("bad", batchv1.JobFailed, time.Hour)}, "kubectl --context CONTEXT logs -n " + vault.Namespace + " job/bad"},
		"recovered":         {jobs: []runtime.Object{job("bad", batchv1.JobFailed, day), job("good", batchv1.JobComplete, time.Hour)}},
		"a chosen snapshot": {jobs: []runtime.Object{job("verify", batchv1.JobFailed, time.Hour, corev1.EnvVar{Name: "FROM", Value: "a"})}},
	} {
		t.Run(name, func(t *testing.T) {
			client := fake.NewClientset(append(c.jobs, cronJob(t, vault.Namespace, drillCronJob, save, ""))...)
			assesstest.Want(t, vault.Drill(t.Context(), client), c.defect, "")
		})
	}
}
