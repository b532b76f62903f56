package tls

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// environmentsOf returns the environment of each container in a pod, by name.
func environmentsOf(ctx context.Context, t *target.Target, spec corev1.PodSpec) (map[string]environment, error) {
	all := map[string]environment{}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		var err error
		if all[c.Name], err = environmentOf(ctx, t, c); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// skipsNoVerification verifies that no container's command, hook or environment disables verification. Probes are
// exempt, because they send nothing sensitive. caveats lists ambiguous flags and unreadable variables.
func skipsNoVerification(spec corev1.PodSpec, environments map[string]environment) (caveats []string, err error) {
	var errs []error
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		env := environments[c.Name]
		if set := env.skips(); set != "" {
			errs = append(errs, skippedVerification.Of(c.Name).Errorf("", "container %s sets %s; remove it and set VAULT_CACERT so that Vault's certificate is verified", c.Name, set))
			continue // that applies to all of its commands
		}
		for _, why := range env.hidden {
			caveats = append(caveats, fmt.Sprintf("cannot determine whether container %s sets %s: %s", c.Name, skipVariables[0], why))
		}
		if len(c.Command) == 0 {
			c.Command = []string{"entrypoint"} // placeholder for the image's entrypoint
		}
		for _, where := range []podspec.Trigger{podspec.Main, podspec.PostStart, podspec.PreStop} {
			s := readScript(where.Command(c), env)
			if s == nil {
				continue
			}
			for _, run := range s.calls() {
				result := strings.Join(run.words, " ")
				if run.trust() == skips {
					errs = append(errs, skippedVerification.Of(c.Name+"/"+where.Short()).With(run.words[0]).Errorf("",
						"the %s of container %s runs %.200q, which accepts any certificate; make it verify Vault's certificate", where, c.Name, result))
					continue
				}
				if slices.ContainsFunc(run.words, maybeFlag.MatchString) {
					caveats = append(caveats, fmt.Sprintf("the %s of container %s runs %.200q, which may skip verification of Vault's certificate", where, c.Name, result))
				}
			}
		}
	}
	return caveats, errors.Join(errs...)
}

// caveatsError combines caveats into an error, or returns nil if there are none.
func caveatsError(caveats []string) error {
	if len(caveats) == 0 {
		return nil
	}
	return errors.New(strings.Join(caveats, "; "))
}

// readiness is the readiness probe of Vault's container, if it is a command.
type readiness struct {
	command string
	trust   trust
}

func readinessOf(spec corev1.PodSpec, container string, environments map[string]environment) readiness {
	probe := kube.Container(spec, container).ReadinessProbe
	if probe == nil || probe.Exec == nil {
		return readiness{}
	}
	own := readiness{command: strings.Join(probe.Exec.Command, " ")}
	if s := readScript(probe.Exec.Command, environments[container]); s != nil {
		own.trust = s.trust()
	}
	return own
}

// evaluateDefinition evaluates the probe from its definition, for a pod in which it alone decides readiness. An exec
// probe needs Vault's image, so it cannot run against an impostor, and the kubelet's built-in probes never verify.
func (own readiness) evaluateDefinition(r *conformance.Case) error {
	if own.command == "" {
		return unverifiedProbe.Errorf("", "no readiness probe verifies Vault's certificate (the kubelet's built-in probes never do); %s", readinessFix)
	}
	if own.trust == skips {
		return unverifiedProbe.Errorf("", "the Vault container's readiness probe runs %q, which accepts any certificate; %s", own.command, readinessFix)
	}
	return r.Inconclusive("the Vault container's readiness probe runs %q: cannot determine from the command whether it verifies Vault's certificate, and it cannot be run in a test pod", own.command)
}

// othersProbed reports whether any other container has a readiness probe.
func othersProbed(spec corev1.PodSpec, container string) bool {
	return slices.ContainsFunc(slices.Concat(spec.InitContainers, spec.Containers), func(c corev1.Container) bool {
		return c.Name != container && c.ReadinessProbe != nil
	})
}
