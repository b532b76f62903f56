package stack

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// checkKeyLocation rejects another project or prefix for the keys of a Vault that has data, because its pods would stay
// sealed after their next restart. An omitted prefix is such a change too. On kind, vaultproof chooses both.
func checkKeyLocation(ctx context.Context, client kubernetes.Interface, opts Options) ([]error, error) {
	changes := func(settings map[string]string) bool {
		return opts.Overlay != DefaultOverlay && opts.changeOf(settings).MovesKeys
	}
	settings, err := settingsOfData(ctx, client, opts.Namespace, changes)
	if settings == nil {
		return nil, err
	}
	return []error{fmt.Errorf("the Vault in namespace %s has its keys in project %s with the prefix %s, so it would stay "+
		"sealed with other ones: set `custody.project: %[2]s` and `custody.prefix: %[3]s`. If you have copied the keys, "+
		"first set their new location in ConfigMap %s", opts.Namespace, settings["project"], settings["prefix"], custodyMap)}, nil
}

// settingsOfData returns the deployed settings if a deployment changes them, and Vault may have data. Otherwise it
// returns nil.
func settingsOfData(ctx context.Context, client kubernetes.Interface, namespace string,
	changes func(settings map[string]string) bool) (map[string]string, error) {
	settings, err := deployedSettings(ctx, client, namespace)
	if settings == nil || !changes(settings) {
		return nil, ignoreForbidden(err)
	}
	claims, err := client.CoreV1().PersistentVolumeClaims(namespace).List(ctx, ours)
	if err != nil && !apierrors.IsForbidden(err) {
		return nil, fmt.Errorf("checking whether this Vault has data: %w", err)
	}
	if err == nil && len(claims.Items) == 0 {
		return nil, nil
	}
	return settings, nil
}

// deployedSettings returns the data of ConfigMap vault-custody, or nil if it does not exist.
func deployedSettings(ctx context.Context, client kubernetes.Interface, namespace string) (map[string]string, error) {
	live, err := client.CoreV1().ConfigMaps(namespace).Get(ctx, custodyMap, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading ConfigMap %s/%s: %w", namespace, custodyMap, err)
	}
	return live.Data, nil
}
