package podspec

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// StandbyReadiness is what the readiness probes of a pod report while its Vault is an unsealed standby.
type StandbyReadiness uint8

// The results, in the order of their precedence: a pod is Ready only if all its containers are.
const (
	StandbyReady StandbyReadiness = iota
	// StandbyUnclear means that only a running pod can show the result, as with a script in the image.
	StandbyUnclear
	// StandbyNotReady means that only the active pod is Ready.
	StandbyNotReady
)

// ReadinessOfStandby evaluates the probes of the Vault container, and those of other containers that query Vault.
func ReadinessOfStandby(spec corev1.PodSpec, container string) StandbyReadiness {
	result := StandbyReady
	for _, c := range vaultProbes(spec, container) {
		result = max(result, standbyReadiness(c))
	}
	return result
}

// ActiveProbe returns the readiness probe that distinguishes the active pod from standbys, or else one that may. It
// returns nil if standbys are Ready.
func ActiveProbe(spec corev1.PodSpec, container string) *corev1.Probe {
	result := ReadinessOfStandby(spec, container)
	for _, c := range vaultProbes(spec, container) {
		if result != StandbyReady && standbyReadiness(c) == result {
			return c.ReadinessProbe
		}
	}
	return nil
}

// ProbeDelays returns how long a probe may take to report a success, and to report a failure.
func ProbeDelays(p *corev1.Probe) (success, failure time.Duration) {
	period := time.Duration(cmp.Or(p.PeriodSeconds, 10)) * time.Second
	return period * time.Duration(cmp.Or(p.SuccessThreshold, 1)), period * time.Duration(cmp.Or(p.FailureThreshold, 3))
}

// aboutVault matches the probe of a sidecar that may depend on the role of its Vault.
var aboutVault = regexp.MustCompile(`\b(vault|bao) status|/v1/sys/|/app-health/(vault|openbao)/|leader|active`)

func vaultProbes(spec corev1.PodSpec, container string) []corev1.Container {
	return slices.DeleteFunc(slices.Concat(spec.InitContainers, spec.Containers), func(c corev1.Container) bool {
		return c.ReadinessProbe == nil || c.Name != container && !aboutVault.MatchString(probeText(c.ReadinessProbe))
	})
}

func standbyReadiness(c corev1.Container) StandbyReadiness {
	// In Vault Enterprise, the license decides which of the two sets of parameters applies to a standby.
	text := probeText(c.ReadinessProbe)
	enterprise := strings.Contains(c.Image, "enterprise") || strings.Contains(c.Image, "-ent")
	if enterprise && standbyParameter.MatchString(text) != performanceParameter.MatchString(text) {
		return StandbyUnclear
	}
	standbyPasses, standbyFails := standbyVault.probe(c.ReadinessProbe)
	activePasses, _ := activeVault.probe(c.ReadinessProbe)
	switch {
	case !standbyFails:
		return StandbyReady
	case !standbyPasses && activePasses:
		return StandbyNotReady
	}
	return StandbyUnclear
}

var (
	standbyParameter     = regexp.MustCompile(`[?&]standby(ok|code)`)
	performanceParameter = regexp.MustCompile(`[?&](perfstandbyok|performancestandbycode)`)
)

// probe reports whether a probe may succeed, and whether it may fail, while Vault is in this state.
func (state vaultState) probe(p *corev1.Probe) (succeeds, fails bool) {
	switch {
	case p.HTTPGet != nil:
		succeeds, known := state.responds(p.HTTPGet.Path)
		return succeeds || !known, !succeeds || !known
	case p.Exec != nil:
		return state.outcomes(p.Exec.Command)
	}
	return true, false
}

// ErrWaitsForStandby means that a StatefulSet creates a pod only after a standby is Ready, which it never is.
var ErrWaitsForStandby = errors.New("add standbyok=true to the readiness probe, or recreate the StatefulSet with podManagementPolicy Parallel")

// CheckOrderedStart returns [ErrWaitsForStandby] if a StatefulSet might not create a missing pod. Two pods without
// volumes are safe, because with external storage the first becomes active while the second is missing.
func CheckOrderedStart(set *appsv1.StatefulSet, container string) error {
	replicas := *cmp.Or(set.Spec.Replicas, new(int32(1)))
	waits := replicas > 2 || replicas == 2 && len(set.Spec.VolumeClaimTemplates) > 0
	if !waits || set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement ||
		ReadinessOfStandby(set.Spec.Template.Spec, container) != StandbyNotReady {
		return nil
	}
	return fmt.Errorf("StatefulSet %s might never create a missing pod, because it waits until the previous ones are Ready "+
		"(podManagementPolicy OrderedReady), and only the active pod passes the readiness probe: %w", set.Name, ErrWaitsForStandby)
}
