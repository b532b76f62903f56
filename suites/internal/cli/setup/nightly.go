package setup

import (
	"cmp"
	"context"
	"regexp"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy/nightly"
	"github.com/vaultproof/vaultproof/pkg/kube/kustomize"
	"github.com/vaultproof/vaultproof/suites/internal/cli/retrieve"
)

const (
	unsetRegistry = "set-your-registry.invalid" // the placeholder in deploy/nightly
	unsetBackup   = "set-your-backup.invalid"
)

var cronJobPrefixes = map[Job]string{
	Nightly: retrieve.CronJob, NightlyAudit: retrieve.AuditCronJob, NightlyDrill: retrieve.DrillCronJob,
}

var (
	// ownNames matches the names of the objects that each CronJob needs for itself. All share the webhook's Secret.
	ownNames         = regexp.MustCompile(`(?m)(^  name|claimName|configMap(?:Ref)?:\s+name): vaultproof(?:-nightly|(-\w+))$`)
	avoidedNamespace = regexp.MustCompile(`(namespaces:\s+- )vault`) // in the anti-affinity of the CronJob's pods
)

// Scheduled reports whether the job has a CronJob.
func (j Job) Scheduled() bool { return cronJobPrefixes[j] != "" }

// Inspect completes the options of a scheduled job from the cluster.
func (j Job) Inspect(ctx context.Context, client kubernetes.Interface, opts *Options) (err error) {
	opts.CronJobs, err = retrieve.List(ctx, client)
	if err != nil {
		return err
	}
	opts.Installed = retrieve.Find(opts.CronJobs, cronJobPrefixes[j], opts.Namespace)
	keyStore, err := client.CoreV1().ConfigMaps(opts.Namespace).Get(ctx, "vault-custody", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	opts.Stack, opts.OtherKeyStore = true, keyStore.Data["endpoint"] != ""
	return nil
}

// cronJobManifests returns the overlay own-vault, adapted to the job and with the user's values.
func (j Job) cronJobManifests(opts Options) (string, error) {
	objects, err := kustomize.Build(nightly.FS, "overlays/own-vault", nil)
	if err != nil {
		return "", err
	}
	name := retrieve.NameFor(cronJobPrefixes[j], opts.Namespace)
	if opts.Installed != nil {
		name = opts.Installed.Name
	}
	schedule, suspend := j.schedule(opts)
	timing := "schedule: " + strconv.Quote(schedule)
	if suspend {
		timing += "\n  suspend: true"
	}
	if err := j.adapt(objects.Find("CronJob", retrieve.CronJob), opts); err != nil {
		return "", err
	}
	registry := strings.TrimSuffix(opts.Registry, "/")
	values := []string{
		unsetRegistry + "\n", strconv.Quote(registry) + "\n", unsetRegistry, registry,
		unsetBackup, strconv.Quote(strings.ReplaceAll(opts.Backup, "$", "$$")), // the kubelet expands $(NAME)
		`CLUSTER_NAME: ""`, "CLUSTER_NAME: " + strconv.Quote(opts.ClusterName),
		"-namespace=vault", "-namespace=" + opts.Namespace, "-trials=5", "-trials=" + strconv.Itoa(cmp.Or(opts.Trials, 5)),
		"schedule: " + schedules[Nightly][0], timing,
	}
	comment, rename := "", "${1}: "+name+"${2}"
	if j == Nightly {
		comment = "# The CronJob injects faults every night, so all clients of the Vault see outages.\n"
		rename = "${0}" + strings.TrimPrefix(name, retrieve.CronJob)
	}
	overlay, err := objects.YAML()
	text := avoidedNamespace.ReplaceAllString(string(overlay), "${1}"+strconv.Quote(opts.Namespace))
	return comment + strings.NewReplacer(values...).Replace(ownNames.ReplaceAllString(text, rename)), err
}
