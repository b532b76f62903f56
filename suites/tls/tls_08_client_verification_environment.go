package tls

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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

// Objects from which containers take variables.
const (
	ofConfigMap = "ConfigMap"
	ofSecret    = "Secret"
)

// environmentOf reads the variables of a container, those from ConfigMaps and Secrets included.
func environmentOf(ctx context.Context, t *target.Target, c corev1.Container) (environment, error) {
	e := environment{values: map[string]string{}}
	for _, from := range c.EnvFrom {
		kind, object := ofConfigMap, ""
		switch {
		case from.ConfigMapRef != nil:
			object = from.ConfigMapRef.Name
		case from.SecretRef != nil:
			kind, object = ofSecret, from.SecretRef.Name
		}
		data, err := e.read(ctx, t, kind, object)
		if err != nil {
			return e, fmt.Errorf("reading the variables of container %s: %w", c.Name, err)
		}
		for key, value := range data {
			e.set(kind, from.Prefix+key, value)
		}
	}
	for _, v := range c.Env {
		delete(e.values, v.Name)
		kind, object, key := "", "", ""
		switch from := v.ValueFrom; {
		case from == nil:
			e.values[v.Name] = v.Value
			continue
		case from.ConfigMapKeyRef != nil:
			kind, object, key = ofConfigMap, from.ConfigMapKeyRef.Name, from.ConfigMapKeyRef.Key
		case from.SecretKeyRef != nil && isConnectionVariable(v.Name):
			kind, object, key = ofSecret, from.SecretKeyRef.Name, from.SecretKeyRef.Key
		}
		data, err := e.read(ctx, t, kind, object)
		if err != nil {
			return e, fmt.Errorf("reading variable %s of container %s: %w", v.Name, c.Name, err)
		}
		if value, there := data[key]; there {
			e.set(kind, v.Name, value)
		}
	}
	return e, nil
}

// read returns the data of a ConfigMap or Secret. A missing object must be optional, or the pod would not be running.
func (e *environment) read(ctx context.Context, t *target.Target, kind, name string) (data map[string]string, err error) {
	if name == "" {
		return nil, nil
	}
	if kind == ofSecret {
		var secret *corev1.Secret
		if secret, err = t.Client.CoreV1().Secrets(t.Namespace).Get(ctx, name, metav1.GetOptions{}); err == nil {
			data = map[string]string{}
			for key, value := range secret.Data {
				data[key] = string(value)
			}
		}
	} else {
		var settings *corev1.ConfigMap
		if settings, err = t.Client.CoreV1().ConfigMaps(t.Namespace).Get(ctx, name, metav1.GetOptions{}); err == nil {
			data = settings.Data
		}
	}
	switch {
	case apierrors.IsForbidden(err):
		e.hidden = append(e.hidden, fmt.Sprintf("no permission to read %s %s", kind, name))
		return nil, nil
	case apierrors.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("%s %s/%s: %w", kind, t.Namespace, name, err)
	}
	return data, nil
}

// set records a variable. From a Secret, it keeps only the Vault connection settings, which are not sensitive.
func (e *environment) set(kind, name, value string) {
	if kind == ofConfigMap || isConnectionVariable(name) {
		e.values[name] = value
	}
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
	all := map[string]string{}
	maps.Copy(all, e.values)
	maps.Copy(all, set)
	return environment{values: all, hidden: e.hidden}
}
