package ops

import (
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// unsealerLacks returns the first unsealer pod that requires missing objects, and those objects. It ignores
// terminated pods, whose spec may be obsolete.
func unsealerLacks(pods []corev1.Pod, vault labels.Selector, lookup nextstart.Lookup) (name string, lost []string, err error) {
	for _, p := range pods {
		if kube.PodEnded(&p) || vault.Matches(labels.Set(p.Labels)) || p.Labels[target.RunLabel] != "" || !unseals(p) {
			continue
		}
		lost, failed := nextstart.Missing(nextstart.Required(p.Spec, p.Namespace), lookup)
		if err = errors.Join(err, failed); len(lost) > 0 {
			return p.Name, lost, err
		}
	}
	return "", nil, err
}

// unseals reports whether a pod may be an unsealer, also by the names of its objects and variables.
func unseals(p corev1.Pod) bool {
	names := []string{p.Name}
	for _, o := range nextstart.Required(p.Spec, p.Namespace) {
		names = append(names, o.Name)
	}
	return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool {
		for _, e := range c.Env {
			names = append(names, e.Name)
		}
		return podspec.MayHoldKeys(c, names...)
	})
}
