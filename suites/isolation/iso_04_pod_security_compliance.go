package isolation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// refusedNext warns against enforcing the restricted level before the Vault pods comply with it, because they would be
// rejected at their next restart. It returns nil if the level is already enforced, because the API server has then
// evaluated the template.
func refusedNext(template corev1.PodSpec, enforced error) error {
	lacks := unrestricted(template)
	if enforced == nil || len(lacks) == 0 {
		return nil
	}
	return errors.New("do not set the label yet: the Vault pods would be rejected at their next restart, because they need " + strings.Join(lacks, "; ") +
		" (server.statefulSet.securityContext in HashiCorp's chart)")
}

// unrestricted lists the settings that a pod lacks for the restricted Pod Security Standard.
func unrestricted(spec corev1.PodSpec) []string {
	pod := corev1.PodSecurityContext{}
	if spec.SecurityContext != nil {
		pod = *spec.SecurityContext
	}
	var lacks []string
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		own := corev1.SecurityContext{}
		if c.SecurityContext != nil {
			own = *c.SecurityContext
		}
		var missing []string
		if escalates := own.AllowPrivilegeEscalation; escalates == nil || *escalates {
			missing = append(missing, "allowPrivilegeEscalation: false")
		}
		if own.Capabilities == nil || !slices.Contains(own.Capabilities.Drop, "ALL") {
			missing = append(missing, "capabilities: {drop: [ALL]}")
		}
		if own.Capabilities != nil {
			for _, added := range own.Capabilities.Add {
				if added != "NET_BIND_SERVICE" {
					missing = append(missing, "no added capability "+string(added))
				}
			}
		}
		if nonRoot := cmp.Or(own.RunAsNonRoot, pod.RunAsNonRoot); nonRoot == nil || !*nonRoot {
			missing = append(missing, "runAsNonRoot: true")
		}
		if profile := cmp.Or(own.SeccompProfile, pod.SeccompProfile); profile == nil || profile.Type == corev1.SeccompProfileTypeUnconfined {
			missing = append(missing, "seccompProfile: {type: RuntimeDefault}")
		}
		if err := target.Startable(c.Image); err != nil {
			missing = append(missing, err.Error())
		}
		if len(missing) > 0 {
			lacks = append(lacks, fmt.Sprintf("%s in container %s", strings.Join(missing, ", "), c.Name))
		}
	}
	return lacks
}

// hostAccess lists what even the baseline standard forbids.
func hostAccess(spec corev1.PodSpec) (lacks []string) {
	for _, field := range []struct {
		name string
		set  bool
	}{{"hostNetwork", spec.HostNetwork}, {"hostPID", spec.HostPID}, {"hostIPC", spec.HostIPC}} {
		if field.set {
			lacks = append(lacks, field.name+": false")
		}
	}
	for _, v := range spec.Volumes {
		if v.HostPath != nil {
			lacks = append(lacks, "no hostPath in volume "+v.Name)
		}
	}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		if c.SecurityContext != nil && c.SecurityContext.Privileged != nil && *c.SecurityContext.Privileged {
			lacks = append(lacks, "privileged: false in container "+c.Name)
		}
	}
	return lacks
}
