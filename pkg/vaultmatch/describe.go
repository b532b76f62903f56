package vaultmatch

import (
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// describePods describes each pod's reported state and when its readiness last changed.
func describePods(states []target.PodState) string {
	words := make([]string, 0, len(states))
	for _, s := range states {
		words = append(words, s.Pod.Name+" "+describeState(s)+readiness(&s.Pod))
	}
	return strings.Join(words, "; ")
}

// describeState describes the state that a pod reports.
func describeState(s target.PodState) string {
	switch {
	case s.Err != nil:
		return fmt.Sprintf("does not respond (%v)", s.Err)
	case !s.Initialized:
		return "is not initialized"
	case s.Sealed:
		return "is sealed"
	case s.IsSelf:
		return "is active"
	default:
		return "is a standby"
	}
}

// readiness describes since when a pod has been Ready or not Ready, if that is known.
func readiness(pod *corev1.Pod) string {
	if pod.DeletionTimestamp != nil {
		return ", being deleted"
	}
	for _, c := range pod.Status.Conditions {
		if c.Type != corev1.PodReady || c.LastTransitionTime.IsZero() {
			continue
		}
		word := "not Ready"
		if c.Status == corev1.ConditionTrue {
			word = "Ready"
		}
		return fmt.Sprintf(", %s since %s", word, c.LastTransitionTime.UTC().Format(time.RFC3339))
	}
	return ""
}
