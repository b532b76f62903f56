package retrieve

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// CronJob is the name of the CronJob in deploy/nightly. `vaultproof setup` formerly gave it to a cluster's first Vault.
const CronJob = "vaultproof-nightly"

// NameFor returns the name of a new CronJob for the Vault in a namespace.
func NameFor(namespace string) string {
	name := CronJob + "-" + namespace
	if len(name) > 52 { // the limit for a CronJob
		return fmt.Sprintf("%.43s%.4x", name, sha256.Sum256([]byte(namespace)))
	}
	return name
}

// Find returns the CronJob of the Vault in a namespace, or a NotFound error. Without a namespace, it returns the one
// named CronJob, or else the only one.
func Find(ctx context.Context, client kubernetes.Interface, namespace string) (*batchv1.CronJob, error) {
	get := func(name string) (*batchv1.CronJob, error) {
		found, err := client.BatchV1().CronJobs(target.SystemNamespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}
		return found, nil
	}
	plain, plainErr := get(CronJob)
	if plainErr != nil && !apierrors.IsNotFound(plainErr) || plain != nil && namespace == "" {
		return plain, plainErr
	}
	if namespace != "" {
		own, err := get(NameFor(namespace))
		if apierrors.IsNotFound(err) && plain != nil && lastFlag(plain, "namespace") == namespace {
			return plain, nil
		}
		return own, err
	}
	all, err := List(ctx, client)
	switch {
	case err != nil:
		return nil, err
	case len(all) == 0:
		return nil, plainErr
	case len(all) > 1:
		return nil, errors.New("several Vaults have a nightly run")
	}
	return &all[0], nil
}

// List returns the nightly CronJobs of all Vaults.
func List(ctx context.Context, client kubernetes.Interface) ([]batchv1.CronJob, error) {
	all, err := client.BatchV1().CronJobs(target.SystemNamespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all.Items, func(c batchv1.CronJob) bool { return !strings.HasPrefix(c.Name, CronJob) }), nil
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
