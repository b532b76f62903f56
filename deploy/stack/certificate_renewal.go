package stack

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// completeRenewal suspends the renewal job if cert-manager renews the certificate. It also gives the job's pods the
// nodes and the pull secrets of Vault's patched pods, unless a patch sets their own. A job that cannot start would
// otherwise go unnoticed for a year.
func completeRenewal(objects kube.Objects, managed bool) error {
	if managed {
		if err := objects.Set("CronJob", renewalName, true, "spec", "suspend"); err != nil {
			return err
		}
	}
	set, job := objects.Find("StatefulSet", statefulSetName).Object, objects.Find("CronJob", renewalName).Object
	for _, field := range [][]string{{"nodeSelector"}, {"tolerations"}, {"affinity", "nodeAffinity"}, {"imagePullSecrets"}} {
		inSet := slices.Concat([]string{"spec", "template", "spec"}, field)
		inJob := slices.Concat([]string{"spec", "jobTemplate"}, inSet)
		value, _, _ := unstructured.NestedFieldNoCopy(set, inSet...)
		own, _, _ := unstructured.NestedFieldNoCopy(job, inJob...)
		if value == nil || own != nil {
			continue
		}
		if err := unstructured.SetNestedField(job, value, inJob...); err != nil {
			return err
		}
	}
	return nil
}
