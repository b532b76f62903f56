package upgrade

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// restricted finds a container that can have no capabilities.
func restricted(f *facts) []Hit {
	c := f.vault()
	switch {
	case hasIPCLock(c):
		return nil
	case f.restricted:
		return []Hit{{"namespace", "enforces the restricted Pod Security Standard", causeOf("restricted-namespace")}}
	case slices.Contains(capabilities(c).Drop, "ALL"):
		return []Hit{{"container " + c.Name, "drops all capabilities", causeOf("drops-all", c.Name)}}
	}
	return nil
}

// missingIPCLock finds a container in which the kernel refuses to execute a binary with that file capability.
func missingIPCLock(f *facts) []Hit {
	c := f.vault()
	if hasIPCLock(c) || f.runsSetcap() && f.maySetcap() { // the entrypoint then removes the file capability
		return nil
	}
	if hits := restricted(f); len(hits) > 0 {
		return hits
	}
	return []Hit{{"container " + c.Name, "does not add the IPC_LOCK capability", causeOf("no-ipc-lock", c.Name)}}
}

// entrypointSetcap finds a container whose entrypoint exits because setcap fails.
func entrypointSetcap(f *facts) []Hit {
	if c := f.vault(); f.runsSetcap() && !f.maySetcap() {
		return []Hit{{"container " + c.Name, "runs the entrypoint of the image without SKIP_SETCAP, and not as root with the SETFCAP capability", causeOf("setcap", c.Name)}}
	}
	return nil
}

func usesEntrypoint(c corev1.Container) bool {
	return len(c.Command) == 0 || strings.Contains(strings.Join(slices.Concat(c.Command, c.Args), " "), "docker-entrypoint.sh")
}

// runsSetcap reports whether the entrypoint calls setcap. Any value of SKIP_SETCAP prevents that, even "false".
func (f *facts) runsSetcap() bool {
	return usesEntrypoint(f.vault()) && !slices.ContainsFunc(f.env(), func(e podspec.Variable) bool {
		return e.Name == "SKIP_SETCAP" && (e.Value != "" || e.ValueFrom != nil || e.Err != nil)
	})
}

// maySetcap reports whether Vault's container may change file capabilities. Container runtimes grant SETFCAP by default.
func (f *facts) maySetcap() bool { return f.runsAsRoot() && keepsSETFCAP(f.vault()) }

// forbidsSetcap reports whether the template alone proves that the entrypoint's setcap fails, whatever user the image
// has. SKIP_SETCAP may be in an envFrom source that could not be read.
func (f *facts) forbidsSetcap() bool {
	c, user := f.vault(), podspec.RunAsUser(f.pod, f.vault())
	return f.runsSetcap() && f.envFromError() == nil && (user != nil && *user != 0 || !keepsSETFCAP(c))
}

func keepsSETFCAP(c corev1.Container) bool {
	return grants(c, "SETFCAP") || !includes(capabilities(c).Drop, "SETFCAP")
}

// runsAsRoot reports whether the pod spec selects root. The images that these searches are for default to another user.
func (f *facts) runsAsRoot() bool {
	user := podspec.RunAsUser(f.pod, f.vault())
	return user != nil && *user == 0
}

func hasIPCLock(c corev1.Container) bool { return grants(c, "IPC_LOCK") }

// grants reports whether the security context explicitly gives the container a capability.
func grants(c corev1.Container, capability string) bool {
	privileged := c.SecurityContext != nil && c.SecurityContext.Privileged != nil && *c.SecurityContext.Privileged
	return privileged || includes(capabilities(c).Add, capability)
}

func includes(list []corev1.Capability, capability string) bool {
	return slices.ContainsFunc(list, func(c corev1.Capability) bool {
		return strings.EqualFold(string(c), "ALL") || strings.EqualFold(string(c), capability)
	})
}

func capabilities(c corev1.Container) corev1.Capabilities {
	if c.SecurityContext == nil || c.SecurityContext.Capabilities == nil {
		return corev1.Capabilities{}
	}
	return *c.SecurityContext.Capabilities
}
