package isolation

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// The pods of HashiCorp's chart do not comply, so none of them would restart if only the label were set.
func TestWarnsIfTheLabelWouldRejectVault(t *testing.T) {
	yes, no := true, false
	chart := corev1.PodSpec{
		SecurityContext: &corev1.PodSecurityContext{RunAsNonRoot: &yes},
		Containers:      []corev1.Container{{Name: "vault", SecurityContext: &corev1.SecurityContext{AllowPrivilegeEscalation: &no}}},
	}
	unset := errors.New("the label is not set")
	expectError(t, "the chart's", refusedNext(corev1.PodTemplateSpec{Spec: chart}, unset), "do not set the label yet", "capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault} in container vault")
	expectError(t, "enforced already", refusedNext(corev1.PodTemplateSpec{Spec: chart}, nil))
	fits := *chart.DeepCopy()
	fits.SecurityContext.SeccompProfile = &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}
	fits.Containers[0].SecurityContext.Capabilities = &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}
	expectError(t, "restricted", refusedNext(corev1.PodTemplateSpec{Spec: fits}, unset))
	fits.InitContainers = []corev1.Container{{Name: "copy"}}
	expectError(t, "an init container", refusedNext(corev1.PodTemplateSpec{Spec: fits}, unset), "allowPrivilegeEscalation: false, capabilities: {drop: [ALL]} in container copy")
}
