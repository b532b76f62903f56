package isolation

import (
	"context"
	"errors"
	"io"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/exec"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	leakplaces "github.com/vaultproof/vaultproof/pkg/target/places"
)

// filesKind is the kind of a keyHolder for the files in a pod.
const filesKind = "the file system of pod"

// searchFiles searches the volumes of Vault's pods if the run may execute commands there, which no profile requires.
func (s *keySearch) searchFiles(ctx context.Context, t *target.Target) {
	pods, err := executablePods(ctx, t)
	if err != nil && !errors.Is(err, target.ErrNotRunning) {
		s.failed = append(s.failed, err)
	}
	if len(pods) == 0 {
		s.omitted = "Vault's volumes, without pods/exec"
	}
	for _, pod := range pods {
		holder := &keyHolder{kind: filesKind, namespace: pod.Namespace, name: pod.Name}
		err := leakplaces.VolumeFiles(ctx, t, pod.Name, func(name string, file io.Reader) error {
			content, err := io.ReadAll(io.LimitReader(file, 1<<20))
			holder.hits = append(holder.hits, s.finder.FindInFile(name, content)...)
			return err
		})
		s.holders = append(s.holders, holder)
		switch {
		case err == nil:
		case target.Denied(err), errors.As(err, new(exec.CodeExitError)), !kube.ContainersRunning(&pod),
			strings.Contains(err.Error(), `exec: "/bin/sh"`): // the container runtime's error for an image without a shell
			s.omitted = "Vault's volumes: " + bounded.Sentence(err)
		default:
			s.failed = append(s.failed, err)
		}
	}
}

// executablePods returns Vault's pods, or none if the run may not execute commands in them.
func executablePods(ctx context.Context, t *target.Target) ([]corev1.Pod, error) {
	if t.ReadsOnly() || t.Config == nil {
		return nil, nil
	}
	missing, err := t.Missing(ctx, []target.Permission{execPermission(t)})
	if err != nil || len(missing) > 0 {
		return nil, err
	}
	return t.Pods(ctx)
}
