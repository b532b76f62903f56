package vaultcopy

import (
	"context"
	"fmt"
	"slices"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

func TestARestoreMustNotCauseDiskPressure(t *testing.T) {
	pod := corev1.Pod{Spec: corev1.PodSpec{
		NodeName: "a", Volumes: []corev1.Volume{testpod.EmptyDir("data")},
		Containers: []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/vault/data"}}}},
	}}
	df := func(freeGiB int) string {
		return fmt.Sprintf("Filesystem 1024-blocks Used Available Capacity Mounted on\n/dev/sda1 %d %d %d %d%% /vault/data\n",
			100<<20, (100-freeGiB)<<20, freeGiB<<20, 100-freeGiB)
	}
	for name, c := range map[string]struct {
		df   string
		pods int
		fits bool
	}{
		"enough space":               {df(25), 1, true},
		"three pods on one node":     {df(25), 3, false},
		"near the imagefs threshold": {df(18), 1, false},
		"near the nodefs threshold":  {df(13), 1, false},
		"lower thresholds":           {df(8), 1, true},
		"almost full":                {df(5), 1, false},
		"unknown":                    {"", 1, false},
	} {
		g := NewWithT(t)
		run := func(_ context.Context, _ *corev1.Pod, args ...string) (string, error) {
			g.Expect(args).To(ContainElement("/vault/data"))
			return c.df, nil
		}
		err := nodeDisk.check(t.Context(), slices.Repeat([]corev1.Pod{pod}, c.pods), 1<<30, run)
		if c.fits {
			g.Expect(err).NotTo(HaveOccurred(), name)
		} else {
			g.Expect(err).To(MatchError(ErrCluster), name)
		}
	}
}

func TestTheVolumesOfACopyAreLimited(t *testing.T) {
	g := NewWithT(t)
	spec := corev1.PodSpec{Volumes: []corev1.Volume{testpod.EmptyDir("data"), testpod.EmptyDir("limited"), {Name: "config"}}}
	spec.Volumes[1].EmptyDir.SizeLimit = new(resource.MustParse("1Mi"))
	limitVolumes(&spec, 1<<30)
	g.Expect(spec.Volumes[0].EmptyDir.SizeLimit.String()).To(Equal("7Gi"))
	g.Expect(spec.Volumes[1].EmptyDir.SizeLimit.String()).To(Equal("1Mi"))
	g.Expect(spec.Volumes[2].EmptyDir).To(BeNil())
}
