package fault

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// ClusterID returns a unique ID for the cluster: the UID of the kube-system namespace, which exists for
// the life of the cluster.
func ClusterID(ctx context.Context, client kubernetes.Interface) (string, error) {
	// List instead of Get, because recovery needs the list permission anyway.
	list, err := client.CoreV1().Namespaces().List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + metav1.NamespaceSystem})
	if err != nil {
		return "", fmt.Errorf("finding namespace %s, which identifies the cluster: %w", metav1.NamespaceSystem, err)
	}
	for _, n := range list.Items {
		if n.Name == metav1.NamespaceSystem {
			return string(n.UID), nil
		}
	}
	return "", fmt.Errorf("cannot identify the cluster: it has no namespace %s", metav1.NamespaceSystem)
}

// inOtherCluster reports whether the entry belongs to a cluster other than the one with this ID. Entries in older journals
// have no cluster ID and count as local.
func (e Entry) inOtherCluster(cluster string) bool { return e.Cluster != "" && e.Cluster != cluster }

// OpenElsewhere reports whether the journal at path has open entries for a cluster other than the one with
// this ID. A missing journal has none.
func OpenElsewhere(path, cluster string) (bool, error) {
	entries, err := OpenIn(path)
	if slices.ContainsFunc(entries, func(e Entry) bool { return e.inOtherCluster(cluster) }) {
		return true, nil
	}
	return false, err
}

// OpenIn returns the open entries of the journal at path, for all clusters. A missing journal has none.
func OpenIn(path string) ([]Entry, error) {
	entries, _, err := openFile(path)
	return entries, err
}

// openFile is [Open] for the journal at path, which may be missing.
func openFile(path string) (open []Entry, broken []string, err error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("opening a journal: %w", err)
	}
	defer file.Close()
	return Open(file)
}
