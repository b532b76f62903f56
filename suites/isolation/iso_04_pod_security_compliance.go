package isolation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/pod-security-admission/policy"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// refusedNext warns against enforcing the restricted level before the Vault pods comply with it, because they would be
// rejected at their next restart. It returns nil if the level is already enforced, because the API server has then
// evaluated the template.
func refusedNext(template corev1.PodTemplateSpec, enforced error) error {
	var needs, details []string
	for _, v := range violations(template) {
		needs = append(needs, v.String())
		for _, c := range v.causes {
			details = append(details, strings.TrimSpace(c.ID+" "+c.Detail))
		}
	}
	if enforced == nil || len(needs) == 0 {
		return nil
	}
	return unrestrictedAdmitted.WithEach(details...).Errorf("", "do not set the label yet: the Vault pods would be rejected at their next restart, "+
		"because they need %s (server.statefulSet.securityContext in HashiCorp's chart)", strings.Join(needs, "; "))
}

// violation lists what one part of a pod needs for the restricted Pod Security Standard.
type violation struct {
	where      string // set for a container
	needs      []string
	causes     conformance.Causes
	hostAccess bool
}

func (v violation) String() string { return strings.Join(v.needs, ", ") + v.where }

// failedControls returns the controls that a pod fails in the latest version of the standard.
func failedControls(annotations map[string]string, spec corev1.PodSpec) map[policy.CheckID]*policy.CheckResult {
	failed := map[policy.CheckID]*policy.CheckResult{}
	for _, check := range policy.DefaultChecks() {
		if result := check.Versions[len(check.Versions)-1].CheckPod(&metav1.ObjectMeta{Annotations: annotations}, &spec); !result.Allowed {
			failed[check.ID] = &result
		}
	}
	return failed
}

// violations evaluates each part of a pod separately, because Kubernetes names the offending parts only in prose.
func violations(template corev1.PodTemplateSpec) (all []violation) {
	spec := template.Spec
	add := func(control policy.CheckID, part corev1.PodSpec, cause conformance.Cause, need string) {
		if failedControls(nil, part)[control] != nil {
			all = append(all, violation{needs: []string{need}, causes: conformance.Causes{cause}, hostAccess: strings.HasPrefix(cause.ID, hostAccessed.ID)})
		}
	}
	add("hostNamespaces", corev1.PodSpec{HostNetwork: spec.HostNetwork}, hostAccessed.Of("hostNetwork"), "hostNetwork: false")
	add("hostNamespaces", corev1.PodSpec{HostPID: spec.HostPID}, hostAccessed.Of("hostPID"), "hostPID: false")
	add("hostNamespaces", corev1.PodSpec{HostIPC: spec.HostIPC}, hostAccessed.Of("hostIPC"), "hostIPC: false")
	for _, v := range spec.Volumes {
		if part := (corev1.PodSpec{Volumes: []corev1.Volume{v}}); v.HostPath != nil {
			add("hostPathVolumes", part, hostAccessed.Of("hostPath/"+v.Name).With(v.HostPath.Path), "no hostPath in volume "+v.Name)
		} else if v.VolumeSource != (corev1.VolumeSource{}) { // the default is emptyDir
			add("restrictedVolumes", part, forbiddenVolume.Of(v.Name), "a PVC or another permitted type for volume "+v.Name)
		}
	}
	for _, s := range cmp.Or(spec.SecurityContext, &corev1.PodSecurityContext{}).Sysctls {
		add("sysctls", corev1.PodSpec{SecurityContext: &corev1.PodSecurityContext{Sysctls: []corev1.Sysctl{s}}}, forbiddenSysctl.Of(s.Name), "no sysctl "+s.Name)
	}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		add("privileged", corev1.PodSpec{Containers: []corev1.Container{c}}, hostAccessed.Of("privileged/"+c.Name), "privileged: false in container "+c.Name)
		if v := containerViolation(template, c); len(v.needs) > 0 {
			all = append(all, v)
		}
	}
	return all
}

// commonControls have the settings that satisfy them. Release 56bb42a reported them as one cause for each container.
var commonControls = map[policy.CheckID]string{
	"allowPrivilegeEscalation":  "allowPrivilegeEscalation: false",
	"capabilities_restricted":   "capabilities: {drop: [ALL]}",
	"runAsNonRoot":              "runAsNonRoot: true",
	"seccompProfile_baseline":   "no Unconfined seccomp profile",
	"seccompProfile_restricted": "seccompProfile: {type: RuntimeDefault}",
}

// containerViolation evaluates a container with the settings that it inherits from its pod.
func containerViolation(template corev1.PodTemplateSpec, c corev1.Container) violation {
	v, cause := violation{where: " in container " + c.Name}, podNotRestricted.Of(c.Name)
	add := func(need string, causes ...conformance.Cause) {
		v.needs, v.causes = append(v.needs, need), append(v.causes, causes...)
	}
	var added []corev1.Capability
	c = *c.DeepCopy()
	if c.SecurityContext != nil && c.SecurityContext.Capabilities != nil {
		added, c.SecurityContext.Capabilities.Add = c.SecurityContext.Capabilities.Add, nil
	}
	common := cause
	common.Legacy, common.Formerly = true, cause.ID
	for _, capability := range added {
		common.Formerly += "+" + string(capability)
	}
	pod, appArmor := template.Spec, corev1.DeprecatedAppArmorBetaContainerAnnotationKeyPrefix+c.Name
	part := corev1.PodSpec{SecurityContext: pod.SecurityContext, HostUsers: pod.HostUsers, OS: pod.OS, Containers: []corev1.Container{c}}
	failed := failedControls(map[string]string{appArmor: template.Annotations[appArmor]}, part)
	for _, control := range slices.Sorted(maps.Keys(failed)) {
		switch {
		case control == "privileged", control == "sysctls", control == "procMount": // see violations and procMount_restricted
		case commonControls[control] != "":
			add(commonControls[control], common.Of(string(control)))
		case control == "runAsUser":
			add("a runAsUser other than 0", cause.Of(string(control)))
		default:
			need := fmt.Sprintf("a fix for %s (%s)", failed[control].ForbiddenReason, failed[control].ForbiddenDetail)
			add(need, cause.Of(string(control)).WithEach(controlDetails(control, part)...)...)
		}
	}
	for _, capability := range added {
		c.SecurityContext.Capabilities = &corev1.Capabilities{Add: []corev1.Capability{capability}, Drop: []corev1.Capability{"ALL"}}
		if failedControls(nil, corev1.PodSpec{Containers: []corev1.Container{c}})["capabilities_restricted"] != nil {
			add("no added capability "+string(capability), common.Of("capability/"+string(capability)))
		}
	}
	// With the capability, the image starts. The capability is then the violation, whatever the version is.
	canLock := slices.Contains(added, "IPC_LOCK") || slices.Contains(added, "ALL") || failed["privileged"] != nil
	if err := target.Startable(c.Image); err != nil && !canLock {
		add("a newer image ("+err.Error()+")", common.Of("image"))
	}
	return v
}

// controlDetails returns the values of a pod with one container, for a control that it can fail in several ways.
func controlDetails(control policy.CheckID, pod corev1.PodSpec) (details []string) {
	switch control {
	case "hostPorts":
		for _, p := range pod.Containers[0].Ports {
			if p.HostPort != 0 {
				details = append(details, fmt.Sprint(p.HostPort))
			}
		}
	case "seLinuxOptions":
		o := cmp.Or(contextOf(pod).SELinuxOptions, cmp.Or(pod.SecurityContext, &corev1.PodSecurityContext{}).SELinuxOptions)
		details = []string{o.User + ":" + o.Role + ":" + o.Type}
	}
	return details
}
