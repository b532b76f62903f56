package ops

import (
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
)

// unsealerLacks returns the first unsealer pod that requires missing objects, and those objects. It ignores
// terminated pods, whose spec may be obsolete.
func unsealerLacks(pods []corev1.Pod, vault labels.Selector, look nextstart.Lookup) (name string, lost []string, err error) {
	for _, p := range pods {
		ended := p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		if ended || vault.Matches(labels.Set(p.Labels)) || p.Labels[target.RunLabel] != "" || !unseals(p) {
			continue
		}
		lost, failed := nextstart.Missing(nextstart.Required(p.Spec, p.Namespace), look)
		if err = errors.Join(err, failed); len(lost) > 0 {
			return p.Name, lost, err
		}
	}
	return "", nil, err
}

// unseals reports whether a pod appears to be an unsealer, based on its names, images, commands and references.
func unseals(p corev1.Pod) bool {
	words := []string{p.Name}
	for _, c := range p.Spec.Containers {
		words = slices.Concat(words, []string{c.Name, c.Image}, c.Command, c.Args)
		for _, e := range c.Env {
			words = append(words, e.Name)
		}
	}
	for _, o := range nextstart.Required(p.Spec, p.Namespace) {
		words = append(words, o.Name)
	}
	return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(strings.ToLower(w), "unseal") })
}
