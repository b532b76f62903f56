package places

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// files searches the files in a directory. Symbolic links are not followed.
func files(dir string) Source {
	return Source{Name: "files in " + dir, Each: func(ctx context.Context, visit Visit) error {
		var errs []error
		err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				errs = append(errs, err)
				return nil
			}
			if !entry.Type().IsRegular() {
				return nil
			}
			file, err := os.Open(path)
			if err != nil {
				errs = append(errs, err)
				return nil
			}
			defer file.Close()
			return visit(path, file)
		})
		return errors.Join(append(errs, err)...)
	}}
}

// Disks gives access to the disks of nodes.
type Disks interface {
	// Archive streams a tar archive of the given files and directories of a node. It omits paths that do not exist or
	// are not on disk, such as /proc. For a container runtime's snapshot directory, it only needs to include what
	// containers wrote. Closing the stream early aborts it.
	Archive(ctx context.Context, node string, paths ...string) (io.ReadCloser, error)
}

// DefaultPaths are where a node stores data that passed through it: etcd's database and write-ahead log, current and
// rotated container logs and API server audit logs, pod volumes, container writable layers, core dumps, and files left
// by an administrator who logged in, such as a shell history.
var DefaultPaths = []string{
	"/var/lib/etcd", "/var/log", "/var/lib/kubelet/pods",
	"/var/local-path-provisioner", "/opt/local-path-provisioner", "/var/lib/systemd/coredump",
	"/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots", "/root", "/home",
}

// DisksPlace is the report's name for the disks of the nodes.
const DisksPlace = "disks of the nodes"

// nodePrefix is the name prefix of files on a node's disk.
const nodePrefix = "node "

// disks searches the disks of all nodes.
func disks(client kubernetes.Interface, access Disks) Source {
	return Source{Name: DisksPlace, Each: func(ctx context.Context, visit Visit) error {
		if access == nil {
			return errors.New("no access to the nodes: etcd files, rotated logs and volumes were not searched")
		}
		nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return fmt.Errorf("listing the nodes of the cluster: %w", err)
		}
		var errs []error
		for _, node := range nodes.Items {
			archive, err := access.Archive(ctx, node.Name, DefaultPaths...)
			if err == nil {
				err = cmp.Or(eachEntry(archive, nodePrefix+node.Name+": ", visit), archive.Close())
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("the disk of node %s: %w", node.Name, err))
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
		return errors.Join(errs...)
	}}
}

// eachEntry visits the files of a tar archive.
func eachEntry(archive io.Reader, prefix string, visit Visit) error {
	reader := tar.NewReader(archive)
	for {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading the archive: %w", err)
		}
		// Sparse files have their own type.
		if header.Typeflag != tar.TypeReg && header.Typeflag != tar.TypeGNUSparse {
			continue
		}
		if err := visit(prefix+filepath.Join("/", header.Name), reader); err != nil {
			return err
		}
	}
}
