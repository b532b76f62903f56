package tls

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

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
