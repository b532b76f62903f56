package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// operatorsUnsealer is the container of bank-vaults that unseals Vault from within its pod.
const operatorsUnsealer = "bank-vaults"

// ErrNoUnsealer means that nothing is known to unseal a restarted pod, so it stays sealed until an operator unseals
// it.
var ErrNoUnsealer = errors.New("nothing is known to unseal its pods after a restart")

// Unsealing is what is known about how restarted pods are unsealed. The zero value means that no pod responded.
type Unsealing int

const (
	// UnsealDeclared means auto-unseal, a well-known sidecar, or the unsealer that the target file names.
	UnsealDeclared Unsealing = iota + 1
	// UnsealInferred means that an object in the cluster looks like an unsealer. Only a restart confirms it.
	UnsealInferred
	// UnsealManual means that there is no unsealer: an operator has to enter the unseal keys.
	UnsealManual
	// UnsealUnverified means that none was found, but that some objects could not be read.
	UnsealUnverified
)

// RelyOn makes Unsealer return this unsealer. It is for a caller that confirms an inferred unsealer with a restart, or
// that unseals pods itself. Call it before the Target is shared between goroutines.
func (t *Target) RelyOn(unsealer string) { t.relied = unsealer }

// Unsealer returns what unseals a restarted pod: a container in the pod, auto-unseal with a KMS, an HSM or another
// Vault, or the unsealer in the target file. It returns [ErrNoUnsealer] if there is none. An inferred unsealer (see
// [Traits]) only counts after [Target.RelyOn].
func (t *Target) Unsealer(ctx context.Context) (string, error) {
	if known := cmp.Or(t.relied, t.SidecarContainer, t.unsealer); known != "" {
		return known, nil
	}
	template, err := t.Template(ctx)
	if err != nil {
		return "", err
	}
	if known := t.unsealerIn(template.Spec); known != "" {
		return known, nil
	}
	pods, err := t.Pods(ctx)
	if err != nil {
		return "", err
	}
	if len(pods) == 0 {
		return "", fmt.Errorf("%s in namespace %s has no pods to query for their seal", t.Workload(), t.Namespace)
	}
	seal, err := t.SealStatus(ctx, pods[0].Name)
	if err != nil {
		return "", err
	}
	return autoUnsealer(seal, t.otherContainers(template.Spec))
}

// unsealerIn returns the unsealer from the target file, or the unsealer container of a common chart, or "".
func (t *Target) unsealerIn(spec corev1.PodSpec) string {
	if known := cmp.Or(t.SidecarContainer, t.unsealer); known != "" {
		return known
	}
	if slices.ContainsFunc(spec.Containers, func(c corev1.Container) bool { return c.Name == operatorsUnsealer }) {
		return operatorsUnsealer
	}
	return ""
}

// otherContainers returns the names of the containers other than Vault and mesh proxies. One of them may be an unsealer.
func (t *Target) otherContainers(spec corev1.PodSpec) []string {
	var names []string
	for _, c := range spec.Containers {
		if c.Name != t.Container && meshes[c.Name] == "" {
			names = append(names, c.Name)
		}
	}
	return names
}

// autoUnsealer returns the seal's description if Vault uses auto-unseal, in which case its keys are recovery keys.
// Otherwise it returns ErrNoUnsealer, with a message that lists the other containers of the pod.
func autoUnsealer(seal *api.SealStatusResponse, others []string) (string, error) {
	if seal.RecoverySeal {
		return "seal " + seal.Type, nil
	}
	known := "none of their containers is a known unsealer"
	if len(others) > 0 {
		known += " (there are " + strings.Join(others, ", ") + ")"
	}
	return "", fmt.Errorf("%w: their seal is %s, and %s: if something does unseal them, set unsealer in a target file",
		ErrNoUnsealer, seal.Type, known)
}

// fenceIn returns the container that corrects the labels of other pods, or "" if there is none. The sidecar can be
// configured not to.
func (t *Target) fenceIn(spec corev1.PodSpec) string {
	for _, c := range containersOf(spec) {
		if c.Name != sidecarName {
			continue
		}
		explicit := podspec.LiteralVariable(c, "FENCE")
		for _, argument := range slices.Concat(c.Command, c.Args) {
			if value, ok := strings.CutPrefix(strings.TrimLeft(argument, "-"), "fence="); ok {
				explicit = value
			}
		}
		if on, err := strconv.ParseBool(explicit); err != nil || on {
			return c.Name
		}
	}
	return ""
}
