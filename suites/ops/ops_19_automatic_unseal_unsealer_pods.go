package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
)

// checkUnsealerObjects verifies that unsealer pods have the objects that they need at their next start. A running
// unsealer does not notice that the Secret with its keys was deleted.
func checkUnsealerObjects(ctx context.Context, r *conformance.Case, look nextstart.Lookup) error {
	list, err := r.Target.Client.CoreV1().Pods(r.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return r.ObservationError(fmt.Errorf("listing the pods of namespace %s: %w", r.Target.Namespace, err))
	}
	unsealer, lost, err := unsealerLacks(list.Items, r.Target.Selector, look)
	r.Unchecked("the objects that the unsealer requires", err)
	if len(lost) > 0 {
		return fmt.Errorf("%s %s missing and required by pod %s, which unseals Vault: that pod may keep working with what it has already loaded, but after it restarts, any Vault pod that restarts stays sealed; restore the missing data now",
			strings.Join(lost, ", "), verb(len(lost)), unsealer)
	}
	return nil
}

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
