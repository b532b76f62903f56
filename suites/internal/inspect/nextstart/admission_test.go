package nextstart

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func dryRunReturns(err error) func(*deployment) {
	return func(d *deployment) { d.cluster.dryRun = func(corev1.Pod) error { return err } }
}

func forbid(message string) func(*deployment) {
	return dryRunReturns(apierrors.NewForbidden(corev1.Resource("pods"), "vault-0", errors.New(message)))
}

// withMemory runs the pods with 1Gi each, and sets the template's limit and the API server's response.
func withMemory(next, used, hard string) func(*deployment) {
	return func(d *deployment) {
		d.Spec.Containers[0].Resources.Limits = parseResources("memory=1Gi")
		d.start()
		d.Spec.Containers[0].Resources.Limits = parseResources("memory=" + next)
		forbid("exceeded quota: team, requested: limits.memory=" + next + ", used: limits.memory=" + used + ", limited: limits.memory=" + hard)(d)
	}
}

func TestCheckAdmission(t *testing.T) {
	cases{
		"admitted":        {func(*deployment) {}, nil},
		"the pod exists":  {dryRunReturns(apierrors.NewAlreadyExists(corev1.Resource("pods"), "vault-0")), nil},
		"Pod Security":    {forbid(`violates PodSecurity "restricted:latest"`), []string{"fail StatefulSet vault/vault: the API server would reject a new pod"}},
		"a webhook fails": {dryRunReturns(apierrors.NewInternalError(errors.New(`failed calling webhook "policy"`))), []string{"fail failed calling webhook"}},
		"no account":      {forbid(`error looking up service account vault/vault: serviceaccount "vault" not found`), []string{"fail (service account)"}},
		"no permission":   {forbid(`User "audit" cannot create resource "pods" in API group ""`), []string{"gap lacks permission"}},
		"a read-only run": {dryRunReturns(target.ErrReadOnly), []string{"gap read-only"}},
		"no dry run":      {dryRunReturns(apierrors.NewBadRequest(`admission webhook "old" does not support dry run`)), []string{"gap does not support dry run"}},
		"a timeout":       {dryRunReturns(context.DeadlineExceeded), []string{"gap cannot send a dry run"}},

		"a full quota of pods":     {forbid("exceeded quota: team, requested: pods=1, used: pods=3, limited: pods=3"), nil},
		"an exceeded quota":        {forbid("exceeded quota: team, requested: pods=1, used: pods=3, limited: pods=2"), []string{"fail ResourceQuota vault/team: limits pods to 2, but replacing the pods needs 3"}},
		"a full quota of memory":   {withMemory("1Gi", "3Gi", "3Gi"), nil},
		"room for one larger pod":  {withMemory("2Gi", "3Gi", "4Gi"), []string{"fail limits limits.memory to 4Gi, but replacing the pods needs 6Gi"}},
		"smaller pods fit a quota": {withMemory("512Mi", "3Gi", "2560Mi"), nil},
		"a second quota": {func(d *deployment) {
			withMemory("1Gi", "3Gi", "3Gi")(d)
			d.cluster.quotas = func() ([]corev1.ResourceQuota, error) {
				return []corev1.ResourceQuota{{Name: "second", Status: corev1.ResourceQuotaStatus{
					Used: parseResources("requests.memory=3Gi,services=9"), Hard: parseResources("requests.memory=2Gi,services=1"),
				}}}, nil
			}
		}, []string{"fail ResourceQuota vault/second: limits requests.memory"}},
	}.run(t, func(d *deployment) Report { return d.CheckAdmission(d.cluster, d.live) })
}
