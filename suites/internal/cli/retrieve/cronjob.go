package retrieve

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// The prefixes of the CronJobs' names.
const (
	// CronJob is also the name of the one in deploy/nightly. `vaultproof setup` formerly gave it to a cluster's first Vault.
	CronJob      = "vaultproof-nightly"
	AuditCronJob = "vaultproof-audit"
	DrillCronJob = "vaultproof-drill"
)

// NameFor returns the name of a new CronJob for the Vault in a namespace.
func NameFor(prefix, namespace string) string {
	name := prefix + "-" + namespace
	if len(name) > 52 { // the limit for a CronJob
		return fmt.Sprintf("%.43s%.4x", name, sha256.Sum256([]byte(namespace)))
	}
	return name
}

// List returns the nightly CronJobs of all Vaults.
func List(ctx context.Context, client kubernetes.Interface) ([]batchv1.CronJob, error) {
	all, err := client.BatchV1().CronJobs(target.SystemNamespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all.Items, func(c batchv1.CronJob) bool {
		return !strings.HasPrefix(c.Name, CronJob) && !strings.HasPrefix(c.Name, AuditCronJob) &&
			!strings.HasPrefix(c.Name, DrillCronJob)
	}), nil
}

// Find returns the CronJob with a prefix for the Vault in a namespace, or nil.
func Find(all []batchv1.CronJob, prefix, namespace string) (found *batchv1.CronJob) {
	for _, c := range all {
		if c.Name == NameFor(prefix, namespace) {
			return &c
		}
		if c.Name == prefix && lastFlag(&c, "namespace") == namespace {
			found = &c
		}
	}
	return found
}

// cronJobs returns those of the Vault in the source's namespace. Without one, that is the Vault of the CronJob whose name
// has no namespace, or else the only Vault.
func (s Source) cronJobs(ctx context.Context) ([]batchv1.CronJob, error) {
	all, err := List(ctx, s.Client)
	if err != nil {
		return nil, err
	}
	byVault, namespace := map[string][]batchv1.CronJob{}, s.Namespace
	for _, c := range all {
		vault := lastFlag(&c, "namespace")
		byVault[vault] = append(byVault[vault], c)
		if c.Name == CronJob && s.Namespace == "" {
			namespace = vault
		}
	}
	switch {
	case byVault[namespace] != nil:
		return byVault[namespace], nil
	case namespace != "" || len(all) == 0:
		return nil, errors.New("no nightly job was found")
	case len(byVault) > 1:
		return nil, errors.New("several Vaults have a nightly job")
	}
	return all, nil
}

// lastFlag returns the runner's last value of a flag, with its variables expanded.
func lastFlag(cronJob *batchv1.CronJob, name string) (last string) {
	runner := kube.Container(cronJob.Spec.JobTemplate.Spec.Template.Spec, runnerName)
	for _, arg := range runner.Args {
		value, found := strings.CutPrefix(strings.TrimLeft(arg, "-"), name+"=")
		if found {
			last = value
		}
	}
	for _, variable := range runner.Env {
		last = strings.ReplaceAll(last, "$("+variable.Name+")", variable.Value)
	}
	return last
}
