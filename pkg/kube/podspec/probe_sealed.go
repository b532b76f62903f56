package podspec

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// ErrUnclearProbe means that a probe's result for a sealed Vault cannot be determined.
var ErrUnclearProbe = errors.New("cannot determine whether the readiness probe passes while Vault is sealed")

// ReadyWhileSealed returns why a pod counts as ready while Vault is sealed, or "" if it does not. container names the Vault
// container, and unsealer an optional container whose probe reflects Vault's state. A pod is ready only if all its
// containers are, so one correct probe is enough. If no probe is correct and one is unclear, it returns ErrUnclearProbe.
func ReadyWhileSealed(spec corev1.PodSpec, container, unsealer string) (why string, err error) {
	why = "the pod has no container " + container
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		switch {
		case c.Name == container || queriesVault(c.ReadinessProbe):
			reason, unclear := passesWhileSealed(c.ReadinessProbe)
			switch {
			case unclear != nil:
				err = fmt.Errorf("%w: container %s uses the probe %q; change it to request %s or to run vault status", unclear, c.Name, probeText(c.ReadinessProbe), healthPath)
			case reason == "":
				return "", nil
			case c.Name == container:
				why = reason
			}
		case c.ReadinessProbe != nil && c.Name == unsealer:
			return "", nil
		}
	}
	if err != nil {
		return "", err
	}
	return why, nil
}

// queriesVault reports whether a probe queries Vault's status.
func queriesVault(p *corev1.Probe) bool {
	return slices.ContainsFunc([]string{"vault status", "bao status", healthPath}, func(s string) bool { return strings.Contains(probeText(p), s) })
}

const healthPath = "/v1/sys/health"

// healthQuery matches the sys/health requests in a probe, with their query parameters.
var healthQuery = regexp.MustCompile(regexp.QuoteMeta(healthPath) + `\?[^\s'"]+`)

// sealIndependentPaths succeed whether or not Vault is sealed.
var sealIndependentPaths = []string{"/", "/ui", "/v1/sys/init", "/v1/sys/seal-status"}

// passesWhileSealed returns why a probe passes while Vault is sealed or uninitialized, or "" if it does not.
func passesWhileSealed(p *corev1.Probe) (why string, err error) {
	switch {
	case p == nil:
		return "the Vault container has no readiness probe", nil
	case p.TCPSocket != nil:
		return "the readiness probe only opens a TCP connection", nil
	case p.HTTPGet != nil:
		if why, known := succeedsWhileSealed(p.HTTPGet.Path); known {
			return why, nil
		}
	case p.Exec != nil:
		succeeds, fails := sealedVault.outcomes(p.Exec.Command)
		if !succeeds {
			return "", nil
		}
		if !fails {
			return fmt.Sprintf("the readiness probe succeeds even when Vault is sealed: %q", probeText(p)), nil
		}
		for _, requested := range healthQuery.FindAllString(probeText(p), -1) {
			if why, _ := succeedsWhileSealed(requested); why != "" {
				return why, nil
			}
		}
	}
	return "", ErrUnclearProbe
}

// succeedsWhileSealed returns why a request for a path succeeds while Vault is sealed or uninitialized, or "" if it
// does not. known is false for an unrecognized path.
func succeedsWhileSealed(at string) (why string, known bool) {
	folder, query, _ := strings.Cut("/"+strings.TrimLeft(at, "/"), "?")
	switch {
	case slices.Contains(sealIndependentPaths, folder) || strings.HasPrefix(folder, "/ui/"):
		return fmt.Sprintf("the readiness probe requests %s, which also succeeds when Vault is sealed", folder), true
	case folder == "/v1/sys/leader":
		return "", true
	case folder != healthPath:
		return "", false
	}
	requested, err := url.ParseQuery(query)
	if err != nil {
		return "", true // as in Vault
	}
	for _, name := range []string{"sealedcode", "uninitcode"} {
		// The kubelet and curl treat these codes as success.
		if code, err := strconv.Atoi(requested.Get(name)); err == nil && code >= 200 && code < 400 {
			return fmt.Sprintf("the readiness probe requests sys/health with %s=%d", name, code), true
		}
	}
	return "", true
}

// probeText returns a probe's HTTP path or command.
func probeText(p *corev1.Probe) string {
	switch {
	case p == nil:
		return ""
	case p.HTTPGet != nil:
		return p.HTTPGet.Path
	case p.Exec != nil:
		return strings.Join(p.Exec.Command, " ")
	}
	return ""
}
