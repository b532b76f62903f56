package fault

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestOutdatedChaosMeshIsReportedOnce(t *testing.T) {
	var log bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	reportedImages.Clear()
	for image, want := range map[string]int{
		"registry.test/chaos-daemon:v2.8.0":                1,
		"registry.test:5000/chaos-daemon:2.7.2@sha256:abc": 1,
		"registry.test/chaos-daemon:v2.8.3":                0,
		"registry.test/chaos-daemon:v2.10.0-rc.1":          0,
		"registry.test/chaos-daemon:latest":                0,
		"registry.test/chaos-daemon@sha256:abc":            0,
	} {
		log.Reset()
		for range 2 {
			warnIfOutdated(&corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: image}}}})
		}
		if got := strings.Count(log.String(), "upgrade Chaos Mesh to 2.8.3"); got != want {
			t.Errorf("%s: %d warnings, want %d", image, got, want)
		}
	}
}
