package fault

import (
	"log/slog"
	"regexp"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"
)

// oldestChaosMesh is the first release that can undo the partition of a pod in CrashLoopBackOff.
var oldestChaosMesh = version.MustParseGeneric("2.8.3")

// releaseTag matches an image whose tag starts with a version.
var releaseTag = regexp.MustCompile(`:v?(\d+\.\d+\.\d+)[^/:@]*(@.*)?$`)

// reportedImages are the outdated images that were logged. Every fault looks up a daemon.
var reportedImages sync.Map

// warnIfOutdated logs a daemon that is older than oldestChaosMesh, once for each image.
func warnIfOutdated(daemon *corev1.Pod) {
	if len(daemon.Spec.Containers) == 0 {
		return
	}
	image := daemon.Spec.Containers[0].Image
	tag := releaseTag.FindStringSubmatch(image)
	if tag == nil {
		return
	}
	if have, err := version.ParseGeneric(tag[1]); err != nil || have.AtLeast(oldestChaosMesh) {
		return
	}
	_, reported := reportedImages.LoadOrStore(image, true)
	if !reported {
		slog.Warn("upgrade Chaos Mesh to "+oldestChaosMesh.String()+" or later: this version has critical vulnerabilities, "+
			"and cannot undo the partition of a pod in CrashLoopBackOff, so the run replaces such a pod", "image", image)
	}
}
