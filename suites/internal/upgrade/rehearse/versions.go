package rehearse

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// images returns the running image and the target image. The template may already have the target, after an
// interrupted upgrade or because `helm upgrade` replaces no pods with HashiCorp's chart.
func images(template, running corev1.PodSpec, container string, opts Options) (present, next string, err error) {
	present = kube.Container(running, container).Image
	if opts.To == "" {
		return present, "", nil
	}
	next, err = upgrade.ImageFor(kube.Container(template, container).Image, opts.To)
	return present, kube.InRegistry(opts.Registry, next), err
}

// requireSameVersion rejects a rollback to a version other than the current one. The image tag may have moved since
// Vault's pods started.
func requireSameVersion(present string, t *Trial) error {
	if t.Version == present {
		return nil
	}
	return &refusal{"image " + t.Image, fmt.Sprintf("the image now contains Vault %s, but the pods run %s, so a rollback would change their version. First pin the pods to an image tag that stays at %s", t.Version, present, present)}
}
