//go:build e2e

package degraded

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

const statusPort = 8210

// mountedFile is a file that the kubelet writes. path is where a container sees it.
type mountedFile struct{ volume, name, path string }

// TestSidecarSurvivesMountedFiles changes the kubelet's copies on the nodes, because the API server accepts no TLS Secret
// without its keys, and has no object for a token.
func TestSidecarSurvivesMountedFiles(t *testing.T) {
	l := startLoad(t)
	pods, err := l.vault.Pods(t.Context())
	harness.Must(t, err)
	active, files := l.active(), l.mountedFiles(pods[0])
	l.Expect(len(files)).To(BeNumerically(">=", 11), "%v", files)
	for _, file := range files {
		for _, how := range []struct{ name, command string }{
			{"removed", `rm -f "$file"`}, {"emptied", `true >"$file"`}, {"damaged", `echo "not { valid" >"$file"`},
		} {
			t.Run(file.volume+"-"+file.name+"-"+how.name, func(t *testing.T) {
				l := l.in(t)
				harness.Cleanup(t, func(ctx context.Context) error {
					return onNodes(ctx, pods, file, stopRepeating+`cp -p /run/original "$file"; rm /run/original`)
				})
				// The kubelet repairs the file about once a minute. A faster loop on every node would starve Vault of CPU time.
				damage := repeat(how.command, 500*time.Millisecond)
				harness.Must(t, onNodes(t.Context(), pods, file, `cp -p "$file" /run/original; `+damage))
				warning := file.path
				if file.name == "extra.hcl" && how.name == "emptied" {
					warning = "" // that file is valid
				}
				l.surviveReexec(active, warning)
			})
		}
	}
	t.Run("half-updated-secret", func(t *testing.T) {
		l := l.in(t)
		l.replaceOnlyTheCertificate(pods)
		l.surviveReexec(active, "private key does not match")
	})
	for _, pod := range pods {
		l.Eventually(l.fileWarning, "2m", "1s").WithArguments(pod.Name).Should(BeEmpty())
	}
	after, err := l.vault.Pods(t.Context())
	harness.Must(t, err)
	l.Expect(containerIDs(after)).To(ConsistOf(containerIDs(pods)), "no container may restart")
	result, err := l.load.Stop(t.Context())
	harness.Must(t, err)
	l.Expect(result.Operations.OK).To(Equal(result.Operations.Total), result.String())
}

func (l loaded) in(t *testing.T) loaded {
	l.t, l.WithT = t, NewWithT(t)
	return l
}

func containerIDs(pods []corev1.Pod) (ids []string) {
	for _, pod := range pods {
		for _, c := range pod.Status.ContainerStatuses {
			ids = append(ids, c.ContainerID)
		}
	}
	return ids
}

// volumeDir is a shell word for the current files of a volume on the node.
func volumeDir(pod corev1.Pod, volume string) string {
	return fmt.Sprintf("$(echo /var/lib/kubelet/pods/%s/volumes/*/%s)/..data", pod.UID, volume)
}

func (l loaded) mountedFiles(pod corev1.Pod) (files []mountedFile) {
	mounts := slices.Concat(pod.Spec.Containers[0].VolumeMounts, pod.Spec.Containers[1].VolumeMounts)
	for _, v := range pod.Spec.Volumes {
		if v.Secret == nil && v.ConfigMap == nil && v.Projected == nil {
			continue
		}
		mount := mounts[slices.IndexFunc(mounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name })]
		names, err := onNode(l.t.Context(), pod, "ls "+volumeDir(pod, v.Name)+"/")
		harness.Must(l.t, err)
		for name := range strings.FieldsSeq(names) {
			files = append(files, mountedFile{v.Name, name, path.Join(mount.MountPath, name)})
		}
	}
	return files
}

// onNodes runs a script for all pods at once, with the file's path in $file.
func onNodes(ctx context.Context, pods []corev1.Pod, file mountedFile, script string) error {
	var nodes errgroup.Group
	for _, pod := range pods {
		nodes.Go(func() error {
			_, err := onNode(ctx, pod, fmt.Sprintf("export file=\"%s/%s\"\n%s", volumeDir(pod, file.volume), file.name, script))
			return err
		})
	}
	return nodes.Wait()
}

func (l loaded) fileWarning(pod string) (string, error) {
	body, err := sidecar.Get(l.t.Context(), l.vault, pod, statusPort, "/status")
	if err != nil {
		return "", err
	}
	var s status.Status
	err = json.Unmarshal(body, &s)
	return s.Warnings[status.MountedFile], err
}

// surviveReexec requires the warning before and after a key check and the re-exec that follows it.
func (l loaded) surviveReexec(active, warning string) {
	l.t.Helper()
	warns := func() {
		l.Eventually(l.fileWarning, "2m", "300ms").WithArguments(active).Should(ContainSubstring(warning))
	}
	warns()
	keys, err := sidecar.CheckKeys(l.t.Context(), l.vault)
	harness.Must(l.t, err)
	l.Expect(keys.Result).To(Equal(sidecar.KeysVerified), keys.Why)
	l.Eventually(l.countInLog, "1m", "500ms").WithArguments(active, "bootstrap sidecar started", time.Now()).ShouldNot(BeZero())
	warns()
	// The kubelet would remove an unready pod from the Service only after ten seconds.
	pods, err := l.vault.Pods(l.t.Context())
	harness.Must(l.t, err)
	for _, pod := range pods {
		l.Eventually(sidecar.Get, "5s", "300ms").WithArguments(l.t.Context(), l.vault, pod.Name, statusPort, "/readyz").
			Should(ContainSubstring(`"ready":true`))
	}
	l.Expect(l.endpoints()).To(ConsistOf(active))
}

// replaceOnlyTheCertificate changes the Secret until the test ends.
func (l loaded) replaceOnlyTheCertificate(pods []corev1.Pod) {
	const name = "vault-server-tls"
	core, namespace := l.vault.Client.CoreV1(), l.vault.Namespace
	write := func(ctx context.Context, certificate []byte, annotation any) error {
		patch, _ := json.Marshal(map[string]any{"data": map[string][]byte{corev1.TLSCertKey: certificate}}) // cannot fail
		_, err := core.Secrets(namespace).Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{})
		// A changed annotation makes the kubelet refresh the volumes at once.
		annotations := map[string]any{"vaultproof.test/refresh": annotation}
		patch, _ = json.Marshal(map[string]any{"metadata": map[string]any{"annotations": annotations}})
		for i := 0; i < len(pods) && err == nil; i++ {
			_, err = core.Pods(namespace).Patch(ctx, pods[i].Name, types.MergePatchType, patch, metav1.PatchOptions{})
		}
		return err
	}
	original, err := core.Secrets(namespace).Get(l.t.Context(), name, metav1.GetOptions{})
	harness.Must(l.t, err)
	ca, err := issuer.NewCA("test", time.Hour)
	harness.Must(l.t, err)
	pair, err := ca.Server("vault", []string{"localhost"}, time.Hour)
	harness.Must(l.t, err)
	harness.Cleanup(l.t, func(ctx context.Context) error { return write(ctx, original.Data[corev1.TLSCertKey], nil) })
	harness.Must(l.t, write(l.t.Context(), pair.Cert, "now"))
}
