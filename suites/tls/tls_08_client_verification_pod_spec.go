package tls

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"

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

// environment holds the known environment variables of a container.
type environment struct {
	values map[string]string
	// hidden lists the reasons why some variables are unknown.
	hidden []string
}

// skipVariables disable certificate verification, and addressVariables set Vault's address.
var (
	skipVariables    = []string{"VAULT_SKIP_VERIFY", "BAO_SKIP_VERIFY"}
	addressVariables = []string{"VAULT_ADDR", "BAO_ADDR"}
)

// environmentOf reads the variables of a container. From a Secret, it keeps only the Vault connection settings, which
// are not sensitive.
func environmentOf(ctx context.Context, t *target.Target, c corev1.Container) (environment, error) {
	c.Env = slices.DeleteFunc(slices.Clone(c.Env), func(v corev1.EnvVar) bool {
		return v.ValueFrom != nil && v.ValueFrom.ConfigMapKeyRef == nil && !isConnectionVariable(v.Name)
	})
	e, pod := environment{values: map[string]string{}}, podspec.Pod{Namespace: t.Namespace}
	for _, kind := range []podspec.Kind{podspec.ConfigMap, podspec.Secret} {
		err := pod.Read(ctx, t.Client, kind, podspec.VariableReferences(c, t.Namespace))
		if err != nil && !apierrors.IsForbidden(err) {
			return e, fmt.Errorf("the variables of container %s: %w", c.Name, err)
		}
	}
	for _, v := range pod.Variables(c) {
		delete(e.values, v.Name)
		if v.Err != nil {
			e.hidden = append(e.hidden, fmt.Sprintf("no permission to read %s %s", v.Source.Kind, v.Source.Name))
		} else if v.ValueFrom == nil && (v.Source.Kind != podspec.Secret || isConnectionVariable(v.Name)) {
			e.values[v.Name] = v.Value
		}
	}
	return e, nil
}

// isConnectionVariable reports whether a variable configures the connection to Vault.
func isConnectionVariable(name string) bool {
	return slices.Contains(skipVariables, name) || slices.Contains(addressVariables, name)
}

// skips returns the assignment that disables verification, or "" if there is none.
func (e environment) skips() string {
	for _, name := range skipVariables {
		if isTrue(e.values[name]) {
			return name + "=" + e.values[name]
		}
	}
	return ""
}

// usesPlainHTTP reports whether Vault's address is set to an http:// URL.
func (e environment) usesPlainHTTP() bool {
	return slices.ContainsFunc(addressVariables, func(name string) bool { return strings.HasPrefix(e.values[name], "http://") })
}

// with returns a copy of the environment with the given variables overridden.
func (e environment) with(set map[string]string) environment {
	return environment{values: labels.Merge(e.values, set), hidden: e.hidden}
}
