package stack

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// checkKeyLocation rejects another project or prefix for the keys of an initialized Vault, because its pods would stay
// sealed after their next restart. An omitted prefix is such a change too.
func checkKeyLocation(ctx context.Context, client kubernetes.Interface, opts Options) ([]error, error) {
	live, err := client.CoreV1().ConfigMaps(opts.Namespace).Get(ctx, custodyMap, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) { // the permission check reports Forbidden
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the location of the keys in ConfigMap %s/%s: %w", opts.Namespace, custodyMap, err)
	}
	project, prefix := live.Data["project"], live.Data["prefix"]
	if opts.disposable() || project == opts.Custody.Project && prefix == opts.Custody.Prefix {
		return nil, nil
	}
	initialized := metav1.ListOptions{LabelSelector: podSelector + "," + labelInitialized + "=true"}
	pods, err := client.CoreV1().Pods(opts.Namespace).List(ctx, initialized)
	if err != nil || len(pods.Items) == 0 {
		return nil, err
	}
	return []error{fmt.Errorf("the Vault in namespace %s has its keys in project %s with the prefix %s, so it would stay "+
		"sealed with other ones: set `custody.project: %[2]s` and `custody.prefix: %[3]s`. If you have copied the keys, "+
		"first set their new location in ConfigMap %s", opts.Namespace, project, prefix, custodyMap)}, nil
}
